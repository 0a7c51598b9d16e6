import assert from 'node:assert/strict';
import { hash, randomBytes } from 'node:crypto';
import { after, test } from 'node:test';
import { KMS } from '@aws-sdk/client-kms';
import { type PutObjectCommandInput, S3 } from '@aws-sdk/client-s3';
import { registerRekey } from '../../src/cli/commands/key/rekey.ts';
import { registerRemoveStatement } from '../../src/cli/commands/policy/remove-statement.ts';
import { s3Caller } from '../s3/s3-raw.ts';
import { element, policyOf } from '../support/any-service.ts';
import { inThisProcess } from '../support/command-line.ts';
import { startServer } from '../support/server.ts';
import { oaep } from '../support/wrapping.ts';
import { readCredentials } from '../system/clients/environment.ts';

const server = await startServer({ args: ['--s3-customer-keys', 'http'] });
after(() => server.stop());
const { endpoint, data } = server;
const client = { endpoint, region: 'us-east-1', credentials: readCredentials(server.credentialsFile) };
const s3 = new S3({ ...client, forcePathStyle: true });
const kms = new KMS(client);
const raw = s3Caller(server);

const newKey = async () => (await kms.createKey({})).KeyMetadata?.Arn ?? '';
const keyArn = await newKey();
const under = (SSEKMSKeyId: string) => ({ ServerSideEncryption: 'aws:kms', SSEKMSKeyId }) as const;
const rekey = (...args: string[]) => inThisProcess(registerRekey, ['rekey', ...args, '--data', data], {});
const keyOf = async (Bucket: string, Key: string) => (await s3.headObject({ Bucket, Key })).SSEKMSKeyId;
const PART = randomBytes(5 * 1024 ** 2);
const UNTIL = new Date('2099-01-01Z');

async function expectRekeyed(count: number, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await rekey(...args);
  assert.match(stdout, new RegExp(`^Versions re-encrypted: ${count}\\.`), stderr);
  assert.equal(code, 0, stdout);
  return stdout;
}

async function expectLeft(reason: RegExp, ...args: string[]): Promise<void> {
  const { code, stdout, stderr } = await rekey(...args);
  assert.match(stdout, reason, stderr);
  assert.equal(code, 3);
}

/** Returns all that a client can see of a bucket's versions, apart from their encryption. */
async function everythingIn(Bucket: string) {
  const { Versions = [], DeleteMarkers } = await s3.listObjectVersions({ Bucket });
  const versions = await Array.fromAsync(Versions, async (listed) => {
    const version = { Bucket, Key: listed.Key, VersionId: listed.VersionId };
    const read = await s3.getObject({ ...version, ChecksumMode: 'ENABLED' });
    const { Body, $metadata, SSEKMSKeyId, ServerSideEncryption, ...headers } = read;
    const content = hash('sha256', (await Body?.transformToByteArray()) ?? '');
    const { ObjectParts } = await s3.getObjectAttributes({ ...version, ObjectAttributes: ['ObjectParts'] });
    return { listed, headers, content, ObjectParts, tags: (await s3.getObjectTagging(version)).TagSet };
  });
  return { versions, DeleteMarkers };
}

async function beginUpload(object: Omit<PutObjectCommandInput, 'Body'>) {
  const { UploadId } = await s3.createMultipartUpload({ ...object, ChecksumAlgorithm: 'SHA256' });
  const upload = { Bucket: object.Bucket, Key: object.Key, UploadId };
  const Parts: object[] = [];
  return {
    UploadId,
    async add(Body: Buffer | string) {
      const PartNumber = Parts.length + 1;
      const sent = await s3.uploadPart({ ...upload, PartNumber, Body, ChecksumAlgorithm: 'SHA256' });
      Parts.push({ PartNumber, ETag: sent.ETag, ChecksumSHA256: sent.ChecksumSHA256 });
    },
    complete: () => s3.completeMultipartUpload({ ...upload, MultipartUpload: { Parts } }),
  };
}

test('every version moves in place, and no longer needs its old key', async () => {
  const Bucket = 'every';
  const old = await newKey();
  const object = { Bucket, Key: "a b+c%41(ü)?'&", ...under(old) };
  await s3.createBucket({ Bucket });
  await s3.putObject({ ...object, Body: 'before versioning' });
  await s3.putBucketVersioning({ Bucket, VersioningConfiguration: { Status: 'Enabled' } });
  await s3.putObject({ ...object, Body: randomBytes(300_000), Tagging: 'team=a', Metadata: { by: 'ann' } });
  await s3.putObject({ ...object, Body: '', BucketKeyEnabled: true, ChecksumAlgorithm: 'SHA1' });
  await s3.deleteObject(object);
  await s3.putObject({ Bucket, Key: 'plain', Body: 'text', StorageClass: 'STANDARD_IA' });
  await s3.putObject({ ...object, Key: 'layers', Body: 'text', ServerSideEncryption: 'aws:kms:dsse' });
  await s3.putObject({ ...object, Key: 'context', Body: 'text', SSEKMSEncryptionContext: btoa('{"a":"b"}') });
  const upload = await beginUpload({ ...object, Key: 'parts' });
  for (const part of [PART, 'last']) await upload.add(part);
  await upload.complete();
  const before = await everythingIn(Bucket);

  assert.match(await expectRekeyed(7, Bucket, '--key', keyArn), /default key is now arn/);
  await kms.disableKey({ KeyId: old });
  assert.deepEqual(await everythingIn(Bucket), before);
  assert.equal(await keyOf(Bucket, 'plain'), keyArn);
  assert.equal((await s3.headObject({ Bucket, Key: 'layers' })).ServerSideEncryption, 'aws:kms:dsse');
  assert.equal((await s3.putObject({ Bucket, Key: 'next', Body: 'text' })).SSEKMSKeyId, keyArn);
  assert.match(
    await expectRekeyed(0, Bucket, '--key', keyArn),
    /^Versions re-encrypted: 0\. Already under the newest material: 8\.\n/,
  );
});

test('versions are evaluated by their material, also with bucket keys, under a lock and after a rewrap', async () => {
  const Bucket = 'rotated';
  const KeyId = await newKey();
  await s3.createBucket({ Bucket, ObjectLockEnabledForBucket: true });
  const lock = { ObjectLockMode: 'COMPLIANCE', ObjectLockRetainUntilDate: UNTIL } as const;
  await s3.putObject({ Bucket, Key: 'locked', Body: 'text', ...under(KeyId), ...lock });
  await s3.putObject({ Bucket, Key: 'shared', Body: 'text', ...under(KeyId), BucketKeyEnabled: true });
  await s3.putObject({ Bucket, Key: 'plain', Body: 'text' });
  const before = await everythingIn(Bucket);
  await expectRekeyed(0, Bucket);
  await kms.rotateKeyOnDemand({ KeyId });
  await expectRekeyed(2, Bucket);
  assert.deepEqual(await everythingIn(Bucket), before);
  await s3.updateObjectEncryption({
    Bucket,
    Key: 'plain',
    ObjectEncryption: { SSEKMS: { KMSKeyArn: KeyId } },
  });
  await expectRekeyed(1, Bucket);
  await expectRekeyed(0, Bucket);
});

test('a folder or one object moves alone, over several pages', async () => {
  const Bucket = 'pages';
  await s3.createBucket({ Bucket });
  await s3.putBucketVersioning({ Bucket, VersioningConfiguration: { Status: 'Enabled' } });
  const names = [...Array.from({ length: 210 }, (_, i) => `in/${i % 3}`), 'inside', 'insider'];
  await Promise.all(names.map((name) => raw('PUT', `/${Bucket}/${name}`, { body: name })));
  await expectRekeyed(210, `s3://${Bucket}/in/`, '--key', keyArn);
  await expectRekeyed(1, `s3://${Bucket}/inside`, '--key', keyArn);
  assert.equal(await keyOf(Bucket, 'insider'), undefined);
  assert.match((await rekey(`${Bucket}/in`)).stderr, /No object matches/);
  assert.equal((await s3.putObject({ Bucket, Key: 'next', Body: 'text' })).SSEKMSKeyId, undefined);
  assert.equal((await raw('POST', `/${Bucket}?rekey&marker=x`)).code, 'InvalidArgument');
});

test('an upload in progress moves with its parts, and its client can complete it', async () => {
  const object = { Bucket: 'uploading', Key: 'key' };
  const old = await newKey();
  await s3.createBucket(object);
  const upload = await beginUpload({ ...object, ...under(old) });
  await upload.add(PART);
  // This part is encrypted with the old object key, and arrives after the rekey.
  const late = await raw('PUT', `/uploading/key?partNumber=2&uploadId=${upload.UploadId}`, {
    body: 'late',
    headers: { 'x-amz-checksum-sha256': hash('sha256', 'late', 'base64') },
    beforeBody: () => expectRekeyed(1, object.Bucket, '--key', keyArn),
  });
  assert.equal(late.code, 'SlowDown');
  await kms.disableKey({ KeyId: old });
  await upload.add('last');
  assert.equal((await upload.complete()).SSEKMSKeyId, keyArn);
  assert.ok((await raw('GET', '/uploading/key')).bytes.equals(Buffer.concat([PART, Buffer.from('last')])));
});

const deny = (Bucket: string, Action: string, more: object = {}) =>
  s3.putBucketPolicy({
    Bucket,
    Policy: policyOf({
      Effect: 'Deny',
      Principal: '*',
      Action,
      Resource: [`arn:aws:s3:::${Bucket}`, `arn:aws:s3:::${Bucket}/*`],
      ...more,
    }),
  });

test('a locked version moves to another key only if the caller can bypass its lock', async () => {
  const Bucket = 'locked';
  await s3.createBucket({ Bucket, ObjectLockEnabledForBucket: true });
  for (const Key of ['COMPLIANCE', 'GOVERNANCE'] as const)
    await s3.putObject({ Bucket, Key, Body: 'text', ObjectLockMode: Key, ObjectLockRetainUntilDate: UNTIL });
  await s3.putObject({ Bucket, Key: 'held', Body: 'text', ObjectLockLegalHoldStatus: 'ON' });
  await deny(Bucket, 's3:BypassGovernanceRetention');
  await expectLeft(
    /: 0\..*ends\.\n {2}COMPLIANCE, version \w+, until 2099-01-01.*s3:Bypass.*GOVERNANCE.*legal hold.*held/s,
    Bucket,
    '--key',
    keyArn,
  );
  await s3.deleteBucketPolicy({ Bucket });
  await expectLeft(/^Versions re-encrypted: 1\./, Bucket, '--key', keyArn);
  assert.partialDeepStrictEqual(await s3.headObject({ Bucket, Key: 'GOVERNANCE' }), {
    SSEKMSKeyId: keyArn,
    ObjectLockRetainUntilDate: UNTIL,
  });
});

test('an upload moves to another key only if the version that it becomes could', async () => {
  const Bucket = 'to-be-locked';
  const old = await newKey();
  await s3.createBucket({ Bucket, ObjectLockEnabledForBucket: true });
  const upload = await beginUpload({ Bucket, Key: 'key', ...under(old) });
  await upload.add('text');
  await deny(Bucket, 's3:DeleteObjectVersion');
  await expectLeft(/s3:DeleteObjectVersion.*\n {2}key, upload/, Bucket, '--key', keyArn);
  await s3.deleteBucketPolicy({ Bucket });
  const Rule = { DefaultRetention: { Mode: 'COMPLIANCE', Years: 1 } } as const;
  await s3.putObjectLockConfiguration({
    Bucket,
    ObjectLockConfiguration: { ObjectLockEnabled: 'Enabled', Rule },
  });
  await expectLeft(/will be locked.*\n {2}key, upload/, Bucket, '--key', keyArn);
  await kms.rotateKeyOnDemand({ KeyId: old });
  await expectRekeyed(1, Bucket);
  assert.equal((await upload.complete()).SSEKMSKeyId, old);
});

test('a full page of the longest names is committed', async () => {
  const Bucket = 'long-names';
  await s3.createBucket({ Bucket });
  const names = Array.from({ length: 200 }, (_, i) => `${i}${'%22'.repeat(1020)}`);
  await Promise.all(names.map((name) => raw('PUT', `/${Bucket}/${name}`, { body: 'text' })));
  await expectRekeyed(200, Bucket, '--key', keyArn);
});

test('other imported material counts as another key', async () => {
  const Bucket = 'imported';
  const KeyId = (await kms.createKey({ Origin: 'EXTERNAL' })).KeyMetadata?.Arn ?? '';
  async function importMaterial(): Promise<void> {
    const wrapping = { WrappingAlgorithm: 'RSAES_OAEP_SHA_256', WrappingKeySpec: 'RSA_2048' } as const;
    const { ImportToken, PublicKey = Buffer.of() } = await kms.getParametersForImport({ KeyId, ...wrapping });
    await kms.importKeyMaterial({
      KeyId,
      ImportToken,
      EncryptedKeyMaterial: oaep('sha256')(PublicKey, randomBytes(32)),
      ExpirationModel: 'KEY_MATERIAL_DOES_NOT_EXPIRE',
      ImportType: 'NEW_KEY_MATERIAL',
    });
  }
  await importMaterial();
  await s3.createBucket({ Bucket, ObjectLockEnabledForBucket: true });
  await s3.putObject({ Bucket, Key: 'free', Body: 'text', ...under(KeyId) });
  await s3.putObject({ Bucket, Key: 'held', Body: 'text', ...under(KeyId), ObjectLockLegalHoldStatus: 'ON' });
  await importMaterial();
  await kms.rotateKeyOnDemand({ KeyId });
  await expectLeft(/: 1\..*legal hold.*\n {2}held/s, Bucket);
});

test('a move needs every right that a copy and a permanent deletion need', async () => {
  const Bucket = 'rights';
  const old = await newKey();
  await s3.createBucket({ Bucket });
  await s3.putObject({ Bucket, Key: 'key', Body: 'text', Tagging: 'team=a', ...under(old) });
  const expectDenied = async (action: string, more?: object) => {
    await deny(Bucket, action, more);
    const { code, stdout, stderr } = await rekey(`${Bucket}/key`, '--key', keyArn);
    assert.notEqual(code, 0, action);
    assert.ok((stdout + stderr).includes(action), stdout + stderr);
  };
  const actions = ['RekeyObjects', 'ListBucketVersions', 'PutEncryptionConfiguration', 'DeleteObject'];
  for (const action of actions) await expectDenied(`s3:${action}`);
  await expectDenied('s3:RekeyObjects', { Resource: `arn:aws:s3:::${Bucket}/key` });
  await expectDenied('s3:GetObject', { Condition: { StringEquals: { 's3:ExistingObjectTag/team': 'a' } } });
  await s3.putBucketVersioning({ Bucket, VersioningConfiguration: { Status: 'Enabled' } });
  for (const action of ['s3:GetObjectVersion', 's3:DeleteObjectVersion']) await expectDenied(action);
  // New material of the same key needs none of those.
  await kms.rotateKeyOnDemand({ KeyId: old });
  await expectRekeyed(1, Bucket);
  assert.equal(await keyOf(Bucket, 'key'), old);
});

test('a bucket policy that demands a key is obeyed, for the default key too', async () => {
  const Bucket = 'demanding';
  const other = await newKey();
  await s3.createBucket({ Bucket });
  await s3.putObject({ Bucket, Key: 'key', Body: 'text' });
  const Condition = { StringNotEquals: { 's3:x-amz-server-side-encryption-aws-kms-key-id': keyArn } };
  await deny(Bucket, 's3:PutObject', { Condition });
  await expectLeft(/Check the bucket policy/, `${Bucket}/key`, '--key', other);
  assert.match((await rekey(Bucket, '--key', other)).stderr, /AccessDenied.*Check the bucket policy/);
  await expectRekeyed(1, Bucket, '--key', keyArn);
});

test('a rekey stops when the rights on either key end, or those on the bucket', async () => {
  const Bucket = 'revoked';
  const [old, next] = [await newKey(), await newKey()];
  await s3.createBucket({ Bucket });
  await s3.putObject({ Bucket, Key: 'key', Body: 'text', ...under(old) });
  const first = await raw('POST', `/${Bucket}?rekey`);
  const all = { Principal: { AWS: keyArn.split(':')[4] }, Resource: '*' };
  const allow = { ...all, Effect: 'Allow', Action: 'kms:*' };
  for (const [KeyId, Action] of [
    [old, 'kms:Decrypt'],
    [next, 'kms:GenerateDataKey'],
  ] as const) {
    await kms.putKeyPolicy({ KeyId, Policy: policyOf(allow, { ...all, Effect: 'Deny', Action }) });
    await expectLeft(
      new RegExp(`Not re-encrypted: 1\\..*${Action}`),
      `${Bucket}/key`,
      '--key',
      next,
      '--yes',
    );
    await kms.putKeyPolicy({ KeyId, Policy: policyOf(allow) });
  }
  await deny(Bucket, 's3:RekeyObjects');
  const second = await raw('POST', `/${Bucket}?rekey&marker=${element(first.text, 'NextMarker')}`);
  assert.equal(second.code, 'AccessDenied');
  assert.equal(await keyOf(Bucket, 'key'), old);
});

test('an object under a customer-provided key is named, and the default key leaves such keys allowed', async () => {
  const Bucket = 'provided';
  await s3.createBucket({ Bucket });
  const Rules = [{ BlockedEncryptionTypes: { EncryptionType: ['NONE' as const] } }];
  await s3.putBucketEncryption({ Bucket, ServerSideEncryptionConfiguration: { Rules } });
  const object = { Bucket, Key: 'key', Body: 'text', SSECustomerAlgorithm: 'AES256' };
  await s3.putObject({ ...object, SSECustomerKey: 'k'.repeat(32) });
  await expectRekeyed(0, Bucket);
  await expectLeft(/SSE-C.*\n {2}key\n/, Bucket, '--key', keyArn);
  await s3.putObject({ ...object, SSECustomerKey: 'k'.repeat(32) });
});

test('removing a statement by position twice does not remove the next one', async () => {
  const Bucket = 'shared';
  const Resource = 'arn:aws:s3:::shared';
  const Statement = ['s3:ListBucket', 's3:GetBucketTagging'].map((Action) => ({
    Effect: 'Allow',
    Principal: { AWS: keyArn.split(':')[4] },
    Action,
    Resource,
  }));
  await s3.createBucket({ Bucket });
  await s3.putBucketPolicy({ Bucket, Policy: JSON.stringify({ Version: '2012-10-17', Statement }) });
  const remove = () =>
    inThisProcess(registerRemoveStatement, ['remove-statement', Resource, '0', '--data', data], {});
  assert.deepEqual([(await remove()).code, (await remove()).code], [0, 1]);
  assert.deepEqual((await s3.getBucketPolicy({ Bucket })).Policy?.match(/s3:\w+/g), ['s3:GetBucketTagging']);
});
