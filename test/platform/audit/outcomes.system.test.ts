/** What the audit log says about calls that act on several things, fail in part, or are dry runs. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { toLaterCall } from '../../../src/backup/restore/later-calls.ts';
import type * as model from '../../../src/base/aws/shapes/lockholm.ts';
import { callOperator } from '../../../src/cli/client/operator-client.ts';
import { readJournal } from '../../../src/cli/commands/audit/journal.ts';
import {
  type Credentials,
  call,
  command,
  remove,
  send,
  server,
  signIn,
} from '../../iam/sts/people-server.ts';
import { s3Caller } from '../../s3/s3-raw.ts';
import { credentialsIn, element, policyOf, succeeded } from '../../support/any-service.ts';
import { lockholm } from '../../support/command-line.ts';
import { collect } from './sample.ts';

// Subjects: src/s3/ src/tagging/ src/lockholm-api/ src/cli/commands/audit/ src/cli/commands/policy/

const s3 = s3Caller(server);
const withMd5 = (body: string) => ({ body, headers: { 'Content-MD5': hash('md5', body, 'base64') } });
const env = {
  AWS_CONFIG_FILE: join(server.data, 'config'),
  AWS_SHARED_CREDENTIALS_FILE: server.credentialsFile,
};
const asTenant = (...args: string[]) => lockholm([...args, '--profile', 'default'], { env });

async function createBucket(name: string, keys: readonly string[], headers = {}): Promise<void> {
  succeeded(await s3('PUT', `/${name}`, { headers }));
  for (const key of keys) succeeded(await s3('PUT', `/${name}/${key}`, { body: 'x' }));
}

async function deleteObjects(bucket: string, keys: readonly string[], credentials?: Credentials, more = '') {
  const body = `<Delete>${keys.map((key) => `<Object><Key>${key}</Key>${more}</Object>`).join('')}</Delete>`;
  const reply = await s3('POST', `/${bucket}?delete`, {
    ...withMd5(body),
    ...(credentials && { credentials }),
  });
  return { text: succeeded(reply), Id: String(reply.headers['x-amz-request-id']) };
}

async function list(Filter: model.EventFilter, as?: Credentials): Promise<model.LogEvent[]> {
  const events: model.LogEvent[] = [];
  let NextToken: string | undefined;
  do {
    const page = JSON.parse(await call(as, 'lockholm:ListEvents', { Filter, NextToken, OldestFirst: true }));
    events.push(...page.Events);
    NextToken = page.NextToken;
  } while (NextToken !== undefined);
  return events;
}
const outcomes = async (filter: model.EventFilter) =>
  (await list(filter)).map(
    ({ Name, ErrorCode, ItemOutcome }) => `${Name} ${ErrorCode ?? ItemOutcome ?? 'ok'}`,
  );

async function explain(Message: string): Promise<string> {
  const { Explanation = '' } = JSON.parse(await call(undefined, 'lockholm:ExplainDenial', { Message }));
  return Explanation;
}

/** Returns the names of the calls that a restore to the log's start would list as undone. */
const undoneCalls = async () =>
  (await collect(readJournal(server.data))).flatMap((entry) => toLaterCall(entry)?.name ?? []);

await call(undefined, 'iam:CreateUser', { UserName: 'clerk' });
await call(undefined, 'iam:PutUserPolicy', {
  UserName: 'clerk',
  PolicyName: 'work',
  PolicyDocument: policyOf(
    { Sid: 'Work', Effect: 'Allow', Action: ['s3:*', 'tag:*'], Resource: '*' },
    {
      Sid: 'Keep',
      Effect: 'Deny',
      Action: 's3:*',
      Resource: ['arn:aws:s3:::*/kept*', 'arn:aws:s3:::closed'],
    },
  ),
});
const clerk = credentialsIn(await call(undefined, 'iam:CreateAccessKey', { UserName: 'clerk' }));

test('a denied deletion is a failed call, and is explained', async () => {
  await createBucket('denied', ['kept.txt']);
  const { Id, text } = await deleteObjects('denied', ['kept.txt'], clerk);
  assert.deepEqual(await outcomes({ Failed: true, Resource: 's3://denied' }), ['DeleteObjects denied']);
  for (const message of [Id, element(text, 'Message'), 'user/clerk'])
    assert.match(
      await explain(message),
      /"Outcome":"refused".*denied\/kept\.txt.*"statement":"Keep"/,
      message,
    );
  assert.match(await call(undefined, 'sts:DecodeAuthorizationMessage', { EncodedMessage: Id }), /Keep/);
  for (const run of [command, asTenant])
    assert.match((await run('policy', 'explain')).stdout, /denied\/kept\.txt is denied by:\s+statement Keep/);
  assert.ok(!(await undoneCalls()).includes('DeleteObjects'));
});

test('a search for an object finds what a batch did to that object', async () => {
  await createBucket('mixed', ['a/gone.txt', 'kept1', 'kept2', 'other']);
  const { Id, text } = await deleteObjects('mixed', ['a/gone.txt', 'kept1', 'kept2'], clerk);
  assert.deepEqual(await outcomes({ Id, Failed: true }), ['DeleteObjects partly-denied']);
  assert.ok((await undoneCalls()).includes('DeleteObjects'));
  for (const [path, expected] of Object.entries({
    'a/gone.txt': ['DeleteObjects ok'],
    'a/': ['DeleteObjects ok'],
    kept2: ['DeleteObjects denied'],
    other: [],
  }))
    assert.deepEqual(await outcomes({ Resource: `s3://mixed/${path}` }), ['PutObject ok', ...expected], path);
  assert.deepEqual(await outcomes({ Resource: 's3://mixed/a/gone.txt', Failed: true }), []);
  assert.match(await explain(element(text.slice(text.lastIndexOf('<Error>')), 'Message')), RegExp(Id));
  for (const run of [command, asTenant]) {
    const tail = await run('audit', 'tail', '--key', 's3://mixed/a/gone.txt');
    assert.match(tail.stdout, /DeleteObjects +ok +mixed\/a\/gone\.txt +\S+user\/clerk/);
    assert.match(
      (await run('audit', 'who', 's3://mixed/kept2')).stdout,
      /clerk .*DeleteObjects \(denied\) 1/,
    );
  }
  assert.match(
    (await command('audit', 'tail', '--key', 's3://mixed')).stdout,
    /partly-denied +mixed\/kept1\(AccessDenied\),mixed\/kept2\(AccessDenied\),mixed\/a\/gone\.txt /,
  );
});

test('deletions that Object Lock or a condition prevents are failures', async () => {
  await createBucket('locked', [], { 'x-amz-bucket-object-lock-enabled': 'true' });
  const { body, headers } = withMd5('x');
  const hold = { ...headers, 'x-amz-object-lock-legal-hold': 'ON' };
  const version = (await s3('PUT', '/locked/held', { body, headers: hold })).headers['x-amz-version-id'];
  await deleteObjects('locked', ['held'], undefined, `<VersionId>${version}</VersionId>`);
  await deleteObjects('locked', ['held'], undefined, '<ETag>"0"</ETag>');
  assert.deepEqual(await outcomes({ Resource: 's3://locked/held', Failed: true }), [
    'DeleteObjects denied',
    'DeleteObjects failed',
  ]);
});

test('every denied object of a large batch is named, unless the caller was allowed nothing', async () => {
  await createBucket('large', ['gone']);
  const keys = Array.from({ length: 200 }, (_, i) => `kept${i}-${'x'.repeat(500)}`);
  await deleteObjects('large', [...keys, 'gone'], clerk);
  assert.deepEqual(await outcomes({ Resource: `s3://large/${keys[199]}` }), ['DeleteObjects denied']);
  assert.deepEqual(await outcomes({ Resource: 's3://large/gone' }), ['PutObject ok', 'DeleteObjects ok']);
  const events = await list({ Id: (await deleteObjects('large', keys, clerk)).Id });
  assert.deepEqual(
    events.map(({ ItemOutcome, Record }) => [ItemOutcome, Record.length < 8192]),
    [['denied', true]],
  );
});

test('a bucket’s owner sees another account’s denied deletion, but not that account’s policy', async () => {
  const { AccessKey } = await callOperator(server.data, 'CreateAccount', { Name: 'guest' });
  const { AccessKeyId, SecretAccessKey } = AccessKey ?? assert.fail('no access key');
  const root = { accessKeyId: AccessKeyId, secretAccessKey: SecretAccessKey, sessionToken: '' };
  await call(root, 'iam:CreateUser', { UserName: 'visitor' });
  const PolicyDocument = policyOf(
    { Effect: 'Allow', Action: 's3:*', Resource: '*' },
    { Sid: 'Private', Effect: 'Deny', Action: 's3:*', Resource: 'arn:aws:s3:::*/kept' },
  );
  await call(root, 'iam:PutUserPolicy', { UserName: 'visitor', PolicyName: 'own', PolicyDocument });
  const visitor = credentialsIn(await call(root, 'iam:CreateAccessKey', { UserName: 'visitor' }));
  await createBucket('shared', ['gone']);
  const Principal = { AWS: element(await call(root, 'sts:GetCallerIdentity'), 'Account') };
  const share = {
    Sid: 'Share',
    Effect: 'Allow',
    Principal,
    Action: 's3:*',
    Resource: 'arn:aws:s3:::shared/*',
  };
  assert.ok((await s3('PUT', '/shared?policy', withMd5(policyOf(share)))).status < 300);
  const { Id } = await deleteObjects('shared', ['gone', 'kept'], visitor);
  assert.deepEqual(await outcomes({ Id, Failed: true }), ['DeleteObjects partly-denied']);
  assert.equal(await explain(Id), '');
  assert.match(await call(root, 'lockholm:ExplainDenial', { Message: Id }), /Private/);
  const copy = (await collect(readJournal(server.data)))
    .filter(({ envelope }) => Buffer.from(envelope).includes(Id))
    .map(({ body }) => Buffer.from(body).toString())
    .find((body) => body.includes('"AWSAccount"'));
  assert.match(copy ?? '', /"statement":"Share"/);
  assert.doesNotMatch(copy ?? '', /Private|visitor/);
});

test('a re-encryption names the objects that it left, and its estimate is a dry run', async () => {
  await createBucket('moved', ['free', 'kept']);
  const { KeyMetadata } = JSON.parse(await call(undefined, 'kms:CreateKey'));
  const Policy = policyOf({ Effect: 'Allow', Principal: '*', Action: 'kms:*', Resource: '*' });
  await call(undefined, 'kms:PutKeyPolicy', { KeyId: KeyMetadata.Arn, Policy });
  const page = async (query: string) =>
    succeeded(await s3('POST', `/moved?rekey&key-id=${KeyMetadata.KeyId}&${query}`, { credentials: clerk }));
  await page('estimate');
  assert.equal((await list({ Name: 'RekeyObjects' }))[0]?.DryRun, true);
  let marker = '';
  do marker = element(await page(`marker=${marker}`), 'NextMarker');
  while (marker !== '');
  assert.deepEqual(await outcomes({ Name: 'RekeyObjects', Failed: true }), ['RekeyObjects partly-denied']);
  assert.deepEqual(await outcomes({ Resource: 's3://moved/free' }), ['PutObject ok', 'RekeyObjects ok']);
  assert.deepEqual(await outcomes({ Resource: 's3://moved/kept' }), ['PutObject ok', 'RekeyObjects denied']);
  assert.match(await explain('user/clerk'), /"Action":"s3:RekeyObjects".*"statement":"Keep"/);
});

test('tagging that fails for some resources is a failed call', async () => {
  for (const name of ['open', 'closed']) await createBucket(name, []);
  const tag = (...names: string[]) =>
    call(clerk, 'tagging:TagResources', {
      ResourceARNList: names.map((name) => `arn:aws:s3:::${name}`),
      Tags: { team: 'a' },
    });
  await tag('open');
  await tag('open', 'closed');
  await tag('open', 'missing');
  assert.deepEqual(await outcomes({ Name: 'TagResources', Failed: true }), [
    'TagResources partly-denied',
    'TagResources partly-failed',
  ]);
});

test('a preview of an offboarding is a dry run, and names the person', async () => {
  await signIn('ana');
  await remove('ana', { DryRun: true });
  assert.ok(!(await undoneCalls()).includes('RemovePerson'));
  await remove('ana');
  const { stdout } = await asTenant('audit', 'tail', '--event', 'RemovePerson');
  const [preview, ...others] = stdout.trim().split('\n');
  assert.match(preview ?? '', /RemovePerson +dry-run +ana@example\.com /);
  assert.ok(others.length > 0);
  for (const line of others) assert.match(line, /RemovePerson +ok +ana@example\.com /);
});

test('a dry run of KMS or EC2 is marked, and has failed only if the real call would', async () => {
  const { KeyMetadata } = JSON.parse(await call(undefined, 'kms:CreateKey'));
  await send('kms:Encrypt', { KeyId: KeyMetadata.Arn, Plaintext: 'eA==', DryRun: true });
  const volume = { AvailabilityZone: 'us-east-1a', Size: 1, DryRun: true };
  await send('ec2:CreateVolume', volume);
  await send('ec2:CreateVolume', volume, { credentials: clerk });
  const dryRuns = async (Failed: boolean) =>
    (await list({ Failed, ReadOnly: false, Source: 'ec2.amazonaws.com' })).map((event) => event.DryRun);
  assert.deepEqual([await dryRuns(true), await dryRuns(false)], [[true], [true]]);
  const { stdout } = await command('audit', 'tail');
  assert.match(stdout, /Encrypt +dry-run /);
  assert.match(stdout, /CreateVolume +dry-run .*\n.*CreateVolume +AccessDeniedException,dry-run /);
});

test('the guide’s command for a quarter prints all events of the period', async () => {
  const guide = await readFile(new URL('../../../docs/audit/audit-log.md', import.meta.url), 'utf8');
  const [, printed = ''] =
    /^lockholm (audit tail --since \S+ --until .*) --profile acme >/m.exec(guide) ?? [];
  const args = printed.split(' ');
  const today = new Date().toISOString().slice(0, 10);
  const { stdout } = await asTenant(...args.with(args.indexOf('--until') + 1, today));
  const names = stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line).eventName);
  assert.ok(names.length > 50 && names.includes('CreateUser') && names.includes('CreateVolume'));
});
