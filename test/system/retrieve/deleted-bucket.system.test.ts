/** `lockholm backup retrieve`, on a server that `init` made, as a user with few rights. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { sourceHeaders } from '../../../src/base/aws/migration.ts';
import { FIRST_ACCOUNT } from '../../../src/base/ids.ts';
import { callApproved, callOperator } from '../../../src/cli/client/operator-client.ts';
import { eventsOf } from '../../operator/custodians/tenant.ts';
import { lockholm } from '../../support/command-line.ts';
import { establishCustodians, signedBy } from '../../support/custodians.ts';
import { lockholmMain, programEnvironment } from '../../support/environment.ts';
import { waitFor } from '../../support/polling.ts';
import { at, Bucket, byDefault, contextOf, formerKey, key, lock, lostKey } from './backed-up-buckets.ts';
import { argumentsOf, assertAsks, assertRefused, copies, retrieve, run } from './command.ts';
import {
  assertClosed,
  assertMissing,
  createWith,
  denyOf,
  eveReads,
  grant,
  notEve,
  onlyRoot,
  retention,
  statementsOf,
} from './restricted-buckets.ts';
import {
  data,
  deleteBucket,
  env,
  historyOf,
  iam,
  keysOf,
  kms,
  other,
  policyOf,
  put,
  rowOf,
  s3,
  server,
  setPolicy,
  stating,
  textOf,
} from './site.ts';

const wholeBucket = {
  AccountId: FIRST_ACCOUNT,
  Bucket: 'plain',
  Path: '',
  Time: at,
  ToBucket: 'plain',
  Overwrite: true,
};

async function createExpiring(Bucket: string, Days: number): Promise<void> {
  await s3.createBucket({ Bucket });
  const rule = { ID: 'tidy', Status: 'Enabled', Filter: {}, Expiration: { Days } } as const;
  await s3.putBucketLifecycleConfiguration({ Bucket, LifecycleConfiguration: { Rules: [rule] } });
}

test('a versioned bucket is deleted, and one command brings it back, while another tenant keeps writing', async () => {
  const history = await historyOf(Bucket);
  const [migrated, moved] = [await rowOf('ledger/migrated'), await rowOf('ledger/moved')];
  await deleteBucket(Bucket);

  const retrieving = retrieve('s3://ledger');
  let written = 0;
  do await other.putObject({ Bucket: 'theirs', Key: `new/${written++}`, Body: 'x' });
  while ((await Promise.race([retrieving, delay(200)])) === undefined);
  const { Policy = '' } = await retrieving;

  assert.deepEqual(await historyOf(Bucket), history);
  assert.ok(JSON.stringify(history).includes(Buffer.from('日本.pdf').toString('latin1')));
  assert.equal((await other.listObjectsV2({ Bucket: 'theirs', Prefix: 'new/' })).KeyCount, written);
  const { ServerSideEncryptionConfiguration: encryption } = await s3.getBucketEncryption({ Bucket });
  assert.deepEqual(encryption?.Rules?.[0]?.ApplyServerSideEncryptionByDefault, byDefault);
  assert.deepEqual(JSON.parse(Policy).Statement, [grant]);
  await assert.rejects(s3.getBucketPolicy({ Bucket }), { name: 'NoSuchBucketPolicy' });

  assert.deepEqual((await rowOf('ledger/migrated'))?.exposures, migrated?.exposures);
  const back = await rowOf('ledger/moved');
  assert.equal(back?.exposures, undefined);
  assert.equal(moved?.earlier.length, 1);
  for (const { material } of moved?.earlier ?? [])
    assert.ok(back?.earlier.some((each) => each.material === material));
  const logged = (await eventsOf(data)).filter(({ name }) => name === 'RetrieveObjects');
  assert.ok(logged.some(({ account }) => account === FIRST_ACCOUNT));
});

test('a repeated run adds no version twice, and undoes a delete marker', async () => {
  const before = await keysOf(Bucket);
  await s3.deleteObject({ Bucket, Key: 'moved' });
  await put(Bucket, 'migrated', 'written since');
  const { Versions, left } = await retrieve('s3://ledger');
  assert.deepEqual([Versions, left], [1, { exists: ['s3://ledger/migrated'] }]);
  assert.deepEqual((await keysOf(Bucket)).sort(), [...before, 'moved', 'migrated'].sort());
  assert.equal(await textOf(Bucket, 'moved'), 'under the default key');
  assert.equal(await textOf(Bucket, 'migrated'), 'written since');
  assert.deepEqual(
    (await rowOf('ledger/moved'))?.earlier.map(({ material }) => material.split(' ')[1]).sort(),
    [key, formerKey].sort(),
  );
});

test('a new bucket has the old Denies and default retention, and none of the old Allows', async () => {
  await deleteBucket('wages');
  for (const Bucket of ['wages', 'wages-again']) {
    assert.equal((await retrieve(`s3://wages --to s3://${Bucket}`)).Versions, 1);
    await assertClosed(Bucket);
    assert.deepEqual(await statementsOf(Bucket), [notEve(Bucket)]);
    assert.deepEqual((await s3.getObjectLockConfiguration({ Bucket })).ObjectLockConfiguration, retention);
    assert.equal((await s3.headObject({ Bucket, Key: 'secret' })).ObjectLockMode, undefined);
  }
  await put('wages', 'later', 'x');
  assert.equal((await s3.headObject({ Bucket: 'wages', Key: 'later' })).ObjectLockMode, 'COMPLIANCE');
});

test('a Deny that was added after the recovery point comes back too', async () => {
  await s3.putBucketPolicy({ Bucket: 'tightened', Policy: policyOf(notEve('tightened')) });
  await s3.deleteBucketPolicy({ Bucket: 'tightened' });
  await deleteBucket('tightened');
  assert.equal((await retrieve('s3://tightened')).Versions, 1);
  await assertClosed('tightened');
});

test('a Deny that refuses the caller is named, and a caller whom it admits continues', async () => {
  await deleteBucket('board');
  assert.match(JSON.stringify((await retrieve('s3://board', 3)).Left), /OnlyRoot/);
  assert.deepEqual([await keysOf('board'), await statementsOf('board')], [[], [onlyRoot]]);
  await assertRefused('s3://board', /OnlyRoot/);
  const { accessKeyId: AWS_ACCESS_KEY_ID, secretAccessKey: AWS_SECRET_ACCESS_KEY } = server.credentials;
  const asRoot = { env: { ...env, AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY } };
  const { code, stderr } = await lockholm(argumentsOf('s3://board'), asRoot);
  assert.equal(code, 0, stderr);
  assert.equal(await textOf('board', 'secret'), 'secret');
  await assertClosed('board');
});

test('a Deny of reading binds the caller under another name too', async () => {
  await deleteBucket('minutes');
  assert.match(JSON.stringify((await retrieve('s3://minutes --to s3://notes', 3)).Left), /NobodyReads/);
  assert.deepEqual(await keysOf('notes'), []);
});

test('a Deny of a user who was deleted stops the command, even if the name is in use again', async () => {
  await deleteBucket('stale');
  await iam.deleteUser({ UserName: 'leaver' });
  await iam.createUser({ UserName: 'leaver' });
  await assertRefused('s3://stale --yes', /no longer valid.*Invalid principal.*NotLeaver/s);
  await assertMissing('stale');
});

test('the command asks before it writes to a bucket that is more open, and leaves its policy alone', async () => {
  const Bucket = 'shared';
  const sharing = { Sid: 'Partner', ...grant, Action: 's3:*', Resource: 'arn:aws:s3:::shared/*' };
  await s3.createBucket({ Bucket });
  await s3.putBucketVersioning({ Bucket, VersioningConfiguration: { Status: 'Enabled' } });
  await s3.putBucketPolicy({ Bucket, Policy: policyOf(sharing) });
  await s3.deletePublicAccessBlock({ Bucket });
  await assertAsks(
    's3://wages --to s3://shared',
    /NotEve.*Partner.*Block Public Access.*Object Lock.*--yes/s,
  );
  assert.deepEqual(await keysOf(Bucket), []);
  await retrieve('s3://wages --to s3://shared --yes');
  assert.equal(await eveReads(Bucket), 'secret');
  assert.deepEqual(await statementsOf(Bucket), [sharing]);
});

test('the command asks if a policy of a user protects only the old name', async () => {
  const policy = { UserName: 'eve', PolicyName: 'no-plain' };
  const PolicyDocument = policyOf({ Effect: 'Deny', Action: 's3:*', Resource: 'arn:aws:s3:::plain/*' });
  await iam.putUserPolicy({ ...policy, PolicyDocument });
  await assertAsks('s3://plain --to s3://renamed', /no-plain.*user\/eve/);
  await assertMissing('renamed');
  await iam.deleteUserPolicy(policy);
});

test('the command asks if a Deny tests what a copy does not keep', async () => {
  const Condition = { StringEquals: { 's3:VersionId': 'v1' } };
  const { Risks } = await callOperator(data, 'CheckRetrieval', {
    AccountId: FIRST_ACCOUNT,
    Bucket: 'gone',
    ToBucket: 'gone',
    Policy: policyOf(denyOf('OneVersion', 'gone', { Condition })),
    PublicAccessBlock: [],
    ObjectLock: false,
  });
  assert.match(Risks.join(), /new version IDs.*OneVersion/);
});

test('the settings in CreateBucket allow nothing, and change no existing bucket', async () => {
  await assert.rejects(createWith('opened', { ...grant, Resource: 'arn:aws:s3:::opened/*' }), /only Deny/);
  await assertMissing('opened');
  await assert.rejects(createWith('plain', notEve('plain')), { name: 'BucketAlreadyOwnedByYou' });
});

test('a bucket is created with all its settings or not at all, and locks come back', async () => {
  const denying = (Action: string) => setPolicy('settings', { Effect: 'Deny', Action, Resource: '*' });
  await denying('s3:PutBucketPolicy');
  await assertRefused('s3://wages --to s3://new-vault', /s3:PutBucketPolicy/);
  await denying('s3:PutEncryptionConfiguration');
  await assertRefused('s3://vault --to s3://new-vault', /s3:PutEncryptionConfiguration/);
  await assertMissing('new-vault');
  await setPolicy('settings', { Effect: 'Allow', Action: 's3:GetObject', Resource: '*' });
  const { left } = await retrieve('s3://vault --to s3://new-vault', 3);
  assert.deepEqual(left, { 'customer-key': ['s3://vault/sse-c'], 'key-deleted': ['s3://vault/shredded'] });
  const head = await s3.headObject({ Bucket: 'new-vault', Key: 'locked' });
  assert.partialDeepStrictEqual(head, lock);
  assert.equal((await put('new-vault', 'later', 'x')).SSEKMSKeyId, key);
});

test('a version that the caller could not read now is listed, and does not come back', async () => {
  await kms.disableKey({ KeyId: lostKey });
  const deny = {
    Effect: 'Deny',
    Principal: '*',
    Action: 's3:GetObject',
    Resource: 'arn:aws:s3:::plain/denied',
  };
  const Condition = { StringEquals: { 's3:ExistingObjectTag/class': 'secret' } };
  const denyByTag = { ...deny, Resource: 'arn:aws:s3:::plain/*', Condition };
  await s3.putBucketPolicy({ Bucket: 'plain', Policy: policyOf(deny, denyByTag) });
  const Tagging = { TagSet: [{ Key: 'class', Value: 'secret' }] };
  await s3.putObjectTagging({ Bucket: 'plain', Key: 'tagged-since', Tagging });
  await createExpiring('second', 30);
  // The new object has another ARN, and the caller may write under the key. So only its old context decides.
  const context = {
    'kms:EncryptionContext:unit': 'payroll',
    'kms:EncryptionContext:aws:s3:arn': 'arn:aws:s3:::plain/payroll',
  };
  await setPolicy('context', {
    Effect: 'Deny',
    Action: 'kms:Decrypt',
    Resource: '*',
    Condition: { StringEquals: context },
  });
  const { left, Expires = '' } = await retrieve('s3://plain --to s3://second --yes', 3);
  assert.deepEqual(left, {
    refused: ['s3://plain/denied', 's3://plain/payroll', 's3://plain/tagged-since'],
    'key-unusable': ['s3://plain/disabled'],
  });
  assert.deepEqual(await keysOf('second'), ['open', 'open-too', 'sales']);
  const { Expiration = '' } = await s3.headObject({ Bucket: 'second', Key: 'open' });
  assert.ok(Expiration.includes(new Date(Expires).toUTCString()), `${Expires} is not ${Expiration}`);
  await setPolicy('context', { Effect: 'Allow', Action: 's3:GetObject', Resource: '*' });
  await kms.putKeyPolicy({
    KeyId: key,
    Policy: policyOf(
      { Effect: 'Allow', Principal: { AWS: FIRST_ACCOUNT }, Action: 'kms:*', Resource: '*' },
      {
        Effect: 'Deny',
        Principal: '*',
        Action: 'kms:Decrypt',
        Resource: '*',
        Condition: { StringEquals: { 'kms:EncryptionContext:unit': 'sales' } },
      },
    ),
  });
  await assert.rejects(textOf('second', 'sales'), { name: 'AccessDenied' });
});

test('no write omits its source unless the operator has recorded a retrieval for it', async () => {
  const recorded = { ...wholeBucket, Path: 'denied', ToBucket: 'second' };
  const { Token } = await callOperator(data, 'RetrieveObjects', recorded);
  const headersOf = (token: string) => ({
    [sourceHeaders.retrieval]: token,
    [sourceHeaders.history]: contextOf({ earlier: [] }),
  });
  const writing = (token: string) =>
    stating({ ...headersOf(token), [sourceHeaders.version]: 'v1', [sourceHeaders.date]: at });
  const object = { Bucket: 'second', Key: 'denied' };
  const refusal = { name: 'AccessDenied' };
  // An upload in parts is checked at its start, because any writer could complete it.
  await assert.rejects(stating(headersOf(Token)).createMultipartUpload(object), refusal);
  await s3.deleteBucketPolicy({ Bucket: 'plain' });
  await assert.rejects(writing('guessed').putObject(object), refusal);
  await assert.rejects(writing(Token).putObject({ ...object, Key: 'other' }), refusal);
  await assert.rejects(writing(Token).putObject({ ...object, Bucket: 'ledger' }), refusal);
  const { UploadId } = await stating(headersOf(Token)).createMultipartUpload(object);
  const part = await s3.uploadPart({ ...object, UploadId, PartNumber: 1, Body: 'x' });
  const MultipartUpload = { Parts: [{ PartNumber: 1, ETag: part.ETag }] };
  await writing(Token).completeMultipartUpload({ ...object, UploadId, MultipartUpload });
  assert.equal((await rowOf('second/denied'))?.stated?.version, 'v1');
});

test('the token of a retrieval cannot delete an object that it covers', async () => {
  const { Token } = await callOperator(data, 'RetrieveObjects', wholeBucket);
  const retriever = stating({
    [sourceHeaders.retrieval]: Token,
    [sourceHeaders.history]: contextOf({ earlier: [] }),
    [sourceHeaders.version]: 'v1',
    [sourceHeaders.date]: at,
  });
  const object = { Bucket: 'plain', Key: 'retrieved' };
  await retriever.putObject({ ...object, Body: 'x' });
  for (const version of [{ VersionId: 'null' }, {}])
    await assert.rejects(retriever.deleteObject({ ...object, ...version }), { name: 'InvalidArgument' });
  await s3.headObject(object);
  await s3.deleteObject(object);
});

test('the log links a copy to the bucket that it was in, also if that is deleted', async () => {
  const recorded = { ...wholeBucket, Bucket: 'gone', ToBucket: 'second' };
  const { Token } = await callOperator(data, 'RetrieveObjects', recorded);
  await stating({
    [sourceHeaders.retrieval]: Token,
    [sourceHeaders.history]: contextOf({ earlier: [] }),
    [sourceHeaders.version]: 'v1',
    [sourceHeaders.date]: at,
  }).putObject({ Bucket: 'second', Key: 'orphan' });
  assert.ok(JSON.stringify(await eventsOf(data)).includes('arn:aws:s3:::gone/orphan'));
});

test('a policy cannot test the token, because its author could then guess it', async () => {
  const Condition = { StringLike: { [`s3:${sourceHeaders.retrieval}`]: '*' } };
  const deny = {
    Effect: 'Deny',
    Principal: '*',
    Action: 's3:*',
    Resource: 'arn:aws:s3:::probe/*',
    Condition,
  };
  // PutBucketPolicy refuses this key, but the Denies of a retrieved bucket can have it.
  await createWith('probe', deny);
  const recorded = { ...wholeBucket, Bucket: 'gone', ToBucket: 'probe' };
  const { Token } = await callOperator(data, 'RetrieveObjects', recorded);
  await stating({
    [sourceHeaders.retrieval]: Token,
    [sourceHeaders.history]: contextOf({ earlier: [] }),
  }).createMultipartUpload({ Bucket: 'probe', Key: 'any' });
});

test('bad input and another account are refused, and so is a rule that would expire the objects', async () => {
  await assertRefused('s3://plain --at 2020-01-01T00:00:00Z', /no recovery point/);
  await assertRefused('s3://plain/ope', /did not exist/);
  await assertRefused('s3://theirs --to s3://second', /another account/);
  await assert.rejects(
    callOperator(data, 'RetrieveObjects', { ...wholeBucket, ToBucket: 'theirs' }),
    /another account/,
  );
  await createExpiring('short', 5);
  await assertRefused('s3://plain/open --to s3://short', /tidy/);
  assert.deepEqual(await keysOf('short'), []);
});

test('the copy is private, has only the selected content, and is erased after a kill', async () => {
  const child = spawn(process.execPath, [lockholmMain, ...argumentsOf('s3://plain/open')], {
    env: { ...programEnvironment, ...env },
    stdio: 'ignore',
  });
  const exited = once(child, 'exit');
  const hasCopy = () => {
    assert.equal(child.exitCode, null);
    return copies().some((name) => existsSync(join(data, name, 'data')));
  };
  await waitFor('the restored copy', hasCopy, { pauseMs: 10 });
  child.kill('SIGSTOP');
  const folder = join(data, copies()[0] ?? '');
  const [{ mode }, content] = [statSync(folder), readdirSync(join(folder, 'data/objects'))];
  child.kill('SIGKILL');
  await exited;
  assert.equal(mode & 0o777, 0o700);
  assert.ok(
    !content.some(
      (name) => /^[0-9a-f]{2}$/.test(name) && readdirSync(join(folder, 'data/objects', name)).length > 0,
    ),
  );
  await waitFor('the removal of the copies', () => copies().length === 0);
});

test('with custodians, one object overwrites another only under their approval of just that', async () => {
  await establishCustodians(data);
  for (const name of ['open', 'open-too']) await put('plain', name, 'ruined');
  const [line, file] = ['s3://plain/open --overwrite', join(data, '../request.json')];
  await assert.rejects(callOperator(data, 'RetrieveObjects', wholeBucket), {
    code: 'ApprovalRequiredException',
  });
  assert.equal((await run(`${line} --request ${file} --by ana --reason ruined`)).code, 0);
  writeFileSync(file, JSON.stringify(signedBy(JSON.parse(readFileSync(file, 'utf8')), 'ana', 'ben')));
  assert.match((await server.run(`custodians run ${file}`)).stderr, /--approval/);
  await assert.rejects(callApproved(data, 'RetrieveObjects', wholeBucket, readFileSync(file, 'utf8')), {
    code: 'ApprovalRefusedException',
  });
  await retrieve(`${line} --approval ${file}`);
  assert.deepEqual([await textOf('plain', 'open'), await textOf('plain', 'open-too')], ['open', 'ruined']);
});
