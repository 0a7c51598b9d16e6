/** Which requests use a proxy, and what happens if the proxy or the server behind it misbehaves. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempDisposableSync, readFileSync } from 'node:fs';
import { createServer, type IncomingMessage } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { type AddressInfo, connect, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Duplex } from 'node:stream';
import { after, test } from 'node:test';
import { getCACertificates, setDefaultCACertificates } from 'node:tls';
import { inspect } from 'node:util';
import { createFetch } from '../../../src/base/net/fetch.ts';
import { createAgent, type Route, readBody, startRequest } from '../../../src/base/net/outgoing.ts';
import { environmentProxies } from '../../../src/base/net/proxy.ts';
import { proxyFor } from '../../../src/base/net/proxy-choice.ts';
import { authorityPath } from '../../../src/operator/tls/authority-files.ts';
import { openTestAuthority } from '../../support/test-authority.ts';

const isProxied = (url: string, env: NodeJS.ProcessEnv) =>
  proxyFor(new URL(url), environmentProxies(env)) !== undefined;

test('NO_PROXY takes domains, ports, addresses and networks, and loopback never uses a proxy', () => {
  const cases: readonly (readonly [entries: string, direct: string, proxied: string])[] = [
    ['example.com', 'a.b.example.com', 'badexample.com'],
    ['.example.com', 'example.com', 'example.com.evil.test'],
    ['other.test, *.Example.com', 'A.example.com.', 'example.org'],
    ['example.com:443', 'example.com', 'example.com:8443'],
    ['10.0.0.0/8', '10.2.3.4:9000', '11.0.0.1'],
    ['10.0.0.1 0.0.2', '10.0.0.1', '10.0.0.2'],
    ['fd00::/8', '[fd12::1]', '[2001:db8::1]'],
    ['[fd00::1]:9000', '[fd00:0::1]:9000', '[fd00::1]'],
    ['10.0.0.0/,10.0.0.0/99,a/b', 'localhost', '10.0.0.0'],
    ['', '127.9.9.9', '127.0.0.1.example.com'],
    ['', '[::1]', '[::2]'],
    ['', 'bucket.localhost', 'localhost.example.com'],
  ];
  for (const [NO_PROXY, direct, proxied] of cases) {
    const env = { HTTPS_PROXY: 'proxy:3128', NO_PROXY };
    assert.deepEqual(
      [direct, proxied].map((host) => isProxied(`https://${host}`, env)),
      [false, true],
      NO_PROXY,
    );
  }
  assert.equal(isProxied('https://a.test', { HTTPS_PROXY: 'proxy', no_proxy: '*', NO_PROXY: 'b' }), false);
  assert.equal(isProxied('http://a.test', { HTTPS_PROXY: 'proxy' }), false);
  assert.equal(isProxied('http://a.test', { http_proxy: 'proxy' }), true);
});

const hidesSecret = (code: string, message: RegExp) => (error: unknown) => {
  assert.equal(Object(error).code, code, inspect(error));
  assert.match(Object(error).message, message);
  assert.doesNotMatch(inspect(error, { depth: 9 }), /secret/);
  return true;
};

test('an invalid proxy is an error, and not a direct connection', () => {
  for (const HTTPS_PROXY of ['socks5://u:secret@proxy', 'http://secret:1/2@proxy', 'http://u:secret%@proxy'])
    assert.throws(() => isProxied('https://a.test', { HTTPS_PROXY }), hidesSecret('EPROXY', /^HTTPS_PROXY/));
});

const closing = new DisposableStack();
after(() => closing.dispose());
async function listen(server: Server, host = '127.0.0.1'): Promise<number> {
  await once(server.listen(0, host), 'listening');
  server.on('connection', (socket) => closing.disposed || closing.defer(() => socket.destroy()));
  closing.defer(() => server.close());
  return (server.address() as AddressInfo).port;
}

const folder = closing.use(mkdtempDisposableSync(join(tmpdir(), 'lockholm-outgoing-'))).path;
const authority = await openTestAuthority(folder);
const certificate = authority.issue(['origin.test']);
const ca = readFileSync(authorityPath(folder), 'utf8');
const originPort = await listen(
  createTlsServer(certificate, ({ headers }, reply) => reply.end(JSON.stringify(headers))),
);
const AUTHORIZATION = `Basic ${btoa('ana:secret@/')}`;

/** It answers plain requests itself. Two hosts make it stall: before its answer, and after it. */
const proxy = createServer(({ url, headers }, reply) =>
  reply.end(`${url} ${headers['proxy-authorization']}`),
);
function tunnel({ url, headers }: IncomingMessage, socket: Duplex): void {
  socket.on('error', () => undefined);
  if (headers['proxy-authorization'] !== AUTHORIZATION) return void socket.end('HTTP/1.1 407 secret\r\n\r\n');
  if (url === 'silent.test:443') return;
  socket.write('HTTP/1.1 200 OK\r\n\r\n');
  if (url === 'no-handshake.test:443') return;
  socket.pipe(connect(originPort, '127.0.0.1').on('error', () => socket.destroy())).pipe(socket);
}
const proxyPort = await listen(proxy.on('connect', tunnel));

function routeWith(password = 'secret%40%2F', pinned = ca): Route {
  const url = `http://ana:${password}@127.0.0.1:${proxyPort}`;
  return {
    hosts: 'configured',
    proxies: environmentProxies({ HTTPS_PROXY: url, HTTP_PROXY: url }),
    trust: 'system',
    ca: pinned,
  };
}

test('the proxy gets its credentials, and the server behind it does not', async () => {
  const response = await createFetch(routeWith())('https://origin.test/');
  assert.doesNotMatch(await response.text(), /authorization/);
  const wrong = createFetch(routeWith('secret'))('https://origin.test/');
  await assert.rejects(wrong, hidesSecret('EPROXY', /user name and password/));
});

test('the handshake starts after the request has its socket, because Node refuses one with unread bytes', async () => {
  const url = new URL('https://origin.test/');
  const call = startRequest(url, createAgent(url, routeWith()), {}).end();
  const [socket] = await once(call, 'socket');
  assert.equal(socket.connecting, true);
  const [reply] = await once(call, 'response');
  assert.equal(reply.resume().statusCode, 200);
});

test('plain HTTP goes to the proxy with its path unchanged, because S3 signs the path', async () => {
  const url = new URL('http://origin.test:9000');
  const call = startRequest(url, createAgent(url, routeWith()), { path: '/bucket/a/../b//c?x=%2F' });
  const [reply] = await once(call.end(), 'response');
  assert.equal(String(await readBody(reply, 1000)), `${url.origin}/bucket/a/../b//c?x=%2F ${AUTHORIZATION}`);
});

test('the certificate and its name are verified inside a tunnel', async () => {
  await assert.rejects(
    createFetch(routeWith())('https://other.test/'),
    hidesSecret('EUNREACHABLE', /altnames/),
  );
  await assert.rejects(
    createFetch(routeWith())('https://192.0.2.1/'),
    hidesSecret('EUNREACHABLE', /altnames/),
  );
  for (const route of [{ ...routeWith(), ca: undefined }, routeWith(undefined, '')])
    await assert.rejects(createFetch(route)('https://origin.test/'), { code: 'EUNTRUSTED' });
});

test('an https:// proxy is verified against its own name, and not that of the target', async (t) => {
  const defaults = getCACertificates();
  t.after(() => setDefaultCACertificates(defaults));
  setDefaultCACertificates([ca]);
  const fetchThrough = async (host: string, certified: string) => {
    const port = await listen(createTlsServer(authority.issue([certified])).on('connect', tunnel), host);
    const proxies = environmentProxies({ HTTPS_PROXY: `https://ana:secret%40%2F@${host}:${port}` });
    return createFetch({ hosts: 'configured', proxies, trust: 'system', ca })('https://origin.test/');
  };
  for (const host of ['localhost', '127.0.0.2']) assert.equal((await fetchThrough(host, host)).status, 200);
  // Every certificate of this CA also covers localhost and 127.0.0.1.
  await assert.rejects(fetchThrough('127.0.0.2', 'origin.test'), hidesSecret('EPROXY', /altnames/));
});

test('a request ends if the proxy or the handshake stalls, or if the response is too large', async () => {
  for (const url of ['https://silent.test/', 'https://no-handshake.test/'].map((text) => new URL(text))) {
    await assert.rejects(createFetch(routeWith(), { timeoutMs: 100 })(url.href), { code: 'ETIMEDOUT' });
    const call = startRequest(url, createAgent(url, routeWith()), { timeout: 100 });
    call.on('timeout', () => call.destroy(new Error('no response in time')));
    await assert.rejects(once(call.end(), 'response'), /no response in time/);
  }
  await assert.rejects(createFetch(routeWith(), { maxBytes: 9 })('https://origin.test/'), {
    code: 'ETOOLARGE',
  });
});
