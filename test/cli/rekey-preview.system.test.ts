/**
 * `key rekey --key` names who loses or gains access. Its policy changes are accepted on a real terminal, or
 * run as printed with the real `aws`.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import type { PreviewRekeyResponse } from '../../src/base/aws/shapes/lockholm.ts';
import { parseStep } from '../../src/base/text/next-step.ts';
import { quoteForShell } from '../../src/cli/terminal/output.ts';
import { type S3Options, s3Caller } from '../s3/s3-raw.ts';
import { anyCaller, credentialsIn, element, policyOf, succeeded } from '../support/any-service.ts';
import { lockholmFunction, runShell } from '../support/documents.ts';
import { lockholmMain } from '../support/environment.ts';
import { requirePrograms } from '../support/programs.ts';
import { startServer } from '../support/server.ts';
import { clientEnvironment } from '../system/clients/environment.ts';

// Subjects: src/custody-report/evaluate/rekey/ src/cli/commands/key/rekey.ts src/cli/commands/key/
// Subjects: src/base/aws/rekey.ts src/policy/
await requirePrograms('python-clients', 'bash', 'script');

const folder = mkdtempSync(join(tmpdir(), 'lockholm-rekey-preview-'));
const server = await startServer({ data: join(folder, 'data') });
after(async () => {
  await server.stop();
  rmSync(folder, { recursive: true, force: true });
});
const [s3, call] = [s3Caller(server), anyCaller(server)];

const IAM = 'arn:aws:iam::000000000000';
const USE = ['kms:Decrypt', 'kms:GenerateDataKey'];
const OBJECTS = ['s3:GetObject', 's3:PutObject'];
const allow = (Action: string | string[], Resource = '*', more = {}) => ({
  Effect: 'Allow',
  Action,
  Resource,
  ...more,
});
const onBucket = (bucket: string) => allow(OBJECTS, `arn:aws:s3:::${bucket}/*`);
const toAccount = allow('kms:*', '*', { Principal: { AWS: `${IAM}:root` } });

/** Returns all output of a script that must exit with `expected`. */
async function run(script: string, expected = 0, more = {}): Promise<string> {
  const env = { ...clientEnvironment(server), HOME: folder, ...more };
  const { code, stdout } = await runShell(`exec 2>&1\n${lockholmFunction}\n${script}`, { cwd: folder, env });
  assert.equal(code, expected, `${script}\n${stdout}`);
  return stdout;
}

/** Runs `key rekey` on a terminal. `answer` gets the output since the last prompt, and returns what to type. */
async function onTerminal(args: string, answer: (shown: string) => string | Promise<string>) {
  const words = [process.execPath, lockholmMain, 'key', 'rekey', ...args.split(' ')];
  const command = `exec ${words.map(quoteForShell).join(' ')}`;
  const child = spawn('script', ['--quiet', '--return', '--command', command, '/dev/null'], {
    cwd: folder,
    env: { ...clientEnvironment(server), HOME: folder },
  });
  let shown = '';
  let answered = 0;
  child.stdout.setEncoding('utf8').on('data', async (text: string) => {
    shown += text.replaceAll('\r', '');
    if (!shown.endsWith('type yes: ')) return;
    const question = shown.slice(answered);
    answered = shown.length;
    child.stdin.write(`${await answer(question)}\r`);
  });
  const [code] = await once(child, 'close');
  return { code, shown };
}

const commandsIn = (text: string): string =>
  text
    .split('\n')
    .filter((line) => /^ {2}(?:aws|lockholm key) /.test(line))
    .join('\n');

async function createKey(...statements: object[]): Promise<string> {
  const input = statements.length === 0 ? {} : { Policy: policyOf(...statements) };
  return JSON.parse(succeeded(await call('kms:CreateKey', input))).KeyMetadata.Arn;
}

async function createUser(UserName: string, ...statements: object[]): Promise<S3Options> {
  succeeded(await call('iam:CreateUser', { UserName }));
  const policy = { UserName, PolicyName: 'own', PolicyDocument: policyOf(...statements) };
  succeeded(await call('iam:PutUserPolicy', policy));
  return { credentials: credentialsIn(succeeded(await call('iam:CreateAccessKey', { UserName }))) };
}

/** Creates a bucket with the object `a`, under the default key if there is one. */
async function createBucket(name: string, key?: string, ...statements: object[]): Promise<void> {
  succeeded(await s3('PUT', `/${name}`));
  if (key !== undefined) {
    const rule = `<SSEAlgorithm>aws:kms</SSEAlgorithm><KMSMasterKeyID>${key}</KMSMasterKeyID>`;
    const body = `<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>${rule}</ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>`;
    const headers = { 'content-md5': hash('md5', body, 'base64') };
    succeeded(await s3('PUT', `/${name}?encryption`, { body, headers }));
  }
  succeeded(await s3('PUT', `/${name}/a`, { body: 'text' }));
  if (statements.length > 0)
    assert.equal((await s3('PUT', `/${name}?policy`, { body: policyOf(...statements) })).status, 204);
}

const keyOf = async (path: string) =>
  (await s3('HEAD', path)).headers['x-amz-server-side-encryption-aws-kms-key-id'];

async function expectWorking(bucket: string, users: readonly S3Options[]): Promise<void> {
  for (const user of users) {
    succeeded(await s3('PUT', `/${bucket}/b`, { ...user, body: 'more' }));
    assert.equal(succeeded(await s3('GET', `/${bucket}/a`, user)), 'text');
  }
}

const preview = async (Bucket: string, KeyId: string, more = {}): Promise<PreviewRekeyResponse> =>
  JSON.parse(succeeded(await call('lockholm:PreviewRekey', { Bucket, KeyId, ...more })));

test('the preview for aws/s3 is the same before its first use, and does not create the key', async () => {
  const old = await createKey();
  const Condition = { StringNotEquals: { 's3:x-amz-server-side-encryption-aws-kms-key-id': old } };
  const pin = { Effect: 'Deny', Principal: '*', Action: 's3:PutObject', Resource: 'arn:aws:s3:::early/*' };
  await createBucket('early', old, { ...pin, Condition });
  await createUser('early-reader', allow('s3:GetObject', 'arn:aws:s3:::early/*'));
  await createBucket('unpinned', old);
  const findings = ({ Losses, Gains, Worse }: PreviewRekeyResponse) => ({ Losses, Gains, Worse });
  const before = await preview('early', 'alias/aws/s3');
  assert.deepEqual(before.Gains, [`${IAM}:user/early-reader`]);
  assert.deepEqual([before.Steps, before.LaterSteps], [[], []]);
  assert.deepEqual((await preview('unpinned', before.KeyArn)).Unchecked, []);
  assert.equal(JSON.parse(succeeded(await call('kms:ListKeys', {}))).Keys.length, 1);

  await run(parseStep(before.Unchecked[0] ?? '').command);
  const later = await preview('early', 'alias/aws/s3');
  assert.deepEqual(findings(before), findings(later));
  assert.equal(later.Steps.length, 1);
});

test('a pinned bucket moves by the printed steps, and its applications keep working', async () => {
  const [old, next] = [await createKey(), await createKey()];
  const Condition = { StringNotEquals: { 's3:x-amz-server-side-encryption-aws-kms-key-id': old } };
  const pin = { Effect: 'Deny', Principal: '*', Action: 's3:PutObject', Resource: 'arn:aws:s3:::pinned/*' };
  await createBucket('pinned', old, { ...pin, Condition });
  const plain = [onBucket('pinned'), allow(USE, old)];
  const inContext = { StringLike: { 'kms:EncryptionContext:aws:s3:arn': '*/a' } };
  const users = {
    plain: await createUser('plain', ...plain),
    fenced: await createUser('fenced', ...plain, { Effect: 'Deny', Action: 'kms:*', NotResource: old }),
    bounded: await createUser('bounded', allow([...OBJECTS, ...USE])),
    granted: await createUser('granted', onBucket('pinned')),
  };
  const narrow = await createUser('narrow', onBucket('pinned'), allow(USE, old, { Condition: inContext }));
  await createUser('unrelated', allow(USE, old));
  const boundary = await call('iam:CreatePolicy', {
    PolicyName: 'limit',
    PolicyDocument: policyOf(...plain),
  });
  const PermissionsBoundary = element(succeeded(boundary), 'Arn');
  succeeded(await call('iam:PutUserPermissionsBoundary', { UserName: 'bounded', PermissionsBoundary }));
  const grant = {
    KeyId: old,
    GranteePrincipal: `${IAM}:user/granted`,
    Operations: ['Decrypt', 'GenerateDataKey'],
  };
  succeeded(await call('kms:CreateGrant', grant));
  await expectWorking('pinned', Object.values(users));

  const shown = await run(`lockholm key rekey pinned --key ${next}`, 2);
  for (const name of [...Object.keys(users), 'narrow'])
    assert.ok(shown.includes(`user/${name} can no`), shown);
  assert.doesNotMatch(shown, /user\/unrelated|--yes\n/);
  assert.equal(await keyOf('/pinned/a'), old);

  await run(commandsIn(await run(commandsIn(shown))));
  succeeded(await call('kms:DisableKey', { KeyId: old }));
  await expectWorking('pinned', Object.values(users));
  assert.equal(await keyOf('/pinned/b'), next);
  assert.ok(!(await s3('GET', '/pinned?policy')).text.includes(old));
  // The steps give no principal more than it had.
  const reads = [await s3('GET', '/pinned/a', narrow), await s3('GET', '/pinned/b', narrow)];
  assert.deepEqual(
    reads.map(({ status }) => status),
    [200, 403],
  );
  const direct = await call('kms:GenerateDataKey', { KeyId: next, KeySpec: 'AES_256' }, users.plain);
  assert.match(direct.text, /AccessDenied/);
});

const pinTo = (bucket: string, key: string) => ({
  Effect: 'Deny',
  Principal: '*',
  Action: 's3:PutObject',
  Resource: `arn:aws:s3:::${bucket}/*`,
  Condition: { StringNotEquals: { 's3:x-amz-server-side-encryption-aws-kms-key-id': key } },
});
const bucketPolicy = async (bucket: string) => succeeded(await s3('GET', `/${bucket}?policy`));
const inlinePolicies = async (UserName: string) =>
  succeeded(await call('iam:ListUserPolicies', { UserName })).match(/<member>/g)?.length;

test('on a terminal, each change is shown as a difference with who gains access, and is applied after yes', async () => {
  const [old, next] = [await createKey(), await createKey()];
  await createBucket('offered', old, pinTo('offered', old));
  const plain = [onBucket('offered'), allow(USE, old)];
  const limit = { PolicyName: 'offered', PolicyDocument: policyOf(...plain) };
  const PermissionsBoundary = element(succeeded(await call('iam:CreatePolicy', limit)), 'Arn');
  const users = [
    await createUser('writer', ...plain),
    await createUser('walled', ...plain, { Effect: 'Deny', Action: 'kms:*', NotResource: old }),
    await createUser('limited', allow([...OBJECTS, ...USE])),
  ];
  await createUser('bystander', allow(USE));
  for (const UserName of ['limited', 'bystander'])
    succeeded(await call('iam:PutUserPermissionsBoundary', { UserName, PermissionsBoundary }));

  const questions: string[] = [];
  const { code, shown } = await onTerminal(`offered --key ${next}`, (question) => {
    questions.push(question);
    return 'yes';
  });
  assert.equal(code, 0, shown);
  assert.doesNotMatch(shown, /aws (?:iam|kms|s3api)|as things are/);
  const managed = questions.find((each) => each.includes('The managed policy')) ?? '';
  assert.match(managed, new RegExp(`^\\+ +"${next}"`, 'm'));
  assert.match(managed, /gain access to the new key:\n.*user\/bystander\n.*user\/limited\n/);
  assert.doesNotMatch(managed, /s3:GetObject/);
  assert.match(questions.at(-2) ?? '', /upload under the new key:\n.*user\/writer\n/s);
  assert.match(shown, new RegExp(`Terraform.*kms_master_key_id to ${next}`));
  succeeded(await call('kms:DisableKey', { KeyId: old }));
  await expectWorking('offered', users);
  assert.ok(!(await bucketPolicy('offered')).includes(old));
});

test('a key policy is changed on a terminal too', async () => {
  const onlyRoot = { Condition: { StringEquals: { 'aws:PrincipalArn': `${IAM}:root` } } };
  const next = await createKey({ ...toAccount, ...onlyRoot });
  await createBucket('named');
  const user = await createUser('namer', onBucket('named'));
  const { code, shown } = await onTerminal(`named --key ${next}`, () => 'yes');
  assert.deepEqual([code, shown.includes(`The policy of the key ${next}:`)], [0, true], shown);
  await expectWorking('named', [user]);
});

test('Enter changes nothing, and --yes moves the data but changes no policy', async () => {
  const [old, next] = [await createKey(), await createKey()];
  await createBucket('declined', old);
  await createUser('decliner', onBucket('declined'), allow(USE, old));
  const declined = await onTerminal(`declined --key ${next}`, () => '');
  assert.match(declined.shown, /To apply this change.*as things are/s);
  assert.deepEqual(
    [declined.code, await keyOf('/declined/a'), await inlinePolicies('decliner')],
    [1, old, 1],
  );
  const forced = await onTerminal(`declined --key ${next} --yes`, () => 'yes');
  assert.deepEqual([forced.code, await keyOf('/declined/a'), await inlinePolicies('decliner')], [0, next, 1]);
});

test('a policy that changes while the question is open is refused, and keeps that change', async () => {
  const [old, next] = [await createKey(), await createKey()];
  await createBucket('edited', old, pinTo('edited', old));
  const Sid = 'AddedMeanwhile';
  const { code, shown } = await onTerminal(`edited --key ${next}`, async () => {
    await s3('PUT', '/edited?policy', { body: policyOf({ ...pinTo('edited', old), Sid }) });
    return 'yes';
  });
  assert.match(shown, /The policy of the bucket edited has changed meanwhile/);
  const policy = await bucketPolicy('edited');
  assert.deepEqual([code, policy.includes(Sid), policy.includes(next)], [1, true, false]);
  assert.equal(await keyOf('/edited/a'), old);
});

test('the removal of the old key from the bucket policy is offered again by a later run', async () => {
  const [old, next] = [await createKey(), await createKey()];
  await createBucket('postponed', old, pinTo('postponed', old));
  const args = `postponed --key ${next}`;
  await onTerminal(args, (question) => (question.includes('still allows the old key') ? '' : 'yes'));
  assert.deepEqual(
    [await keyOf('/postponed/a'), (await bucketPolicy('postponed')).includes(old)],
    [next, true],
  );
  await onTerminal(args, () => 'yes');
  assert.ok(!(await bucketPolicy('postponed')).includes(old));
});

test('the old key leaves the policy of a bucket that never had an object under it', async () => {
  const [old, next] = [await createKey(), await createKey()];
  await createBucket('unused');
  await run(
    `lockholm key rekey unused --key ${old} --yes; aws s3 rm s3://unused/a; lockholm admin storage erase`,
  );
  assert.equal((await s3('PUT', '/unused?policy', { body: policyOf(pinTo('unused', old)) })).status, 204);
  const { code, shown } = await onTerminal(`unused --key ${next}`, () => 'yes');
  assert.equal(code, 0, shown);
  const policy = await bucketPolicy('unused');
  assert.deepEqual(
    [old, next].map((key) => policy.includes(key)),
    [false, true],
    shown,
  );
});

test('a bucket moves back to SSE-S3 only after the user has seen who gains access', async () => {
  const old = await createKey();
  await createBucket('returned', old);
  const reader = await createUser('keyless', onBucket('returned'));
  assert.match(
    await run('lockholm key rekey returned --sse-s3', 2),
    /Under SSE-S3, these gain access to the objects:\n(?: {2}.*\n)*.*user\/keyless\n/,
  );
  assert.equal((await s3('GET', '/returned/a', reader)).status, 403);

  assert.match(await run('lockholm key rekey returned --sse-s3 --yes'), /default key is now SSE-S3/);
  succeeded(await call('kms:DisableKey', { KeyId: old }));
  await expectWorking('returned', [reader]);
  assert.doesNotMatch(succeeded(await s3('GET', '/returned?encryption')), /kms/i);
  assert.match(await run('lockholm key rekey returned --sse-s3'), /re-encrypted: 0\./);
  await run(`lockholm key rekey returned --sse-s3 --key ${old}`, 2);
});

test('a bucket policy that requires a KMS key stops the move to SSE-S3', async () => {
  const old = await createKey();
  await createBucket('required', old, pinTo('required', old));
  assert.match(
    await run('lockholm key rekey required --sse-s3 --yes', 1),
    /under SSE-S3\. Check the bucket policy/,
  );
  assert.equal(await keyOf('/required/a'), old);
});

test('a bucket moves from SSE-S3 to a key whose policy ignores IAM', async () => {
  const onlyRoot = { Condition: { StringEquals: { 'aws:PrincipalArn': `${IAM}:root` } } };
  const next = await createKey({ ...toAccount, ...onlyRoot });
  await createBucket('ticked');
  const user = await createUser('ticker', onBucket('ticked'));
  await run(commandsIn(await run(`lockholm key rekey ticked --key ${next}`, 2)));
  await expectWorking('ticked', [user]);
  assert.equal(await keyOf('/ticked/a'), next);
});

test('no printed step lets a user read objects that it cannot read now', async () => {
  const [old, next] = [await createKey(), await createKey()];
  await createBucket('guarded');
  await run(`lockholm key rekey s3://guarded/a --key ${old} --yes`);
  const outsider = await createUser('outsider', onBucket('guarded'));
  const insider = await createUser('insider', onBucket('guarded'), allow(USE, old));
  assert.equal((await s3('GET', '/guarded/a', outsider)).status, 403);

  await run(commandsIn(await run(`lockholm key rekey guarded --key ${next}`, 2)));
  assert.equal(await keyOf('/guarded/a'), next);
  await expectWorking('guarded', [insider]);
  assert.equal((await s3('GET', '/guarded/a', outsider)).status, 403);
});

test('with --yes, a thief is named and shut out', async () => {
  const [old, next] = [await createKey(), await createKey()];
  await createBucket('robbed', old);
  const thief = await createUser('thief', onBucket('robbed'), allow(USE, old));
  assert.deepEqual((await preview('robbed', next, { Prefix: 'other/' })).Losses, []);
  // The default key stays if one object moves, so writers lose nothing.
  const [loss] = (await preview('robbed', next, { Prefix: 'a', IsExact: true })).Losses;
  assert.deepEqual(loss?.Uses, ['read']);
  assert.match(await run(`lockholm key rekey robbed --key ${next} --yes`), /user\/thief can no longer read/);
  assert.equal((await s3('GET', '/robbed/a', thief)).status, 403);
});

test('a thief who shares a policy with an application is shut out by the printed advice', async () => {
  const [old, next] = [await createKey(), await createKey()];
  await createBucket('common', old);
  const limit = { PolicyName: 'common', PolicyDocument: policyOf(onBucket('common'), allow(USE, old)) };
  const PermissionsBoundary = element(succeeded(await call('iam:CreatePolicy', limit)), 'Arn');
  const app = await createUser('app', allow([...OBJECTS, ...USE]));
  const intruder = await createUser('intruder', allow([...OBJECTS, ...USE]));
  for (const UserName of ['app', 'intruder'])
    succeeded(await call('iam:PutUserPermissionsBoundary', { UserName, PermissionsBoundary }));
  const PolicyDocument = policyOf({ Effect: 'Deny', Action: '*', Resource: '*' });
  succeeded(await call('iam:PutUserPolicy', { UserName: 'intruder', PolicyName: 'stop', PolicyDocument }));

  const shown = await run(`lockholm key rekey common --key ${next}`, 2);
  assert.doesNotMatch(shown, /intruder/);
  await run(commandsIn(shown));
  await expectWorking('common', [app]);
  assert.equal((await s3('GET', '/common/a', intruder)).status, 403);
});

test('another account that uses the bucket is named, since its own policies cannot be seen', async () => {
  const partner = { Principal: { AWS: 'arn:aws:iam::111122223333:root' } };
  const shared = [toAccount, allow(USE, '*', partner)];
  await createBucket('shared', await createKey(...shared), { ...onBucket('shared'), ...partner });
  for (const [next, isCertain] of [
    [await createKey(), true],
    [await createKey(...shared), false],
  ] as const) {
    const { Losses } = await preview('shared', next);
    assert.deepEqual(
      Losses.map(({ Principal, IsCertain }) => [Principal, IsCertain]),
      [[partner.Principal.AWS, isCertain]],
    );
  }
});

test('a key that external principals can use makes the custody answer worse, and an equal key does not', async () => {
  await createBucket('private', await createKey());
  const equal = await preview('private', await createKey());
  assert.deepEqual([equal.Losses, equal.Worse, equal.Unchecked], [[], [], []]);
  const open = await createKey(toAccount, allow(USE, '*', { Principal: { AWS: '*' } }));
  const { Worse } = await preview('private', open);
  assert.ok(
    Worse.some(({ Before, After }) => Before.Level === 'no' && After.Level === 'until-revoked'),
    JSON.stringify(Worse),
  );
  assert.match(
    await run(`lockholm key rekey private --key ${open}`, 2),
    /The answer gets worse for:\n {2}\w/,
  );
});

test('a caller who may not see the preview is asked, and can continue', async () => {
  await createBucket('blind');
  const { credentials } = await createUser('mover', allow(['s3:*', 'kms:*']));
  const env = {
    AWS_ACCESS_KEY_ID: credentials?.accessKeyId,
    AWS_SECRET_ACCESS_KEY: credentials?.secretAccessKey,
  };
  const command = `lockholm key rekey blind --key ${await createKey()} --endpoint-url ${server.endpoint}`;
  assert.match(await run(command, 2, env), /lockholm:PreviewRekey/);
  await run(`${command} --yes`, 0, env);
});

test('key delete names the data under the key before it asks', async () => {
  const key = await createKey();
  await createBucket('needed', key);
  const asked = await run(`lockholm key delete ${key}`, 2);
  assert.match(asked, /bucket needed: 1 object, default encryption/);

  const [move = ''] = /lockholm key rekey .*/.exec(asked) ?? [];
  await run(move.replace('BUCKET', 'needed').replace('OTHER_KEY', await createKey()));
  assert.doesNotMatch(await run(`lockholm key delete ${key}`, 2), /bucket needed/);
});
