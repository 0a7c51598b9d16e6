/** `lockholm backup retrieve` for objects under a custom key store, whose HSMs the temporary copy lacks. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { dirname } from 'node:path';
import { test } from 'node:test';
import { sourceHeaders, UNWRAP_PARAMETER } from '../../../src/base/aws/migration.ts';
import { FIRST_ACCOUNT } from '../../../src/base/ids.ts';
import { ApiClient } from '../../../src/cli/client/api-client.ts';
import { loadProfile } from '../../../src/cli/client/api-profile.ts';
import { callOperator } from '../../../src/cli/client/operator-client.ts';
import { eventsOf } from '../../operator/custodians/tenant.ts';
import { reservePorts } from '../../support/free-address.ts';
import { waitFor } from '../../support/polling.ts';
import { follow, runPrinted } from '../../support/printed-commands.ts';
import {
  createKey,
  data,
  env,
  historyOf,
  keysOf,
  kms,
  put,
  rowOf,
  s3,
  server,
  setPolicy,
  under,
} from './site.ts';

// Subjects: src/migration/copier/retriev src/s3/operations/unwrap-data-key src/s3/requests/restored-reads
const cwd = dirname(dirname(server.config));
const common = { LOCKHOLM_CONFIG: server.config, AWS_EC2_METADATA_DISABLED: 'true' };
const owner = { cwd, env: { ...common, AWS_SHARED_CREDENTIALS_FILE: server.credentialsFile } };

async function run(command: string, terminal: Parameters<typeof runPrinted>[1] = owner, code = 0) {
  const { code: exited, output } = await runPrinted(command, terminal);
  assert.equal(exited, code, `${command}\n${output}`);
  return output;
}

await run(`lockholm admin set hsm-port=${await reservePorts()}`);
await server.restart();
await run('lockholm key-store create vault --secrets secrets; lockholm key create papers --key-store vault');
const key = (await kms.describeKey({ KeyId: 'alias/papers' })).KeyMetadata?.Arn ?? '';

const Bucket = 'papers';
await s3.createBucket({ Bucket });
await s3.putBucketVersioning({ Bucket, VersioningConfiguration: { Status: 'Enabled' } });
await put(Bucket, 'plan', 'first', under(key));
await put(Bucket, 'plan', randomBytes(300_000), { ...under(key), BucketKeyEnabled: true });
await put(Bucket, 'context', 'c', { ...under(key), SSEKMSEncryptionContext: btoa('{"team":"blue"}') });
await put(Bucket, 'two layers', 'd', { ServerSideEncryption: 'aws:kms:dsse', SSEKMSKeyId: key });
await put(Bucket, 'tagged', 'e', { ...under(key), Tagging: 'level=secret' });
await put(Bucket, 'ordinary', 'f');
const upload = { Bucket, Key: 'parts', UploadId: '' };
upload.UploadId = (await s3.createMultipartUpload({ Bucket, Key: 'parts', ...under(key) })).UploadId ?? '';
const Parts = await Array.fromAsync([5 * 1024 ** 2, 1000], async (size, i) => {
  const { ETag } = await s3.uploadPart({ ...upload, PartNumber: i + 1, Body: randomBytes(size) });
  return { PartNumber: i + 1, ETag };
});
await s3.completeMultipartUpload({ ...upload, MultipartUpload: { Parts } });
await put(Bucket, 'moved', 'g', { Tagging: 'a%20b=c%2Bd' });
await s3.updateObjectEncryption({ Bucket, Key: 'moved', ObjectEncryption: { SSEKMS: { KMSKeyArn: key } } });
const history = await historyOf(Bucket);
// A new key is saved before its call returns, and with it everything earlier.
await createKey();
const at = new Date().toISOString();
for (const { Key, VersionId } of (await s3.listObjectVersions({ Bucket })).Versions ?? [])
  await s3.deleteObject({ Bucket, Key, VersionId });

/** Retrieves the bucket as a user who may use KMS only through S3. */
const retrieve = (code: number) =>
  run(`lockholm backup retrieve s3://${Bucket} --at ${at}`, { cwd, env: { ...common, ...env } }, code);

test('a locked or disconnected store gets the command that makes it usable', async () => {
  await server.restart();
  await waitFor('the locked HSMs', async () => {
    const { HsmClusters } = await callOperator(data, 'GetStatus', {});
    return HsmClusters[0]?.Hsms.every(({ State }) => State === 'locked');
  });
  await follow(await retrieve(3), 'key-store unlock', owner);
  await run('lockholm key-store disconnect vault');
  await follow(await retrieve(3), 'key-store connect', owner);
  assert.deepEqual(await keysOf(Bucket), ['ordinary']);
});

test('the live server unwraps no key of a version that the caller may not read', async () => {
  const deny = (Action: string, Condition: object) => ({ Effect: 'Deny', Action, Resource: '*', Condition });
  await setPolicy(
    'deny',
    deny('s3:GetObject', { StringEquals: { 's3:ExistingObjectTag/level': 'secret' } }),
    deny('kms:Decrypt', { StringEquals: { 'kms:EncryptionContext:team': 'blue' } }),
  );
  assert.match(await retrieve(3), /may not read/);
  const allowed = ['moved', 'parts', 'plan', 'plan', 'two layers'];
  assert.deepEqual(await keysOf(Bucket), [...allowed, 'ordinary'].sort());
  const events = await eventsOf(data);
  const unwraps = events.filter(({ name, errorCode }) => name === 'UnwrapDataKey' && errorCode === undefined);
  assert.deepEqual(unwraps.map(({ resources }) => resources[0]?.split('/')[1]).sort(), allowed);
  for (const event of unwraps) assert.match(JSON.stringify(event), /user\/rita/);
});

test('every version comes back under its key, while the store is connected and unlocked', async () => {
  await setPolicy('deny', { Effect: 'Deny', Action: 'iam:*', Resource: '*' });
  await retrieve(0);
  assert.deepEqual(await historyOf(Bucket), history);
});

test('a token reveals no data key of another object, even if the encryption context allows that', async () => {
  const selection = { AccountId: FIRST_ACCOUNT, Bucket, ToBucket: Bucket, Time: at, Overwrite: false };
  const { Token } = await callOperator(data, 'RetrieveObjects', { ...selection, Path: 'mine' });
  const api = new ApiClient(await loadProfile({ data }, env));
  for (const name of ['mine', 'theirs'])
    await put(Bucket, name, name, { ...under(key), BucketKeyEnabled: true });
  const unwrap = async (Key: string, of: string, token = Token) => {
    const { wrap, generation } = (await rowOf(`${Bucket}/${of}`)) ?? assert.fail();
    const stated = { earlier: [], wrap, content: { generation, objectKey: wrap.objectKey } };
    const headers = {
      [sourceHeaders.retrieval]: token,
      [sourceHeaders.history]: btoa(JSON.stringify(stated)),
    };
    return api.s3({ method: 'POST', bucket: Bucket, key: Key, query: { [UNWRAP_PARAMETER]: '' }, headers });
  };
  assert.match(String((await unwrap('mine', 'mine')).body), /<DataKey>/);
  await assert.rejects(unwrap('mine', 'theirs'), { code: 'InvalidArgument' });
  await assert.rejects(unwrap('theirs', 'theirs'), { code: 'AccessDenied' });
  await assert.rejects(unwrap('mine', 'mine', 'guessed'), { code: 'AccessDenied' });
  const withoutToken = {
    method: 'POST',
    bucket: Bucket,
    key: 'mine',
    query: { [UNWRAP_PARAMETER]: '' },
  } as const;
  await assert.rejects(api.s3(withoutToken), { code: 'InvalidArgument' });
});

test('a drill reads nothing under the store, and names the command that checks it', async () => {
  const output = await run('lockholm backup drill');
  assert.match(output, /keys in HSMs or external stores: 1/);
  assert.match(output, /lockholm key-store drill/);
});
