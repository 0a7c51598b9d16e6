/** Attribution of calls to SSO users, matching of their email addresses, and the steps after a removal. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { s3Caller } from '../../s3/s3-raw.ts';
import { anyCaller, credentialsIn, element, policyOf, succeeded } from '../../support/any-service.ts';
import { lockholm } from '../../support/command-line.ts';
import { startOidcIssuer } from '../../support/oidc-issuer.ts';
import { needsOneServer } from '../../support/one-server.ts';
import { startServer } from '../../support/server.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { ARN, TRUST } from '../calls.ts';

// Subjects: src/cli/commands/audit src/cli/commands/account/remove-person src/lockholm-api/
const provider = await startOidcIssuer();
const issuer = `${provider.url}/honest`;
const NAME = issuer.replace('http://', '');
const folder = await temporaryFolder();
const data = join(folder.path, 'data');
const server = await startServer({ data, args: [`--sign-in=${issuer}`, '--sign-in-client=lockholm'] });
after(async () => {
  await server.stop();
  provider.stop();
  await folder.remove();
});

type Credentials = ReturnType<typeof credentialsIn>;
const send = anyCaller(server);
const s3 = s3Caller(server);
const call = async (credentials: Credentials | undefined, action: string, input: object = {}) =>
  succeeded(await send(action, input, credentials && { credentials }));
const works = async (credentials: Credentials) =>
  (await send('sts:GetCallerIdentity', {}, { credentials })).status === 200;

/** Runs a command as a tenant, or without credentials as the operator, and returns its output. */
async function run(credentials: Credentials | undefined, line: string, expected = 0): Promise<string> {
  const target = credentials ? ['--endpoint-url', server.endpoint] : ['--data', data];
  const env = credentials && {
    AWS_ACCESS_KEY_ID: credentials.accessKeyId,
    AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey,
    AWS_REGION: 'us-east-1',
  };
  const { code, stdout, stderr } = await lockholm([...line.split(' '), ...target], { env: { ...env } });
  assert.equal(code, expected, stderr);
  return expected === 0 ? stdout : stderr;
}

const allowing = (Action: readonly string[]) => ({
  PolicyName: 'own',
  PolicyDocument: policyOf({ Effect: 'Allow', Action, Resource: '*' }),
});
const trustOf = (Condition: object, Effect = 'Allow') => ({
  Effect,
  Action: 'sts:AssumeRoleWithWebIdentity',
  Principal: { Federated: `${ARN}:oidc-provider/${NAME}` },
  Condition,
});

async function createRole(RoleName: string, statements: readonly object[], actions = ['kms:ListKeys']) {
  await call(undefined, 'iam:CreateRole', { RoleName, AssumeRolePolicyDocument: policyOf(...statements) });
  await call(undefined, 'iam:PutRolePolicy', { RoleName, ...allowing(actions) });
}

async function createUser(UserName: string, actions: readonly string[], keyCreator?: Credentials) {
  await call(undefined, 'iam:CreateUser', { UserName });
  await call(undefined, 'iam:PutUserPolicy', { UserName, ...allowing(actions) });
  return credentialsIn(await call(keyCreator, 'iam:CreateAccessKey', { UserName }));
}

async function exchange(sub: string, claims: object = {}, role = 'staff'): Promise<string> {
  const defaults = { sub, email: `${sub}@example.com`, email_verified: true, groups: ['staff'] };
  const body = new URLSearchParams({
    Action: 'AssumeRoleWithWebIdentity',
    Version: '2011-06-15',
    RoleArn: `${ARN}:role/${role}`,
    RoleSessionName: 'chosen',
    WebIdentityToken: await provider.token({ ...defaults, ...claims }),
  });
  return (await fetch(server.endpoint, { method: 'POST', body })).text();
}

const signIn = async (sub: string, claims?: object) => credentialsIn(await exchange(sub, claims));
const assume = async (from: Credentials) =>
  credentialsIn(
    await call(from, 'sts:AssumeRole', { RoleArn: `${ARN}:role/worker`, RoleSessionName: 'job' }),
  );
const upload = async (credentials: Credentials, bucket: string) =>
  succeeded(await s3('PUT', `/${bucket}/a`, { credentials, body: 'a' }));

const WORK = ['s3:PutObject', 'sts:AssumeRole'];
await call(undefined, 'iam:CreateOpenIDConnectProvider', {
  Url: `https://${NAME}`,
  ClientIDList: ['lockholm'],
});
const inStaff = trustOf({ 'ForAnyValue:StringEquals': { [`${NAME}:groups`]: 'staff' } });
await createRole('staff', [inStaff], [...WORK, 'iam:CreateAccessKey']);
await createRole('worker', [TRUST], WORK);
const auditor = await createUser('auditor', ['lockholm:ListEvents', 'lockholm:CountEvents']);

test('the log distinguishes a sign-in from an access key that the person created, also through roles', async () => {
  succeeded(await s3('PUT', '/labels'));
  const ana = await signIn('ana');
  const key = await createUser('of-ana', WORK, ana);
  const signedIn = [ana, await assume(ana), await assume(await assume(ana))];
  const ofKey = [key, await assume(key), await assume(await assume(key))];
  for (const each of [...signedIn, ...ofKey]) await upload(each, 'labels');
  const expected = [
    ...signedIn.map(() => 'signed in as ana@example.com'),
    ...ofKey.map(() => 'access key created by ana@example.com'),
  ];
  for (const reader of [auditor, undefined]) {
    const lines = await run(reader, 'audit tail --event PutObject --who ana@example.com');
    assert.deepEqual(lines.match(/(?<=\()[^()]+@example\.com(?=\))/g), expected);
    const table = (await run(reader, 'audit who s3://labels --who ana@example.com')).split('\n');
    for (const [index, { accessKeyId }] of [...signedIn, ...ofKey].entries())
      assert.ok(table.some((row) => row.includes(accessKeyId) && row.includes(expected[index] ?? '?')));
  }
});

test('a search by any address of a person finds the calls under all of them', async () => {
  succeeded(await s3('PUT', '/renamed'));
  const key = await createUser('of-kim', WORK, await signIn('kim'));
  // Only a token from a later second renames a person.
  await sleep(1100);
  const renamed = await signIn('kim', { email: 'kim.lee@example.com' });
  // U+212A, the Kelvin sign, has k as its lower case in Unicode.
  const lookalike = await signIn('other', { email: '\u212aim@example.com' });
  for (const each of [key, renamed, lookalike]) await upload(each, 'renamed');
  for (const [reader, name] of [
    [auditor, 'Kim.Lee@example.com'],
    [auditor, 'kim@example.com'],
    [undefined, 'kim.lee@example.com'],
  ] as const) {
    const lines = await run(reader, `audit tail --event PutObject --who ${name}`);
    assert.equal(lines.trim().split('\n').length, 2, lines);
    const { Users } = JSON.parse(await run(reader, `audit who s3://renamed --who ${name} --json`));
    assert.deepEqual(
      Users.map(({ AccessKeyId }: { AccessKeyId: string }) => AccessKeyId).sort(),
      [key.accessKeyId, renamed.accessKeyId].sort(),
    );
  }
});

test('a removal by a former address names the current one, even if a colleague has the former one', async () => {
  const line = 'account remove-person Kim@example.com --yes';
  assert.match(await run(undefined, line, 2), /now signs in as kim\.lee@example\.com/);
  const colleague = await signIn('new-kim', { email: 'kim@example.com' });
  assert.match(await run(undefined, line, 2), /--subject.* as kim\.lee@example\.com/s);
  assert.ok(await works(colleague));
});

test('a removal lists a role that trusts a whole domain, unless it also requires a group', async () => {
  const inDomain = { StringEquals: { [`${NAME}:hd`]: 'mia.example' } };
  await createRole('whole-domain', [trustOf(inDomain)]);
  await createRole('group-in-domain', [trustOf({ ...inDomain, ...inStaff.Condition })]);
  await signIn('mia');
  const output = await run(undefined, 'account remove-person mia@example.com --yes');
  assert.match(output, /get-role .*--role-name whole-domain/);
  assert.doesNotMatch(output, /group-in-domain/);
});

test('trust policies match email addresses regardless of ASCII case, but match no look-alikes', async () => {
  const email = `${NAME}:email`;
  await createRole('named', [
    trustOf({ 'ForAnyValue:StringEquals': { [email]: 'Kay@Example.com' } }),
    trustOf({ StringEqualsIgnoreCase: { [email]: 'ken@example.com' } }),
    trustOf({ StringLike: { [email]: '*@Partner.example' } }),
    trustOf({ StringEquals: { [email]: 'eve@partner.example' } }, 'Deny'),
    trustOf({ StringEqualsIgnoreCase: { [email]: 'özlem@partner.example' } }, 'Deny'),
    trustOf({ StringEquals: { [`${NAME}:sub`]: 'Sub@example.com' } }),
    inStaff,
  ]);
  const codeOf = async (claims: object) =>
    element(await exchange('kay', { groups: ['Staff'], ...claims }, 'named'), 'Code');
  for (const email of ['kay@example.com', 'KAY@EXAMPLE.COM', 'Ken@example.com', 'joe@PARTNER.example'])
    assert.equal(await codeOf({ email }), '', email);
  for (const email of ['\u212aay@example.com', '\u212aen@example.com', 'EVE@Partner.example'])
    assert.equal(await codeOf({ email }), 'AccessDenied', email);
  assert.equal(await codeOf({ email: 'Özlem@partner.example' }), 'AccessDenied');
  assert.equal(await codeOf({ sub: 'sub@example.com', email: 'sub@example.com' }), 'AccessDenied');
});

test('a token as Entra ID issues it is refused with the setting to change', async () => {
  for (const email of ['eva@example.com', undefined]) {
    const claims = { email, email_verified: undefined, preferred_username: 'eva@example.com' };
    const message = element(await exchange('eva', claims), 'Message');
    assert.match(message, /Entra ID.*sign-in-claim=preferred_username/);
    assert.doesNotMatch(message, /Verify it/);
  }
});

test('the printed steps end a self-renewing session from a key that the removed person had seen', async () => {
  const seen = await createUser('app', ['sts:AssumeRole']);
  const her = await createUser('of-lea', WORK, await signIn('lea'));
  let session = await assume(await assume(seen));
  const administrator = await createUser('offboarder', [
    'lockholm:ListPeople',
    'lockholm:RemovePerson',
    'iam:UpdateAccessKey',
  ]);
  const region = 'eu-west-1';
  succeeded(await send('xks:CreateProxy', { Name: 'aws' }, { region }));
  succeeded(await send('xks:CreateProxyCredential', { Name: 'aws' }, { region }));
  const output = await run(administrator, 'account remove-person lea@example.com --yes');
  assert.ok(!output.includes(her.accessKeyId));
  assert.match(output, /xks revoke .*aws XKSA\w+ --region eu-west-1$/m);
  assert.match(output, /role\/worker: .*:root/);

  const deactivation = new RegExp(
    `update-access-key .*--user-name (\\S+) --access-key-id ${seen.accessKeyId} `,
  );
  const [, UserName] = deactivation.exec(output) ?? assert.fail(output);
  const input = { UserName, AccessKeyId: seen.accessKeyId, Status: 'Inactive' };
  await call(administrator, 'iam:UpdateAccessKey', input);
  session = await assume(session);
  assert.ok(await works(session));

  const [, step = ''] = /Ask the operator to run: lockholm (admin .*)/.exec(output) ?? assert.fail(output);
  await run(undefined, step);
  assert.equal(await works(session), false);
  assert.ok(await works(await signIn('ana')));
});

test(
  'a search of a stopped server’s log also covers earlier addresses',
  needsOneServer('reads the log in the data folder'),
  async () => {
    await server.stop();
    const lines = await run(undefined, 'audit tail --event PutObject --who kim.lee@example.com');
    assert.equal(lines.trim().split('\n').length, 2, lines);
  },
);
