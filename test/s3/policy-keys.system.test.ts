/** A policy sees the key or Region that a request means, however the request names it. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { after, test } from 'node:test';
import { RequestedKey } from '../../src/s3/model/requested-key.ts';
import { anyCaller, credentialsIn, element, policyOf, succeeded } from '../support/any-service.ts';
import { lockholm } from '../support/command-line.ts';
import { startServer } from '../support/server.ts';
import { type S3Options, s3Caller } from './s3-raw.ts';

const server = await startServer();
after(() => server.stop());
const [s3, call] = [s3Caller(server), anyCaller(server)];

const SSE = 'x-amz-server-side-encryption';
const KEY_ID = `${SSE}-aws-kms-key-id`;
const allow = (...Action: string[]) => ({ Effect: 'Allow', Action, Resource: '*' });

async function createKey(name: string) {
  const { Arn: arn, KeyId: id } = JSON.parse(succeeded(await call('kms:CreateKey'))).KeyMetadata;
  const alias = `alias/${name}`;
  succeeded(await call('kms:CreateAlias', { AliasName: alias, TargetKeyId: id }));
  return { arn, id, alias, names: [arn, id, alias, arn.replace(/key\/.*/, alias)] };
}

async function createUser(UserName: string, ...statements: object[]): Promise<S3Options> {
  succeeded(await call('iam:CreateUser', { UserName }));
  const policy = { UserName, PolicyName: 'own', PolicyDocument: policyOf(...statements) };
  succeeded(await call('iam:PutUserPolicy', policy));
  return { credentials: credentialsIn(succeeded(await call('iam:CreateAccessKey', { UserName }))) };
}

const [old, good] = [await createKey('old'), await createKey('good')];
const writes = allow('s3:PutObject', 's3:GetObject', 'kms:GenerateDataKey', 'kms:Decrypt');
const app = await createUser('app', writes);

/** Creates a bucket with the object `source`, then denies uploads whose key meets the condition. */
async function createBucket(name: string, operator: string, value: string, byDefault?: string) {
  succeeded(await s3('PUT', `/${name}`));
  succeeded(await s3('PUT', `/${name}/source`, { body: 'x' }));
  if (byDefault !== undefined) {
    const rule = `<SSEAlgorithm>aws:kms</SSEAlgorithm><KMSMasterKeyID>${byDefault}</KMSMasterKeyID>`;
    const body = `<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>${rule}</ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>`;
    const headers = { 'content-md5': hash('md5', body, 'base64') };
    succeeded(await s3('PUT', `/${name}?encryption`, { body, headers }));
  }
  const deny = { Effect: 'Deny', Principal: '*', Action: 's3:PutObject', Resource: `arn:aws:s3:::${name}/*` };
  const body = policyOf({ ...deny, Condition: { [operator]: { [`s3:${KEY_ID}`]: value } } });
  assert.equal((await s3('PUT', `/${name}?policy`, { body })).status, 204);
}

const under = (key: string | undefined) => (key === undefined ? {} : { [SSE]: 'aws:kms', [KEY_ID]: key });

/** Expects the same status from an upload, a copy and a multipart upload. */
async function expectWrites(status: number, bucket: string, key?: string, user = app): Promise<void> {
  const headers = under(key);
  const copy = { ...headers, 'x-amz-copy-source': `${bucket}/source` };
  const created = await s3('POST', `/${bucket}/a?uploads`, { ...user, headers });
  const part = `/${bucket}/a?partNumber=1&uploadId=${element(created.text, 'UploadId')}`;
  const replies = [
    await s3('PUT', `/${bucket}/a`, { ...user, headers, body: 'x' }),
    await s3('PUT', `/${bucket}/a`, { ...user, headers: copy }),
    created.status === 200 ? await s3('PUT', part, { ...user, body: 'x' }) : created,
  ];
  for (const reply of replies) assert.equal(reply.status, status, `${key}: ${reply.text}`);
}

test('a key that is banned by its ARN is refused under every name, and as the default', async () => {
  await createBucket('banned', 'StringEquals', old.arn, old.alias);
  for (const name of [...old.names, undefined]) await expectWrites(403, 'banned', name);
  await expectWrites(200, 'banned', good.alias);
});

test('a bucket that is pinned to a key accepts it under every name, and as the default', async () => {
  for (const operator of ['StringNotEquals', 'ArnNotEqualsIfExists']) {
    const bucket = operator.toLowerCase();
    await createBucket(bucket, operator, good.arn, good.alias);
    for (const name of [...good.names, undefined]) await expectWrites(200, bucket, name);
    await expectWrites(403, bucket, old.alias);
  }
});

test('an alias that imitates the pinned key does not pass for it', async () => {
  const imitation = await createKey(`key/${good.id}`);
  await createBucket('by-pattern', 'StringNotLike', `*key/${good.id}`);
  await expectWrites(403, 'by-pattern', imitation.alias);
  await expectWrites(200, 'by-pattern', good.alias);
  await createBucket('by-alias-pattern', 'StringNotLike', 'alias/go*');
  const upload = { ...app, headers: under(good.alias), body: 'x' };
  succeeded(await s3('PUT', '/by-alias-pattern/a', upload));
  await createBucket('banned-by-pattern', 'StringLike', '*old');
  await expectWrites(403, 'banned-by-pattern', old.alias);
});

test('the key that aws:kms means without a key id can be banned', async () => {
  const found = succeeded(await call('kms:DescribeKey', { KeyId: 'alias/aws/s3' }));
  await createBucket('managed', 'StringEquals', JSON.parse(found).KeyMetadata.Arn);
  const reply = await s3('PUT', '/managed/a', { ...app, headers: { [SSE]: 'aws:kms' }, body: 'x' });
  assert.equal(reply.status, 403);
});

test('a Deny that names an alias or an id, or demands the header, keeps denying', async () => {
  await createBucket('by-alias', 'StringEquals', old.alias);
  await expectWrites(403, 'by-alias', old.alias);
  await expectWrites(200, 'by-alias', good.alias);
  await createBucket('by-id', 'StringEquals', old.id);
  for (const name of old.names) await expectWrites(403, 'by-id', name);
  await createBucket('by-header', 'Null', 'true', good.arn);
  await expectWrites(403, 'by-header');
  await expectWrites(200, 'by-header', good.alias);
});

test('a caller who may not use a key cannot tell whether its alias exists', async () => {
  await createBucket('probed', 'StringLike', 'arn:*:key/*');
  const stranger = await createUser('stranger', allow('s3:PutObject'));
  await createBucket('closed', 'StringNotEquals', good.arn);
  const messageOf = async (bucket: string, key: string) => {
    const { text } = await s3('PUT', `/${bucket}/a`, { ...stranger, headers: under(key), body: 'x' });
    return element(text, 'Message');
  };
  assert.equal(await messageOf('closed', good.alias), await messageOf('closed', 'alias/missing'));
  assert.match(await messageOf('probed', good.alias), /kms:GenerateDataKey/);
});

test('a caller who may not create a volume cannot tell whether an alias exists', async () => {
  const Condition = { StringEquals: { 'ec2:KmsKeyId': old.arn } };
  const user = await createUser('no-volumes', { ...allow('ec2:CreateVolume'), Condition });
  for (const KmsKeyId of [good.alias, 'alias/missing']) {
    const input = { AvailabilityZone: 'us-east-1a', Size: 1, Encrypted: true, KmsKeyId };
    assert.equal((await call('ec2:CreateVolume', input, user)).code, 'UnauthorizedOperation');
  }
});

test('KMS still sees the alias by which an upload names its key', async () => {
  const Condition = { StringEquals: { 'kms:RequestAlias': good.alias } };
  const user = await createUser('by-alias', allow('s3:PutObject'), { ...allow('kms:*'), Condition });
  await createBucket('alias-only', 'StringNotEquals', good.arn);
  const put = (key: string) => s3('PUT', '/alias-only/a', { ...user, headers: under(key), body: 'x' });
  assert.deepEqual([(await put(good.alias)).status, (await put(good.arn)).status], [200, 403]);
});

test('a write fails if its alias has moved since policies saw the key', async () => {
  const key = new RequestedKey(good.alias, false, async () => good.arn);
  await key.conditionValues();
  await assert.rejects(key.confirm(old.arn), { code: 'SlowDown' });
});

test('the custody report lists a writer of a pinned bucket, with the condition', async () => {
  await createBucket('reported', 'StringNotEquals', good.arn, good.alias);
  await expectWrites(200, 'reported');
  const args = ['policy', 'who-can', 's3:PutObject', 's3://reported', '--json', '--data', server.data];
  const { stdout, stderr } = await lockholm(args);
  assert.ok(stdout.includes('user/app'), stdout + stderr);
  assert.ok(stdout.includes(`unless s3:${KEY_ID} StringNotEquals ${good.arn}`), stdout);
});

test('a banned Region is refused as EU, and if only the signature names it', async () => {
  const Condition = { StringEquals: { 's3:LocationConstraint': 'eu-west-1' } };
  const user = await createUser('maker', allow('s3:*'), { ...allow('s3:*'), Effect: 'Deny', Condition });
  const body =
    '<CreateBucketConfiguration><LocationConstraint>EU</LocationConstraint></CreateBucketConfiguration>';
  assert.equal((await s3('PUT', '/ireland', { ...user, body })).status, 403);
  assert.equal((await s3('PUT', '/ireland', { ...user, region: 'eu-west-1' })).status, 403);
  assert.equal((await s3('PUT', '/virginia', user)).status, 200);
});

test('a grant cannot name a session in another case than policies do', async () => {
  const trust = { Effect: 'Allow', Action: 'sts:AssumeRole', Principal: { Service: 'ec2.amazonaws.com' } };
  succeeded(await call('iam:CreateRole', { RoleName: 'worker', AssumeRolePolicyDocument: policyOf(trust) }));
  const grantTo = (role: string) => {
    const GranteePrincipal = `arn:aws:sts::000000000000:assumed-role/${role}/job`;
    return call('kms:CreateGrant', { KeyId: good.id, GranteePrincipal, Operations: ['Decrypt'] });
  };
  succeeded(await grantTo('worker'));
  assert.match((await grantTo('WORKER')).text, /InvalidArnException/);
});
