import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { after, test } from 'node:test';
import { CreateKeyCommand } from '@aws-sdk/client-kms';
import { S3 } from '@aws-sdk/client-s3';
import { ApiClient } from '../../src/cli/api-client.ts';
import { loadProfile } from '../../src/cli/api-profile.ts';
import { registerRemoveStatement } from '../../src/cli/policy/remove-statement.ts';
import { rekeyObject } from '../../src/cli/rekey/copy.ts';
import { registerRekey } from '../../src/cli/rekey.ts';
import { inThisProcess } from '../support/command-line.ts';
import { startServer } from '../support/server.ts';
import { kmsClient, readCredentials } from '../system/clients/environment.ts';

const server = await startServer();
after(() => server.stop());
const { endpoint, data } = server;
const s3 = new S3({
  endpoint,
  region: 'us-east-1',
  forcePathStyle: true,
  credentials: readCredentials(server.credentialsFile),
});
const keyArn = (await kmsClient(server).send(new CreateKeyCommand({}))).KeyMetadata?.Arn ?? '';
const rekey = (...args: string[]) =>
  inThisProcess(registerRekey, ['rekey', ...args, '--key', keyArn, '--data', data], {});

test('a prefix is re-encrypted once, with its metadata, tags and locks, and what remains is listed', async () => {
  const Bucket = 'locked';
  const object = { Bucket, Key: "in/a b+c%41(ü)?'&" };
  await s3.createBucket({ Bucket, ObjectLockEnabledForBucket: true });
  const kept = {
    ContentType: 'text/csv',
    Metadata: { author: 'ann' },
    StorageClass: 'STANDARD_IA',
    ObjectLockMode: 'COMPLIANCE',
    ObjectLockRetainUntilDate: new Date('2099-01-01Z'),
    ObjectLockLegalHoldStatus: 'ON',
  } as const;
  await s3.putObject({ ...object, ...kept, Body: 'text', Tagging: 'team=a' });
  for (const Key of ['in/plain', 'out']) await s3.putObject({ Bucket, Key, Body: 'text' });
  for (const Key of ['in/plenty', 'other']) await s3.createMultipartUpload({ Bucket, Key });
  assert.match(
    (await rekey('locked/in/pl', '--exact')).stdout,
    /: 0\. Already under it: 0\.\nNo object matches .*\n$/,
  );
  const { code, stdout, stderr } = await rekey('s3://locked/in/');
  assert.equal(code, 0, stdout + stderr);
  assert.match(
    stdout,
    /SSE-S3:\n {2}older versions: 2.*\n {2}locked: 1, the last until 2099.*\n {2}on legal hold: 1.*\nUnfinished uploads: 1\./,
  );
  assert.partialDeepStrictEqual(await s3.headObject(object), { ...kept, SSEKMSKeyId: keyArn, TagCount: 1 });
  assert.match((await rekey('locked/in/')).stdout, /: 0\. Already under it: 2\./);
  assert.match(
    (await rekey('locked/in/', '--also-before', '2099-01-01')).stdout,
    /: 2\. Already under it: 0\./,
  );

  const Rule = { DefaultRetention: { Mode: 'COMPLIANCE', Days: 1 } } as const;
  await s3.putObjectLockConfiguration({
    Bucket,
    ObjectLockConfiguration: { ObjectLockEnabled: 'Enabled', Rule },
  });
  assert.equal((await rekey('locked')).code, 3);
  assert.equal((await s3.headObject({ Bucket, Key: 'out' })).ServerSideEncryption, 'AES256');
  assert.equal((await rekey('locked', '--accept-retention')).code, 0);
});

const partSize = 5 * 1024 ** 2;
for (const size of [10, partSize + 10])
  test(`a write, tag or deletion just before the copy of ${size} bytes completes is not lost`, async () => {
    const object = { Bucket: `raced-${size}`, Key: 'key' };
    const Body = randomBytes(size);
    await s3.createBucket(object);
    const race = async (change: () => Promise<unknown>) => {
      await s3.putObject({ ...object, Body, Metadata: { author: 'ann' } });
      const api = new ApiClient(await loadProfile({ data }, {}));
      const send = api.s3.bind(api);
      const changes = [change];
      api.s3 = async (request) => {
        if (size > partSize ? request.body : request.method === 'PUT') await changes.pop()?.();
        return send(request);
      };
      const plan = {
        api,
        keyArn,
        alsoBefore: 0,
        hasLocks: false,
        isSuspended: false,
        wouldLock: false,
        partSize,
      };
      return rekeyObject(plan, { bucket: object.Bucket, key: object.Key });
    };
    const content = async () => (await s3.getObject(object)).Body?.transformToString('latin1');
    assert.equal(await race(() => s3.putObject({ ...object, Body: 'newer' })), 'copied');
    assert.ok((await content()) === 'newer');
    const TagSet = [{ Key: 'a b', Value: 'c+d' }];
    assert.equal(await race(() => s3.putObjectTagging({ ...object, Tagging: { TagSet } })), 'copied');
    assert.deepEqual((await s3.getObjectTagging(object)).TagSet, TagSet);
    assert.partialDeepStrictEqual(await s3.headObject(object), {
      SSEKMSKeyId: keyArn,
      Metadata: { author: 'ann' },
    });
    assert.ok((await content()) === Body.toString('latin1'));
    assert.equal(await race(() => s3.deleteObject(object)), 'unchanged');
    assert.equal((await s3.listMultipartUploads(object)).Uploads, undefined);
  });

test('with versioning suspended, no older version is destroyed', async () => {
  const Bucket = 'suspended';
  await s3.createBucket({ Bucket });
  for (const Key of ['both', 'early']) await s3.putObject({ Bucket, Key, Body: 'first' });
  await s3.putBucketVersioning({ Bucket, VersioningConfiguration: { Status: 'Enabled' } });
  for (const Key of ['both', 'late']) await s3.putObject({ Bucket, Key, Body: 'second' });
  await s3.putBucketVersioning({ Bucket, VersioningConfiguration: { Status: 'Suspended' } });
  const { stdout } = await rekey(Bucket);
  const { Body } = await s3.getObject({ Bucket, Key: 'both', VersionId: 'null' });
  assert.equal(await Body?.transformToString(), 'first');
  assert.match(stdout, /: 2\. Already.*\nNot done: both\. Its copy would destroy/);
});

test('the lock of a concurrent write with the same content is not dropped silently', async () => {
  const object = { Bucket: 'relocked', Key: 'key', Body: 'text' };
  await s3.createBucket({ ...object, ObjectLockEnabledForBucket: true });
  await s3.putObject(object);
  const api = new ApiClient(await loadProfile({ data }, {}));
  const send = api.s3.bind(api);
  api.s3 = async (request) => {
    if (request.method === 'PUT') await s3.putObject({ ...object, ObjectLockLegalHoldStatus: 'ON' });
    return send(request);
  };
  const plan = { api, keyArn, alsoBefore: 0, hasLocks: true, isSuspended: false, wouldLock: false, partSize };
  const outcome = await rekeyObject(plan, { bucket: object.Bucket, key: object.Key });
  assert.match(JSON.stringify(outcome), /Set it on the copy too/);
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
