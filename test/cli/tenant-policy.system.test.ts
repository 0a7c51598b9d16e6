/** `policy who-can` and `policy explain` with only a profile, on a server with several accounts. */
import assert from 'node:assert/strict';
import { appendFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import type { ListAccessResponse } from '../../src/base/aws/shapes/lockholm.ts';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { registerPolicy } from '../../src/cli/commands/policy/index.ts';
import { credentialsSection } from '../../src/operator/accounts/aws-files.ts';
import { s3Caller } from '../s3/s3-raw.ts';
import { anyCaller, credentialsIn, policyOf, succeeded } from '../support/any-service.ts';
import { inThisProcess } from '../support/command-line.ts';
import { startServer, type TestServer } from '../support/server.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import type { Credentials } from '../system/clients/environment.ts';

const ids = { acme: '111111111111', rival: '222222222222', third: '333333333333' };
const folder = await temporaryFolder();
const data = join(folder.path, 'data');
const credentialsFile = join(folder.path, 'credentials');
const credentials = new Map<string, Credentials>();
let server: TestServer;

const as = (name: string) => ({ credentials: credentials.get(name) ?? assert.fail(name) });
const send = (name: string, action: string, input?: object) => anyCaller(server)(action, input, as(name));
const call = async (...request: Parameters<typeof send>) => succeeded(await send(...request));
const s3 = (name: string, method: string, path: string, body = '', headers = {}) =>
  s3Caller(server)(method, path, { ...as(name), body, headers });
const allow = (Action: string, more: object = {}) => ({ Effect: 'Allow', Action, Resource: '*', ...more });
const allowFor = (AWS: string | readonly string[], action: string, more: object = {}) =>
  allow(action, { Principal: { AWS }, ...more });
const root = (id: string) => `arn:aws:iam::${id}:root`;
const administrators = [root(ids.acme), `arn:aws:iam::${ids.acme}:user/administrator`];

async function addProfile(name: string, added: Credentials): Promise<void> {
  credentials.set(name, added);
  await appendFile(credentialsFile, credentialsSection(name, added));
}

async function createUser(account: string, UserName: string, ...statements: readonly object[]) {
  await call(account, 'iam:CreateUser', { UserName });
  const PolicyDocument = policyOf(...statements);
  await call(account, 'iam:PutUserPolicy', { UserName, PolicyName: 'own', PolicyDocument });
  await addProfile(UserName, credentialsIn(await call(account, 'iam:CreateAccessKey', { UserName })));
}

async function createKey(owner: keyof typeof ids, ...statements: readonly object[]): Promise<string> {
  const Policy = policyOf(allowFor(ids[owner], 'kms:*'), ...statements);
  return JSON.parse(await call(owner, 'kms:CreateKey', { Policy })).KeyMetadata.Arn;
}

/** Runs `lockholm policy` as on another machine, without the data folder. */
const policy = (profile: string, ...args: readonly string[]) =>
  inThisProcess(
    registerPolicy,
    ['policy', ...args, '--profile', profile, '--endpoint-url', server.endpoint, '--data', '/nowhere'],
    {
      env: {
        AWS_REGION: 'us-east-1',
        AWS_CONFIG_FILE: '/nowhere',
        AWS_SHARED_CREDENTIALS_FILE: credentialsFile,
      },
    },
  );

async function whoCan(...args: readonly string[]): Promise<ReadonlyMap<string, string>> {
  const { code, stdout, stderr } = await policy('lister', 'who-can', ...args, '--json');
  assert.equal(code, 0, stderr);
  const { Access }: ListAccessResponse = JSON.parse(stdout);
  return new Map(Access.map((entry) => [entry.Principal, [...entry.Through, ...entry.Conditions].join()]));
}

before(async () => {
  server = await startServer({ data });
  for (const [Name, AccountId] of Object.entries(ids)) {
    const { AccessKey } = await callOperator(data, 'CreateAccount', { Name, AccountId });
    const { AccessKeyId: accessKeyId, SecretAccessKey: secretAccessKey = '' } = AccessKey ?? assert.fail();
    await addProfile(Name, { accessKeyId, secretAccessKey });
  }
  await createUser('acme', 'lister', allow('lockholm:ListAccess'));
  await createUser('acme', 'decoder', allow('sts:DecodeAuthorizationMessage'));
  await createUser('acme', 'ana', allow('kms:Decrypt'));
  await createUser('rival', 'spy', allow('*'));
  await createUser('third', 'partner', allow('*'));
});
after(async () => {
  await server.stop();
  await folder.remove();
});

test('who-can names the account’s own principals, and other accounts as a whole', async () => {
  const key = await createKey('acme', allowFor(`arn:aws:iam::${ids.rival}:user/spy`, 'kms:Decrypt'));
  const ana = `arn:aws:iam::${ids.acme}:user/ana`;
  const own = [...administrators, ana];
  const listed = async (...args: readonly string[]) =>
    new Set((await whoCan('kms:Decrypt', key, ...args)).keys());
  assert.deepEqual(await listed(), new Set([...own, root(ids.rival)]));
  assert.deepEqual(await listed('--who', 'user/ana'), new Set([ana]));
  assert.deepEqual(await listed('--who', `arn:aws:iam::${ids.rival}:user/spy`), new Set([root(ids.rival)]));

  const earlier = await whoCan('kms:Decrypt', key);
  await call('rival', 'iam:DeleteUserPolicy', { UserName: 'spy', PolicyName: 'own' });
  assert.deepEqual(await whoCan('kms:Decrypt', key), earlier, 'it reveals the policies of another account');

  const GranteePrincipal = `arn:aws:iam::${ids.third}:user/partner`;
  await call('acme', 'kms:CreateGrant', { KeyId: key, GranteePrincipal, Operations: ['Decrypt'] });
  assert.deepEqual(await listed(), new Set([...own, root(ids.rival), root(ids.third)]));
});

test('who-can does not clear a user who could get access through another account', async () => {
  const key = await createKey('acme', allowFor(ids.rival, 'kms:Decrypt'));
  const { stdout, stderr } = await policy('lister', 'who-can', 'kms:Decrypt', key, '--who', 'user/decoder');
  assert.match(stdout, new RegExp(root(ids.rival)));
  assert.match(stderr, /can pass their access on to user\/decoder/);
  const closed = await createKey('acme');
  const cleared = await policy('lister', 'who-can', 'kms:Decrypt', closed, '--who', 'user/decoder');
  assert.match(cleared.stdout, /^No principal that matches/);
});

test('who-can refuses a misspelled action, whose list would have only the administrators', async () => {
  const { code, stderr } = await policy('lister', 'who-can', 'kms:Decrpyt', await createKey('acme'));
  assert.notEqual(code, 0);
  assert.match(stderr, /no action kms:Decrpyt \(did you mean "kms:Decrypt"/);
});

test('who-can omits no account that a policy, a condition or a role lets in', async () => {
  const many = Array.from({ length: 100 }, (_, i) => String(500_000_000_000 + i));
  const RoleName = 'guest';
  const trust = {
    Effect: 'Allow',
    Action: 'sts:AssumeRole',
    Principal: { AWS: `arn:aws:iam::${ids.third}:user/partner` },
  };
  await call('acme', 'iam:CreateRole', { RoleName, AssumeRolePolicyDocument: policyOf(trust) });
  const role = `arn:aws:iam::${ids.acme}:role/${RoleName}`;
  const byPattern = { Condition: { StringLike: { 'aws:PrincipalAccount': '22*' } } };
  const key = await createKey(
    'acme',
    allowFor([...many, role], 'kms:Decrypt'),
    allowFor('*', 'kms:Decrypt', byPattern),
  );
  const listed = await whoCan('kms:Decrypt', key);
  assert.deepEqual(
    many.filter((id) => !listed.has(root(id))),
    [],
  );
  assert.ok(listed.get(root(ids.third))?.startsWith(`as ${role}`));
  assert.match(listed.get('another account') ?? '', /22\*/);

  succeeded(await s3('acme', 'PUT', '/shared'));
  const shared = allowFor(ids.rival, 's3:GetObject', { Resource: 'arn:aws:s3:::shared/*' });
  succeeded(await s3('acme', 'PUT', '/shared?policy', policyOf(shared)));
  assert.deepEqual([...(await whoCan('s3:GetObject', 'shared')).keys()].sort(), [
    ...administrators,
    root(ids.rival),
  ]);
});

test('who-can needs its own permission, and cannot tell a foreign resource from a missing one', async () => {
  const key = await createKey('acme');
  assert.match((await policy('decoder', 'who-can', 'kms:Decrypt', key)).stderr, /lockholm:ListAccess/);
  const missing = await policy('lister', 'who-can', 's3:GetObject', 'foreign');
  succeeded(await s3('rival', 'PUT', '/foreign'));
  assert.deepEqual(await policy('lister', 'who-can', 's3:GetObject', 'foreign'), missing);
  assert.match(missing.stderr, /There is no bucket foreign/);
  const foreign = await createKey('rival', allowFor(ids.acme, 'kms:*'));
  assert.match((await policy('lister', 'who-can', 'kms:Decrypt', foreign)).stderr, /There is no key/);
});

test('a truncated list says so, keeps the other accounts, and fails', async () => {
  const Condition = { StringEquals: { 'kms:EncryptionContext:team': 'x'.repeat(30_000) } };
  const key = await createKey(
    'third',
    allowFor('*', 'kms:Decrypt', { Condition }),
    allowFor(ids.rival, 'kms:Decrypt'),
  );
  for (let user = 0; user < 80; user++) await call('third', 'iam:CreateUser', { UserName: `user${user}` });
  const { code, stdout, stderr } = await policy('third', 'who-can', 'kms:Decrypt', key, '--json');
  const { Access, IsTruncated }: ListAccessResponse = JSON.parse(stdout);
  assert.deepEqual([code, IsTruncated], [1, true]);
  assert.match(stderr, /This list is incomplete/);
  for (const outsider of ['any account', root(ids.rival)])
    assert.ok(
      Access.some(({ Principal }) => Principal === outsider),
      outsider,
    );
});

/** Returns the request id and the error message of a denied call. */
function denial({ status, headers, text }: Awaited<ReturnType<typeof s3>>) {
  assert.ok(status >= 400, text);
  const id = String(headers['x-amzn-requestid'] ?? headers['x-amz-request-id']);
  return { id, message: /(?:<Message>|"[Mm]essage":")([^<"]*)/.exec(text)?.[1] ?? '' };
}
const decode = (name: string, EncodedMessage: string) =>
  send(name, 'sts:DecodeAuthorizationMessage', { EncodedMessage });

/** Returns acme's first event that matches. A page can run out of time before it has any event. */
async function findEvent(search: object, NextToken?: string): Promise<{ readonly EventId: string }> {
  const page = JSON.parse(await call('acme', 'lockholm:ListEvents', { ...search, MaxResults: 1, NextToken }));
  return page.Events[0] ?? findEvent(search, page.NextToken ?? assert.fail('no event matches'));
}

test('a denial is explained after many calls and a restart, by its id or its message', async () => {
  const deny = (Sid: string, action: string) => allow(action, { Sid, Effect: 'Deny' });
  await createUser(
    'acme',
    'ben',
    allow('*'),
    deny('NoEncrypting', 'kms:Encrypt'),
    deny('NoDataKeys', 'kms:GenerateDataKey'),
    deny('NoReading', 's3:GetObject'),
  );
  const KeyId = await createKey('acme');
  succeeded(await s3('acme', 'PUT', '/papers'));
  succeeded(await s3('acme', 'PUT', '/papers/a', 'text'));
  const sse = {
    'x-amz-server-side-encryption': 'aws:kms',
    'x-amz-server-side-encryption-aws-kms-key-id': KeyId,
  };
  const denials = {
    NoEncrypting: denial(await send('ben', 'kms:Encrypt', { KeyId, Plaintext: 'eA==' })),
    NoDataKeys: denial(await s3('ben', 'PUT', '/papers/b', 'text', sse)),
    NoReading: denial(await s3('ben', 'GET', '/papers/a')),
  };
  denial(await s3('ben', 'HEAD', '/papers/a'));
  // Each search of the audit log ends a block.
  for (let block = 0; block < 220; block++) await call('acme', 'lockholm:ListEvents', { MaxResults: 1 });
  await server.stop();
  server = await startServer({ data });

  for (const [sid, { id, message }] of Object.entries(denials)) {
    const { EventId } = await findEvent({ Filter: { Id: id }, OldestFirst: true });
    const withId = `api error AccessDenied, RequestID: ${id}, ${message}`;
    for (const given of [id, EventId, withId])
      assert.match(succeeded(await decode('decoder', given)), new RegExp(sid));
    const printed = `An error occurred (AccessDenied) when calling the operation: ${message.replace(' on ', '\n  on ')}`;
    for (const given of [id, withId, printed]) {
      const { stdout, stderr } = await policy('decoder', 'explain', given);
      assert.match(stdout, new RegExp(`statement ${sid} of`), stderr);
      const other = await policy('rival', 'explain', given);
      assert.match(other.stderr, /has no such request/);
    }
    assert.match((await decode('rival', id)).text, /InvalidAuthorizationMessage/);
    const operator = await inThisProcess(registerPolicy, ['policy', 'explain', printed, '--data', data], {});
    assert.match(operator.stdout, new RegExp(`statement ${sid} of`));
  }
  const head = 'fatal error: An error occurred (403) when calling the HeadObject operation: Forbidden';
  for (const args of [[head], []])
    assert.match(
      (await policy('decoder', 'explain', ...args)).stdout,
      /HeadObject by .*user\/ben.*NoReading/s,
    );
  assert.match((await policy('lister', 'explain')).stderr, /perform: sts:DecodeAuthorizationMessage/);
});

test('a user’s name selects that user’s own denial, even if the message names no caller', async () => {
  for (const name of ['dan', 'daniela']) await createUser('acme', name, allow('sts:GetCallerIdentity'));
  const encrypted = await call('acme', 'kms:Encrypt', { KeyId: await createKey('acme'), Plaintext: 'eA==' });
  const { CiphertextBlob } = JSON.parse(encrypted);
  const { id } = denial(await send('dan', 'kms:Decrypt', { CiphertextBlob }));
  denial(await send('daniela', 'iam:DeleteUser', { UserName: 'dan' }));
  assert.match((await policy('decoder', 'explain', 'user/dan')).stdout, new RegExp(`Decrypt by .*${id}`));
});

test('the audit log does not keep a pasted error message, which can have a presigned URL', async () => {
  const { id } = denial(await send('lister', 'kms:ListKeys'));
  const pasted = `403 for https://s3.example/papers/a?X-Amz-Signature=5ec2e7, RequestID: ${id}`;
  const { EventId } = JSON.parse((await policy('decoder', 'explain', pasted, '--json')).stdout);
  succeeded(await decode('decoder', pasted));
  for (const name of ['ExplainDenial', 'DecodeAuthorizationMessage']) {
    const logged = JSON.stringify(await findEvent({ Filter: { Name: name } }));
    assert.ok(logged.includes(EventId) && !logged.includes('5ec2e7'), logged);
  }
});

test('an explanation never shows another account’s statements, or that its key exists', async () => {
  const secret = (action: string, more = {}) =>
    allowFor('*', action, { Sid: 'Secret', Effect: 'Deny', ...more });
  await createUser('acme', 'cho', allow('*'));
  const KeyId = await createKey('rival', allowFor(ids.acme, 'kms:*'), secret('kms:Encrypt'));
  const ofKey = denial(await send('cho', 'kms:Encrypt', { KeyId, Plaintext: 'eA==' }));
  const absent = await policy('decoder', 'explain', ofKey.id.replace(/.{12}$/, '0'.repeat(12)));
  assert.match(absent.stderr, /has no such request/);
  for (const profile of ['decoder', 'rival'])
    for (const given of [ofKey.id, ofKey.message]) {
      assert.deepEqual(await policy(profile, 'explain', given), absent);
      assert.match((await decode(profile, given)).text, /InvalidAuthorizationMessage/);
    }

  succeeded(await s3('rival', 'PUT', '/closed'));
  succeeded(
    await s3(
      'rival',
      'PUT',
      '/closed?policy',
      policyOf(secret('s3:PutObject', { Resource: 'arn:aws:s3:::closed/*' })),
    ),
  );
  const ofBucket = denial(await s3('cho', 'PUT', '/closed/a', 'text'));
  const { stdout } = await policy('decoder', 'explain', ofBucket.id);
  assert.match(stdout, /A policy of another account denies s3:PutObject/);
  assert.doesNotMatch(stdout + succeeded(await decode('decoder', ofBucket.id)), /Secret/);
});

test('the managed policy for auditors allows both commands', async () => {
  await createUser('acme', 'auditor', allow('sts:GetCallerIdentity'));
  const PolicyArn = 'arn:aws:iam::aws:policy/LockholmAuditAccess';
  await call('acme', 'iam:AttachUserPolicy', { UserName: 'auditor', PolicyArn });
  const KeyId = await createKey('acme');
  const { id } = denial(await send('auditor', 'kms:DisableKey', { KeyId }));
  assert.match(
    (await policy('auditor', 'explain', id)).stdout,
    /No identity-based policy allows kms:Disable/,
  );
  assert.match((await policy('auditor', 'who-can', 'kms:Decrypt', KeyId)).stdout, /user\/ana +directly/);
});
