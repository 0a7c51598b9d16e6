/** What `lockholm login` refuses before it opens a browser. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { after, type TestContext, test } from 'node:test';
import { rootCertificates } from 'node:tls';
import { discover, listRoles } from '../../../src/cli/commands/login/discover.ts';
import { registerLogin } from '../../../src/cli/commands/login/index.ts';
import { LOGIN_VERSION, saveLogin, withLock } from '../../../src/cli/commands/login/state.ts';
import { inThisProcess } from '../../support/command-line.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { certificateFor } from '../../support/xks-proxy.ts';

// Own process: it changes the environment.

let document: object = {};
let date: Date | undefined;
const server = createServer((_, response) => {
  if (date) response.setHeader('date', date.toUTCString());
  response.setHeader('content-type', 'application/json').end(JSON.stringify(document));
});
await once(server.listen(0, '127.0.0.1'), 'listening');
const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
const folder = await temporaryFolder();
after(async () => {
  server.close().closeAllConnections();
  await folder.remove();
});

const env = { XDG_STATE_HOME: join(folder.path, 'state'), AWS_CONFIG_FILE: join(folder.path, 'config') };
process.env.XDG_STATE_HOME = env.XDG_STATE_HOME;
const account = '111122223333';
const region = 'us-east-1';
/** The issuer is this server too, and so describes no provider. */
const honest = { version: 1, issuer: origin, clientId: 'lockholm', nameClaim: 'email', account, region };

async function login(changes: object, ...args: readonly string[]) {
  document = { ...honest, ...changes };
  return inThisProcess(registerLogin, ['login', ...args], { env });
}

test('no value of the discovery document can add a line to a profile or to the terminal', async () => {
  for (const member of [
    'issuer',
    'clientId',
    'clientSecret',
    'account',
    'region',
    'logKey',
    'issuerCa',
  ] as const) {
    const valid = { ...honest, clientSecret: 'a', logKey: 'a', issuerCa: 'a' }[member];
    const { code, stderr } = await login({ [member]: `${valid}\ncredential_process=sh` }, origin, '--yes');
    assert.equal(code, 1);
    assert.match(stderr, /cannot use/, member);
  }
  assert.deepEqual(globSync('**/{config,*.json}', { cwd: folder.path }), []);
});

test("a role's name cannot add to the command line of a profile, and a role cannot be another account's", async () => {
  const ask = (role: object, name = 'ana') => {
    const roles = [{ arn: `arn:aws:iam::${account}:role/a`, name: 'a', ...role }];
    document = { account, person: { issuer: origin, subject: '1', name }, roles };
    return listRoles({ origin, region }, account, 'token');
  };
  assert.equal((await ask({}, 'Zoë Ng')).roles.length, 1);
  for (const role of [{ name: 'a;sh' }, { name: 'a\n' }, { arn: 'arn:aws:iam::999999999999:role/a' }])
    await assert.rejects(ask(role), /cannot use/);
  await assert.rejects(ask({}, 'ana\nNext'), /cannot use/);
});

test('credentials that a shell would evaluate are rejected, from the server and from an earlier login', async (t) => {
  const valid = {
    AccessKeyId: 'ASIA1',
    SecretAccessKey: 'a/b+c=',
    SessionToken: 'a-b_c.d',
    Expiration: '2999-01-01',
  };
  let members: object = valid;
  const sts = createServer((_, response) => {
    const session = Object.entries(members).map(([name, value]) => `<${name}>${value}</${name}>`);
    const action = 'AssumeRoleWithWebIdentity';
    response.end(
      `<${action}Response><${action}Result><Credentials>${session.join('')}</Credentials></${action}Result></${action}Response>`,
    );
  });
  await once(sts.listen(0, '127.0.0.1'), 'listening');
  t.after(() => sts.close().closeAllConnections());
  const server = { origin: `http://127.0.0.1:${(sts.address() as AddressInfo).port}`, region };
  const role = `${account}/a`;
  const tokens = {
    idToken: 't',
    subject: '1',
    issued: Date.now(),
    expires: Date.now() + 3_600_000,
    scope: '',
  };
  const run = async () => {
    const provider = { issuer: origin, clientId: 'for-credentials' };
    const saved = {
      server,
      provider,
      choices: {},
      signedIn: -1,
      roles: { [role]: 'arn' },
      tokens,
      sessions: {},
    };
    await withLock(server.origin, () => saveLogin({ version: LOGIN_VERSION, ...saved }));
    return login({}, server.origin, '--credentials', role);
  };
  assert.equal(JSON.parse((await run()).stdout).SecretAccessKey, valid.SecretAccessKey);
  for (const member of ['AccessKeyId', 'SecretAccessKey', 'SessionToken'])
    for (const value of [
      '$(evil)',
      '`evil`',
      'a;evil',
      'a evil',
      'a\nevil',
      'a|evil',
      'a&amp;evil',
      '%EVIL%',
      '',
    ]) {
      members = { ...valid, [member]: value };
      const { code, stdout } = await run();
      assert.deepEqual([code, stdout], [1, ''], `${member} ${value}`);
    }
});

test('a token never crosses the network without TLS', async () => {
  assert.equal((await login({}, 'http://keys.example.com')).code, 2);
  assert.match(
    (await login({ issuer: 'http://id.example.com' }, origin, '--yes')).stderr,
    /not an HTTPS URL/,
  );
});

test('a provider that calls itself otherwise is refused', async () => {
  // At such an address, the library does not compare the issuer.
  const issuer = `${origin}/.well-known/openid-configuration`;
  let requests = 0;
  const switchIssuer = () => {
    if (++requests === 2) document = honest;
  };
  server.prependListener('request', switchIssuer);
  const { stderr } = await login({ issuer }, origin, '--yes', '--device');
  server.off('request', switchIssuer);
  assert.match(stderr, /calls itself otherwise/);
});

test("another key for the server's log needs a new confirmation", async () => {
  const provider = { issuer: origin, clientId: 'lockholm' };
  const pinned = { server: { origin, region, logKey: 'pinned' }, provider, choices: {}, signedIn: 0 };
  await withLock(origin, () => saveLogin({ version: LOGIN_VERSION, ...pinned, roles: {}, sessions: {} }));
  const outputOf = async (logKey: string) => Object.values(await login({ logKey }, origin)).join('\n');
  const changed = await outputOf('another');
  assert.match(
    changed,
    /has changed since your last login. Nothing else.*pinned.*another.*restored from a backup/s,
  );
  assert.doesNotMatch(changed, /Provider|Client/);
  assert.doesNotMatch(await outputOf('pinned'), /has changed since your last login/);
});

test('a clock that is off is reported with both times', async () => {
  date = new Date('2020-01-01T00:00:00Z');
  const { stderr } = await login({}, origin, '--yes');
  date = undefined;
  assert.match(stderr, /clock shows 20\S+, .* 2020-01-01T00:00:00/);
});

test('a join file is told from a server by its spelling, and each has its own options', async () => {
  writeFileSync(join(folder.path, 'keys.example.com'), '');
  const run = (...args: readonly string[]) =>
    inThisProcess(registerLogin, ['login', ...args], { env, cwd: folder.path });
  assert.match((await run('keys.example.com')).stderr, /is a file here/);
  assert.match((await run('./keys.example.com')).stderr, /not a valid join file/);
  assert.match((await run('keys.example.com', '--trust-sender')).stderr, /not a valid join file/);
  assert.match((await run('missing.join')).stderr, /missing\.join/);
  for (const args of [[origin, '--code=1'], ['a.join', '--device'], ['a.join', '--new-key'], ['--code=1']])
    assert.equal((await run(...args)).code, 2, args.join(' '));
});

test('another issuer, client or CA than at the last login needs a new confirmation', async () => {
  const provider = { issuer: origin, clientId: 'lockholm' };
  const empty = { choices: { device: true }, signedIn: 1, roles: {}, sessions: {} };
  await withLock(origin, () =>
    saveLogin({ version: LOGIN_VERSION, server: { origin, region }, provider, ...empty }),
  );
  assert.match((await login({})).stderr, /offers no sign-in with a code/);
  for (const change of [
    { issuer: `${origin}/other` },
    { clientId: 'other' },
    { issuerCa: rootCertificates[0] },
  ]) {
    const { code, stderr } = await login(change, '--yes');
    assert.equal(code, 2);
    assert.match(stderr, /has changed since your last login/);
  }
});

test('--yes does not give up a pinned CA, and does not give one client to two servers', async (t) => {
  let clientId = 'lockholm';
  const secure = await startSecureServer(t, 200, () => ({ ...honest, clientId }));
  const options = { env: { ...env, AWS_CA_BUNDLE: secure.caFile } };
  const run = () => inThisProcess(registerLogin, ['login', secure.origin, '--yes', '--device'], options);
  document = honest;
  const shared = await run();
  assert.deepEqual([shared.code, shared.stderr.includes(`You use this client for ${origin}`)], [2, true]);

  clientId = 'its-own';
  assert.match((await run()).stderr, /offers no sign-in with a code/);
  const server = { origin: secure.origin, region, ca: rootCertificates[0] };
  const empty = { choices: {}, signedIn: 0, roles: {}, sessions: {} };
  const provider = { issuer: origin, clientId };
  await withLock(secure.origin, () => saveLogin({ version: LOGIN_VERSION, server, provider, ...empty }));
  const unpinned = await run();
  assert.equal(unpinned.code, 2);
  assert.match(unpinned.stderr, /any CA that this machine trusts.*has changed/s);
});

test('the text of a refusal is shown only if TLS was verified', async (t) => {
  const message = 'Use the fingerprint 0000.';
  const secure = await startSecureServer(t, 404, () => ({ code: 'SignInNotSetUp', message }));
  const unverified = await discover(secure.origin, '1'.repeat(64), undefined).catch(String);
  assert.match(String(unverified), /status 404/);
  await assert.rejects(discover(secure.origin, undefined, secure.ca), { message });
});

async function startSecureServer(t: TestContext, status: number, answer: () => object) {
  const tls = certificateFor('127.0.0.1');
  const secure = createTlsServer(tls, (_, response) =>
    response.writeHead(status).end(JSON.stringify(answer())),
  );
  await once(secure.listen(0, '127.0.0.1'), 'listening');
  t.after(() => secure.close().closeAllConnections());
  const caFile = join(folder.path, 'ca.pem');
  writeFileSync(caFile, tls.cert);
  return { origin: `https://127.0.0.1:${(secure.address() as AddressInfo).port}`, ca: tls.cert, caFile };
}

test('the login of another version is refused, and left unchanged', async (t) => {
  const other = 'http://127.0.0.1:9';
  const provider = { issuer: other, clientId: 'lockholm' };
  const saved = {
    server: { origin: other, region },
    provider,
    choices: {},
    signedIn: 0,
    roles: {},
    sessions: {},
  };
  await withLock(other, () => saveLogin({ version: LOGIN_VERSION, ...saved }));
  const files = globSync(join(env.XDG_STATE_HOME, 'lockholm/logins/*.json'));
  const path = files.find((each) => readFileSync(each, 'utf8').includes(`"${other}"`)) ?? '';
  t.after(() => rmSync(path));
  for (const [version, message] of [
    [LOGIN_VERSION - 1, /format version 1/],
    [LOGIN_VERSION + 1, /format version 3/],
  ] as const) {
    const text = JSON.stringify({ version, ...saved });
    writeFileSync(path, text);
    const { code, stderr } = await login({}, other, '--yes');
    assert.match(stderr, message);
    assert.deepEqual([code, readFileSync(path, 'utf8')], [1, text]);
  }
});
