/** A person is a verified fact, and a leaver is out: docs/internals/design.md#single-sign-on. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type * as model from '../../../src/base/aws/shapes/lockholm.ts';
import { callOperator } from '../../../src/cli/client/operator-client.ts';
import { s3Caller } from '../../s3/s3-raw.ts';
import { anyCaller, credentialsIn, element, policyOf, succeeded } from '../../support/any-service.ts';
import { apiOf, consoleUrlOf } from '../../support/console.ts';
import { needsOneServer } from '../../support/one-server.ts';
import { startServer } from '../../support/server.ts';
import { xksCaller } from '../../support/xks.ts';
import { ARN, callsOf } from '../calls.ts';
import {
  CHAINED,
  type Credentials,
  call,
  chain,
  command,
  createKey,
  createRole,
  endOf,
  exchange,
  iam,
  idOf,
  inGroup,
  issuer,
  NAME,
  PROVIDER,
  people,
  remove,
  SIGN_IN,
  seconds,
  send,
  server,
  signIn,
  tokenOf,
  trustOf,
  works,
  xksAddress,
} from './people-server.ts';

test('everything that derives from a sign-in is logged as that person, whatever name it chooses', async () => {
  const first = await signIn('ana');
  assert.match(await call(first, 'sts:GetCallerIdentity'), /assumed-role\/admins\/ana@example\.com</);
  const key = await createKey(await chain(first), 'of-ana');
  const ofKey = await chain(key);
  const all = [first, await chain(first), key, ofKey, await createKey(ofKey, 'of-her-key')];
  for (const each of all) await call(each, 'kms:CreateKey');
  await call(await signIn('ben'), 'kms:CreateKey');
  const Filter = { Name: 'CreateKey', Person: 'ana@example.com' };
  const events: model.LogEvent[] = JSON.parse(
    await call(undefined, 'lockholm:ListEvents', { Filter }),
  ).Events;
  assert.deepEqual(
    events.map(({ AccessKeyId }) => AccessKeyId).reverse(),
    all.map(({ accessKeyId }) => accessKeyId),
  );
  const person = { issuer, name: 'ana@example.com', subject: 'ana' };
  for (const { Record } of events) assert.deepEqual(JSON.parse(Record).userIdentity.person, person);
});

test('a link, the XKS proxy and the calls of S3 to KMS keep the person, and end with a removal', async () => {
  const first = await signIn('ida');
  const { Url } = JSON.parse(await call(first, 'lockholm:CreateSignInLink'));
  const [accessKeyId = '', secretAccessKey = ''] = Url.split('#sign-in=')[1].split('.');
  const site = { endpoint: await consoleUrlOf(server) };
  const link = apiOf(site, { accessKeyId, secretAccessKey, sessionToken: 'console' });
  const made = await link.json<model.RedeemSignInLinkResponse>('lockholm', 'Lockholm.RedeemSignInLink');
  const inConsole = apiOf(site, {
    accessKeyId: made.AccessKeyId,
    secretAccessKey: made.SecretAccessKey,
    sessionToken: made.SessionToken,
  });
  await inConsole.query('iam', 'ListUsers');

  await call(undefined, 'xks:CreateProxy', { Name: 'ida' });
  const credential = JSON.parse(await call(first, 'xks:CreateProxyCredential', { Name: 'ida' }));
  const file = { XksProxyUriPath: credential.UriPath, XksProxyAuthenticationCredential: credential };
  const useProxy = async () =>
    (await xksCaller(`http://${xksAddress}`, file)('/keys/absent/metadata')).status;
  assert.equal(await useProxy(), 404);

  const s3 = s3Caller(server);
  succeeded(await s3('PUT', '/of-ida'));
  const headers = { 'x-amz-server-side-encryption': 'aws:kms' };
  succeeded(await s3('PUT', '/of-ida/a', { credentials: first, body: 'a', headers }));

  const Filter = { Person: 'ida@example.com' };
  const events: model.LogEvent[] = JSON.parse(
    await call(undefined, 'lockholm:ListEvents', { Filter }),
  ).Events;
  const names = events.map(({ Name }) => Name);
  for (const name of ['ListUsers', 'GetKeyMetadata', 'GenerateDataKey'])
    assert.ok(names.includes(name), `${name} is not among ${names}`);
  await remove('ida');
  await assert.rejects(inConsole.query('iam', 'ListUsers'), /InvalidClientTokenId/);
  assert.equal(await useProxy(), 401);
});

test('the commands search by person, and warn if a name has passed to another subject', async () => {
  const s3 = s3Caller(server);
  succeeded(await s3('PUT', '/shared'));
  const email = 'kim@example.com';
  const inCapitals = { email: 'Kim@Example.com' };
  for (const credentials of [await signIn('kim1', { email }), await signIn('kim2', inCapitals)])
    succeeded(await s3('PUT', '/shared/a', { credentials, body: 'a' }));
  succeeded(await s3('PUT', '/shared/a', { credentials: await chain(await signIn('ben')), body: 'a' }));
  const who = await command('audit', 'who', 's3://shared', '--who', email, '--json');
  const users: { PersonSubject: string }[] = JSON.parse(who.stdout).Users;
  assert.deepEqual(users.map(({ PersonSubject }) => PersonSubject).sort(), ['kim1', 'kim2']);
  assert.match(who.stderr, /kim1/);
  for (const target of [[], ['--endpoint-url', server.endpoint]]) {
    const { stdout, stderr } = await command('audit', 'tail', '--event=PutObject', '--who', email, ...target);
    assert.equal(stdout.trim().split('\n').length, 2, stderr);
    assert.match(stderr, /kim2/);
  }
  const ambiguous = await command('account', 'remove-person', email, '--yes');
  assert.equal(ambiguous.code, 2);
  assert.match(ambiguous.stderr, /--subject/);
});

test('no session outlasts the hour of its token, but that of a lasting key does', async () => {
  const iat = seconds() - 3400;
  const text = await exchange(await tokenOf('cleo', { iat }));
  assert.equal(endOf(text), iat + 3600);
  const first = credentialsIn(text);
  assert.equal(endOf(await call(await chain(first), 'sts:AssumeRole', CHAINED)), iat + 3600);
  assert.equal(JSON.parse(await call(first, 'lockholm:CreateSignInLink')).Expiration, iat + 3600);
  assert.ok(endOf(await call(await createKey(first, 'of-cleo'), 'sts:GetSessionToken')) > iat + 7200);
});

test('a token that names no verified person gets no session, and the refusal says why', async () => {
  for (const [claims, why] of [
    [{ email_verified: false }, /not verified/],
    [{ email: undefined, preferred_username: 'ana@example.com' }, /claim email/],
    [{ email: ['ana@example.com'] }, /claim email/],
    [{ email: 'ana@example.com\u202e' }, /claim email/],
    [{ aud: 'account', azp: 'lockholm' }, /not an ID token/],
    [{ aud: ['other', 'lockholm'] }, /not an ID token/],
    [{ azp: 'other' }, /not an ID token/],
    [{ typ: 'Bearer' }, /not an ID token/],
    [{ aud: 'other' }, /does not allow the issuer/],
    [{ iat: seconds() - 3601 }, /lockholm login/],
    [{ iat: seconds() + 900, exp: seconds() + 1200 }, /clock/],
    [{ groups: [] }, /not authorized/i],
  ] as const)
    assert.match(element(await exchange(await tokenOf('dan', claims)), 'Message'), why);
  assert.equal(await idOf('dan'), undefined);
});

test('names that a session cannot have stay distinct', async () => {
  const arnOf = async (email: string) => element(await exchange(await tokenOf('eve', { email })), 'Arn');
  const arns = [await arnOf("o'neil@example.com"), await arnOf('o!neil@example.com')];
  assert.notEqual(arns[0], arns[1]);
  for (const arn of arns) assert.match(arn, /admins\/o-neil@example\.com-\w+$/);
});

test('no role admits everybody at the issuer', async () => {
  const groups = `${NAME}:groups`;
  for (const statement of [
    trustOf({ StringEquals: { [`${NAME}:aud`]: 'lockholm' } }),
    trustOf({ 'ForAllValues:StringEquals': { [groups]: 'admins' } }),
    trustOf({ StringEqualsIfExists: { [groups]: 'admins' } }),
    trustOf({ StringNotEquals: { [groups]: 'guests' } }),
    trustOf({ StringLike: { [`${NAME}:email`]: '*' } }),
    trustOf({ StringEquals: { [`${NAME}:nonce`]: 'chosen' } }),
    { Effect: 'Allow', Principal: '*', Action: 'sts:Assume*' },
  ]) {
    const PolicyDocument = policyOf(statement);
    const [code, RoleName] = ['MalformedPolicyDocument', 'admins'];
    await iam.refuses(code, 'UpdateAssumeRolePolicy', { RoleName, PolicyDocument }, /everybody/);
    await iam.refuses(code, 'CreateRole', { RoleName: 'new', AssumeRolePolicyDocument: PolicyDocument });
  }
  await createRole('partners', [{ Effect: 'Allow', Principal: { AWS: '*' }, Action: 'sts:AssumeRole' }]);
  assert.match(await exchange(await tokenOf('dan'), `${ARN}:role/open`), /AccessDenied.*everybody/s);
  assert.equal(await idOf('dan'), undefined);
});

// Microsoft's "ID token claims reference" recommends `oid`, because `sub` differs between applications.
test("a role can name a user by Entra ID's object ID", async () => {
  const oid = '00aa00aa-bb11-cc22-dd33-44ee44ee44ee';
  await createRole('by-object-id', [trustOf({ StringEquals: { [`${NAME}:oid`]: oid } })]);
  const assume = async (claims: { oid: string }) =>
    exchange(await tokenOf('olga', { ...claims, groups: [] }), `${ARN}:role/by-object-id`);
  assert.match(await assume({ oid }), /<SessionToken>/);
  assert.match(await assume({ oid: oid.replace('00', '11') }), /AccessDenied/);
});

test('a token lists the roles that admit it, on both ports, and is never logged', async () => {
  const deny = { ...trustOf(inGroup('interns')), Effect: 'Deny' };
  await createRole('readers', [trustOf(inGroup('staff')), deny]);
  const tokens: string[] = [];
  const list = async (claims: object, base = server.endpoint, query = '') => {
    tokens.push(await tokenOf('fay', claims));
    const headers = { Authorization: `Bearer ${tokens.at(-1)}` };
    const response = await fetch(`${base}/.well-known/lockholm/roles${query}`, { method: 'POST', headers });
    const body = JSON.parse(await response.text());
    return response.ok ? body.roles.map(({ name }: { name: string }) => name) : body.code;
  };
  assert.deepEqual(await list({ groups: ['staff', 'admins'] }), ['admins', 'readers']);
  assert.deepEqual(await list({ groups: ['staff', 'interns'] }), []);
  const limited = { groups: ['staff', 'admins'], 'https://aws.amazon.com/roles': `${ARN}:role/readers` };
  assert.deepEqual(await list(limited), ['readers']);
  assert.deepEqual(await list({ 'https://aws.amazon.com/source_identity': 'fay' }), []);
  assert.deepEqual(await list({}, new URL(await consoleUrlOf(server)).origin), ['admins']);
  assert.equal(await list({}, server.endpoint, '?account=999999999999'), 'InvalidIdentityToken');
  assert.equal(await list({ email_verified: false }), 'IDPRejectedClaim');
  const { stdout } = await command('audit', 'tail', '--json');
  assert.match(stdout, /ListSignInRoles/);
  for (const token of tokens) assert.ok(!(stdout + server.logged()).includes(token.slice(-40)));
});

test('one command ends all that a leaver has, except the keys that are kept', async () => {
  const token = await tokenOf('gus');
  const first = credentialsIn(await exchange(token));
  const [key, kept] = [await createKey(first, 'of-gus'), await createKey(first, 'app')];
  const ofKey = credentialsIn(await call(key, 'sts:GetSessionToken'));
  const ended = [first, await chain(first), key, ofKey, await chain(ofKey)];
  const colleague = await signIn('ben');
  await call(first, 'xks:CreateProxy', { Name: 'aws' });
  for (const as of [first, key]) await call(as, 'xks:CreateProxyCredential', { Name: 'aws' });
  const refusalOf = async (input: object, credentials: Credentials) =>
    (await send('lockholm:RemovePerson', { Id: await idOf('gus'), ...input }, { credentials })).status;
  assert.equal(await refusalOf({}, first), 400);
  assert.equal(await refusalOf({ Keep: ['AKIAAAAAAAAAAAAAAAAA'] }, colleague), 400);
  assert.equal((await remove('gus', { DryRun: true })).Keys.length, 4);
  for (const each of ended) assert.ok(await works(each));

  const named = (...names: string[]) => trustOf({ StringEquals: { [`${NAME}:email`]: names } });
  const foreign = {
    ...trustOf(inGroup('staff')),
    Principal: { Federated: `${ARN}:oidc-provider/evil.example` },
  };
  const her = 'gus@example.com';
  await createRole('named', [trustOf(inGroup('staff')), named(her), named(her, 'ben@example.com'), foreign]);
  const args = ['gus@example.com', '--keep', kept.accessKeyId, '--yes', '--json'];
  const { stdout, stderr, code } = await command('account', 'remove-person', ...args);
  assert.equal(code, 0, stderr);
  const { Keys, Permissions }: model.RemovePersonResponse = JSON.parse(stdout);
  assert.equal(Keys.filter(({ Outcome }) => Outcome === 'deactivated').length, 3);
  const steps = Permissions.flatMap(({ Steps }) => Steps).join('\n');
  assert.match(steps, /role\/partners 0$/m);
  assert.match(steps, /role\/named 1 3$/m);
  assert.match(steps, /get-role --role-name named$/m);
  assert.match(steps, /--client-id=other/);
  assert.doesNotMatch(steps, /admins|--client-id=lockholm/);
  for (const each of ended) assert.equal(await works(each), false);
  assert.match(await exchange(token), /was removed/);
  assert.doesNotMatch(await call(undefined, 'xks:DescribeProxy', { Name: 'aws' }), /XKSA/);
  for (const each of [colleague, kept, await chain(kept)]) assert.ok(await works(each));

  // The leaver may know the secret of a kept key.
  const withKept = callsOf(send, 'iam', { credentials: kept });
  await withKept.refuses('AccessDenied', 'CreateAccessKey', { UserName: 'app' }, /was removed/);
  const activation = { UserName: 'of-gus', AccessKeyId: key.accessKeyId, Status: 'Active' };
  await withKept.refuses('AccessDenied', 'UpdateAccessKey', activation, /was removed/);
  assert.equal(await refusalOf({ Undo: true }, kept), 400);
  // A role that renews itself would let the leaver stay after that key is replaced.
  const ofKept = await call(kept, 'sts:AssumeRole', { ...CHAINED, DurationSeconds: 43_200 });
  assert.ok(endOf(ofKept) <= seconds() + 3600);
  const renewed = await call(credentialsIn(ofKept), 'sts:AssumeRole', CHAINED);
  assert.equal(endOf(renewed), endOf(ofKept));

  await remove('gus', { Undo: true });
  assert.ok(await works(await signIn('gus')));
  for (const each of ended) assert.equal(await works(each), false);
});

test(
  'the log names a leaver who tries again, but only if it is proven, and not without limit',
  needsOneServer('counts on the limit of one process'),
  async () => {
    const token = await tokenOf('lea');
    const session = credentialsIn(await exchange(token));
    const key = await createKey(session, 'of-lea');
    await remove('lea');
    const refused = async () => {
      const text = await call(undefined, 'lockholm:ListEvents', { Filter: { Person: 'lea@example.com' } });
      const events: model.LogEvent[] = JSON.parse(text).Events;
      return events.flatMap(({ Name, Record }) => (JSON.parse(Record).errorCode ? Name : []));
    };
    for (const each of [session, key]) await works({ ...each, secretAccessKey: 'forged' });
    assert.deepEqual(await refused(), []);
    for (const each of [session, key]) await works(each);
    await exchange(token);
    assert.deepEqual(await refused(), [
      'AssumeRoleWithWebIdentity',
      'GetCallerIdentity',
      'GetCallerIdentity',
    ]);
    for (let count = 0; count < 40; count++) assert.equal(await works(session), false);
    assert.ok((await refused()).length < 30);
  },
);

test('another account ends only what a person has there', async () => {
  const AccountId = '111122223333';
  await callOperator(server.data, 'CreateAccount', { AccountId, Name: 'other' });
  const { AccessKey } = await callOperator(server.data, 'CreateAccessKey', { AccountId });
  const { AccessKeyId: accessKeyId, SecretAccessKey: secretAccessKey } = AccessKey ?? assert.fail();
  const root = { accessKeyId, secretAccessKey, sessionToken: '' };
  const other = `arn:aws:iam::${AccountId}`;
  await call(root, 'iam:CreateOpenIDConnectProvider', PROVIDER);
  await createRole('admins', [trustOf(inGroup('admins'), other)], root);
  const [home, away] = [await signIn('hal'), await signIn('hal', {}, `${other}:role/admins`)];
  assert.deepEqual(await people(root), []);
  const Id = await idOf('hal');
  assert.equal((await send('lockholm:RemovePerson', { Id }, { credentials: root })).status, 400);
  const [homeKey, awayKey] = [await createKey(home, 'of-hal'), await createKey(away, 'of-hal')];
  assert.equal((await people(root)).length, 1);
  assert.deepEqual((await remove('hal', { DryRun: true })).OtherAccounts, [AccountId]);
  const awaySession = credentialsIn(await call(awayKey, 'sts:GetSessionToken'));

  assert.deepEqual((await remove('hal', {}, root)).OtherAccounts, []);
  for (const each of [awayKey, awaySession]) assert.equal(await works(each), false);
  for (const each of [home, homeKey, await signIn('hal')]) assert.ok(await works(each));
  // The leaver may have deactivated the key already, and kept its session.
  const setStatus = (as: Credentials, Status: string) =>
    call(as, 'iam:UpdateAccessKey', { UserName: 'of-hal', AccessKeyId: awayKey.accessKeyId, Status });
  await setStatus(root, 'Active');
  const hidden = credentialsIn(await call(awayKey, 'sts:GetSessionToken'));
  await setStatus(awayKey, 'Inactive');
  await remove('hal', {}, root);
  assert.equal(await works(hidden), false);
  await remove('hal');
  assert.equal((await send('lockholm:RemovePerson', { Id, Undo: true }, { credentials: root })).status, 400);
});

test('a removal shows all keys beforehand, also if it takes several calls', async () => {
  const first = await signIn('joe');
  const creations = Array.from({ length: 51 }, async (_, index) => {
    const UserName = `of-joe-${index}`;
    for (const action of ['CreateUser', 'CreateAccessKey', 'CreateAccessKey'])
      await call(first, `iam:${action}`, { UserName });
  });
  await Promise.all(creations);
  const deactivated = async (input = {}) =>
    (await remove('joe', input)).Keys.filter(({ Outcome }) => Outcome === 'deactivated').length;
  assert.equal(await deactivated({ DryRun: true }), 102);
  assert.deepEqual([await deactivated(), await deactivated(), await deactivated()], [100, 2, 0]);
});

test('the status reports that the provider has lost its client', async () => {
  const OpenIDConnectProviderArn = `${ARN}:oidc-provider/${NAME}`;
  await iam.call('RemoveClientIDFromOpenIDConnectProvider', {
    OpenIDConnectProviderArn,
    ClientID: 'lockholm',
  });
  assert.equal((await callOperator(server.data, 'GetStatus', {})).SignIn, 'no-client');
});

test(
  'a server for tests ends the sessions of a removed person too',
  needsOneServer('uses --dev'),
  async (t) => {
    const dev = await startServer({ args: ['--dev', ...SIGN_IN] });
    t.after(() => dev.stop());
    const toDev = anyCaller(dev);
    const AssumeRolePolicyDocument = policyOf(trustOf(inGroup('admins')));
    succeeded(await toDev('iam:CreateOpenIDConnectProvider', PROVIDER));
    succeeded(await toDev('iam:CreateRole', { RoleName: 'admins', AssumeRolePolicyDocument }));
    const credentials = credentialsIn(await exchange(await tokenOf('ana'), undefined, dev));
    const whoAmI = () => toDev('sts:GetCallerIdentity', {}, { credentials });
    assert.match(succeeded(await whoAmI()), /ana@example\.com/);
    const [{ Id }] = JSON.parse(succeeded(await toDev('lockholm:ListPeople'))).People;
    succeeded(await toDev('lockholm:RemovePerson', { Id }));
    assert.equal((await whoAmI()).status, 403);
  },
);
