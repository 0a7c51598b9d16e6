/**
 * A server and its users behind an authenticating proxy, with a private CA:
 * docs/deployment/tls-and-proxies.md#outgoing-proxies.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { globSync, mkdtempDisposableSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, type TestContext, test } from 'node:test';
import { createServer, rootCertificates } from 'node:tls';
import { createFetch } from '../../src/base/net/fetch.ts';
import { NO_PROXIES } from '../../src/base/net/proxy.ts';
import { redirectFor } from '../../src/cli/client/login-redirect.ts';
import type { Login } from '../../src/cli/commands/login/state.ts';
import type { Finding } from '../../src/cli/doctor/check.ts';
import { startLockholmStore } from '../support/buckets.ts';
import {
  canCreateNetwork,
  createCorporateNetwork,
  forward,
  INSIDE_HOST,
  PROXY_PASSWORD,
} from '../support/corporate-network.ts';
import { lockholmMain } from '../support/environment.ts';
import { startOidcProvider } from '../support/oidc-provider.ts';
import { requirePrograms, skipFile } from '../support/programs.ts';

// Subjects: src/base/net/ src/cli/commands/init src/cli/commands/login src/cli/commands/doctor
// Subjects: src/platform/bucket/
await requirePrograms('curl', 'ip', 'nsenter', 'script', 'tinyproxy', 'unshare');
await skipFile(!canCreateNetwork() && 'it needs user, mount and network namespaces');

const closing = new AsyncDisposableStack();
after(() => closing.disposeAsync());
const network = await createCorporateNetwork(
  closing,
  closing.use(mkdtempDisposableSync(join(tmpdir(), 'lockholm-network-'))).path,
);
const { home, certificate } = network;
const url = `https://${INSIDE_HOST}:4566`;

const provider = await startOidcProvider(certificate, redirectFor(url), {
  name: 'id.outside.test',
  host: '127.0.0.1',
  port: 0,
});
closing.defer(provider.stop);
provider.people.set('ana', { email: 'ana@example.com', email_verified: true, groups: ['admins'] });

const store = closing.adopt(await startLockholmStore(), (started) => started.stop());
const storeTls = createServer(certificate, (socket) => forward(socket, Number(new URL(store.endpoint).port)));
closing.defer(() => void storeTls.close());
await once(storeTls.listen(0, '127.0.0.1'), 'listening');
const bucketAt = (prefix: string) =>
  `s3://upstream/${prefix} --backup-endpoint https://s3.outside.test:${(storeTls.address() as AddressInfo).port} ` +
  `--backup-credentials ${store.newPrefix().credentials}`;

writeFileSync(join(home, 'tls.crt'), certificate.cert);
writeFileSync(join(home, 'tls.key'), certificate.key);
const SERVER = `--public-url ${url} --tls-cert tls.crt --tls-key tls.key --allow-single-disk yes --jurisdiction DE --provider nobody`;
const SIGN_IN = `--sign-in ${provider.issuer} --sign-in-client lockholm --sign-in-operator us --administrators admins`;
const LOGIN = `login ${url} --device --yes`;
const WRONG_PROXY = { HTTPS_PROXY: `http://eve:${PROXY_PASSWORD}@127.0.0.1:3128` };

const words = (line: string) => [process.execPath, lockholmMain, ...line.split(' ')];

async function lockholm(code: number, line: string, env?: NodeJS.ProcessEnv): Promise<string> {
  const output = await network.run(code, words(line), env);
  assert.ok(!output.includes(PROXY_PASSWORD), output);
  return output;
}

/** The server gets wrong proxy variables, because only its configuration may count. */
async function serve(t: TestContext, folder: string) {
  const server = network.start(words(`serve --config ${folder}/lockholm.yaml`), WRONG_PROXY);
  t.after(server.stop);
  await lockholm(0, `admin wait --timeout 240 --config ${folder}/lockholm.yaml`);
  return server;
}

/** Returns the findings of `doctor` for one check. It fails anyway, because everything is on one disk. */
async function doctor(folder: string) {
  const output = await lockholm(1, `doctor --json --config ${folder}/lockholm.yaml`, WRONG_PROXY);
  const findings: readonly (Finding & { Check: string })[] = JSON.parse(output).Findings;
  return (check: string) =>
    findings.flatMap(({ Check, Level, Detail = '' }) => (Check === check ? `${Level} ${Detail}`.trim() : []));
}

/** Submits the provider's forms, as a browser does, until a page has none. */
async function approveDevice(page: string, code: string): Promise<void> {
  const proxies = { ...NO_PROXIES, httpsProxy: network.proxyUrl };
  const send = createFetch({ hosts: 'configured', proxies, trust: 'public', ca: network.ca });
  const cookies = new Map<string, string>();
  let next: { address: string; body?: URLSearchParams } = { address: page };
  for (let step = 0; step < 20; step++) {
    const { address, body = null } = next;
    const headers = { cookie: [...cookies.values()].join('; ') };
    const response = await send(address, { method: body ? 'POST' : 'GET', headers, body });
    for (const [pair = ''] of response.headers.getSetCookie().map((each) => each.split(';')))
      cookies.set(pair.split('=')[0] ?? '', pair);
    const html = await response.text();
    const location = response.headers.get('location');
    const target = location ?? /<form [^>]*action="([^"]+)"/.exec(html)?.[1];
    if (target === undefined) return;
    const form = new URLSearchParams({ user_code: code, login: 'ana', password: 'any' });
    for (const [, name = '', value = ''] of html.matchAll(/type="hidden" name="(\w+)" value="([^"]*)"/g))
      form.set(name, value);
    next = { address: new URL(target, address).href, ...(location === null && { body: form }) };
  }
  assert.fail('the provider keeps showing forms');
}

/** Signs in, and returns a function that sends S3 requests with curl and the new session. */
async function signIn() {
  const login = network.start(words(LOGIN));
  const [, page = '', code = ''] = await login.until(/Open (\S+) and enter the code (\S+)\n/);
  await approveDevice(page, code);
  assert.equal(await login.ended, 0, login.output());

  const [state = ''] = globSync(join(home, '.local/state/lockholm/logins/*.json'));
  const { sessions }: Login = JSON.parse(readFileSync(state, 'utf8'));
  const { accessKeyId, secretAccessKey, sessionToken } =
    Object.values(sessions)[0]?.credentials ?? assert.fail();
  return (...request: readonly string[]) =>
    network.run(0, [
      ...['curl', '--silent', '--show-error', '--fail-with-body', '--aws-sigv4', 'aws:amz:us-east-1:s3'],
      ...['--user', `${accessKeyId}:${secretAccessKey}`, '--header', `x-amz-security-token: ${sessionToken}`],
      ...['--header', 'x-amz-content-sha256: UNSIGNED-PAYLOAD', ...request],
    ]);
}

/** Returns the processes that `pid` has started, directly or not. */
const descendantsOf = (pid: number | string | undefined): readonly string[] =>
  globSync(`/proc/${pid}/task/*/children`)
    .flatMap((file) => readFileSync(file, 'utf8').split(' ').filter(Boolean))
    .flatMap((child) => [child, ...descendantsOf(child)]);

test('init with SSO and a backup bucket, login, an upload and a restore', async (t) => {
  const ci = provider.issuer.replace('id.', 'ci.');
  const init = `init --folder server --recovery-folder safe ${SERVER} ${SIGN_IN} --backup ${bucketAt('server')} --web-identity-issuers ${ci}`;
  assert.match(
    await lockholm(1, `backup init ${bucketAt('direct')}`, { HTTPS_PROXY: '' }),
    /EAI_AGAIN|ENOTFOUND/,
  );
  await lockholm(0, `backup init ${bucketAt('command')}`);
  assert.match(await lockholm(1, init, WRONG_PROXY), /needs a valid user name and password/);

  const [offered = ''] = /--sign-in-ca \S+/.exec(await lockholm(2, init)) ?? assert.fail('no CA is offered');
  assert.match(await lockholm(0, `${init} ${offered} --dry-run`), /https-proxy: http:\/\/USER:PASSWORD@/);
  assert.match(await lockholm(0, `${init} ${offered}`), /lockholm login https:\S+\n/);
  const server = await serve(t, 'server');

  const healthy = await doctor('server');
  assert.deepEqual(healthy('sign-in'), ['ok']);
  assert.equal(healthy('connections').length, 1, 'the bucket is reachable');
  assert.match(
    healthy('connections').join(),
    /^problem .*ci\.outside\.test.*system trust store does not apply/,
  );
  provider.isDown = true;
  assert.match((await doctor('server'))('sign-in').join(), /^problem .*status 503/);
  provider.isDown = false;

  writeFileSync(join(home, 'other-ca.pem'), rootCertificates[0] ?? '');
  assert.match(await lockholm(1, LOGIN, { AWS_CA_BUNDLE: 'other-ca.pem' }), /is not trusted/);
  const s3 = await signIn();
  await s3('--request', 'PUT', `${url}/papers`);
  await s3('--request', 'PUT', '--data-binary', 'the contract', `${url}/papers/contract`);

  const processes = descendantsOf(server.child.pid);
  assert.ok(processes.length >= 3);
  for (const file of processes.flatMap((pid) => [`/proc/${pid}/environ`, `/proc/${pid}/cmdline`]))
    assert.ok(!readFileSync(file).includes(PROXY_PASSWORD), file);
  await server.stop();
  assert.ok(!server.output().includes(PROXY_PASSWORD));
  const withPassword = globSync('**', { cwd: home })
    .filter((name) => statSync(join(home, name)).isFile())
    .filter((name) => readFileSync(join(home, name)).includes(PROXY_PASSWORD));
  assert.deepEqual(withPassword.toSorted(), ['safe/lockholm.yaml', 'server/lockholm.yaml']);
  for (const name of withPassword) assert.equal(statSync(join(home, name)).mode & 0o077, 0, name);

  rmSync(join(home, 'server'), { recursive: true });
  await lockholm(0, 'init --restore safe --folder server');
  await serve(t, 'server');
  await lockholm(0, 'backup promote --up-to-date --config server/lockholm.yaml');
  // A restore ends all sessions, and begins a log whose key an earlier user would have to confirm.
  rmSync(join(home, '.local/state/lockholm/logins'), { recursive: true });
  const download = await signIn();
  assert.equal(await download(`${url}/papers/contract`), 'the contract');
});

test('a server without a proxy gets one with SSO, and init asks on a terminal whether to trust the CA', async (t) => {
  await lockholm(0, `init --folder old --recovery-folder old-safe ${SERVER}`, { HTTPS_PROXY: '' });
  const server = await serve(t, 'old');
  const command = words(`init --folder old ${SIGN_IN}`).join(' ');
  const init = network.start(['script', '--quiet', '--return', '--command', command, '/dev/null']);
  await init.until(/Trust this CA/);
  init.child.stdin?.write('yes\n');
  assert.equal(await init.ended, 0, init.output());
  assert.match(init.output(), /after a restart/);
  assert.match((await doctor('old'))('sign-in').join(), /^problem .*could not be read/);
  await server.stop();
  await serve(t, 'old');
  assert.deepEqual((await doctor('old'))('sign-in'), ['ok']);
});
