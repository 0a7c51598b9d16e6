/** What a tenant's name server or proxy can do to the server's connections. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { type TestContext, test } from 'node:test';
import { getCACertificates, setDefaultCACertificates, type TLSSocket } from 'node:tls';
import { resolveHost } from '../../../src/kms/key-stores/external/addresses.ts';
import { ProxyTransport } from '../../../src/kms/key-stores/external/transport.ts';
import { certificateFor } from '../../support/xks-proxy.ts';

const HOST = 'proxy.test';
const certificate = certificateFor(HOST);
const request = (pool?: string, host = HOST) => ({ host, path: '/', body: '', pool, sign: () => ({}) });

/** Starts a proxy that answers anything, and a transport that may call it. */
async function start(
  t: TestContext,
  maxIdle?: number,
  trust: { readonly ca: string | undefined } = { ca: certificate.cert },
) {
  const sockets: TLSSocket[] = [];
  const server = createServer({ ...certificate, maxVersion: 'TLSv1.2' }, (_request, reply) => reply.end());
  server.keepAliveTimeout = 0;
  server.on('secureConnection', (socket) => sockets.push(socket));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const entry = { host: HOST, networks: ['127.0.0.1'], port, ...trust, timeoutMs: 60_000 };
  const network = { allowList: () => [entry], resolve: async () => ['127.0.0.1'], isDrill: () => false };
  const transport = new ProxyTransport(network, maxIdle);
  t.after(() => {
    transport.close();
    server.close().closeAllConnections();
  });
  return { transport, sockets };
}

/** Resolves with the first of these that happens to a connection. */
const outcomeOf = (socket: TLSSocket, other: (done: () => void) => void) =>
  new Promise((resolve) => {
    socket.on('close', () => resolve('closed'));
    other(() => resolve('accepted'));
  });

test('a proxy that sends data on an idle connection loses it', async (t) => {
  const { transport, sockets } = await start(t);
  await transport.post(request('a'));
  const socket = sockets[0] ?? assert.fail();
  // This is more than the buffers of the operating system hold.
  const flood = (done: () => void) =>
    socket.write(Buffer.alloc(32 * 2 ** 20), (error) => error || socket.destroyed || done());
  assert.equal(await outcomeOf(socket, flood), 'closed');
  assert.equal((await transport.post(request('a'))).status, 200);
});

test('a proxy without a CA of its own is checked against the present default CAs', async (t) => {
  const { transport } = await start(t, undefined, { ca: undefined });
  const defaults = getCACertificates();
  t.after(() => setDefaultCACertificates(defaults));
  await assert.rejects(transport.post(request('a')), /self-signed/);
  setDefaultCACertificates([certificate.cert]);
  assert.equal((await transport.post(request('a'))).status, 200);
  // The open connection is not used after its CA was removed.
  setDefaultCACertificates(defaults);
  await assert.rejects(transport.post(request('a')), /self-signed/);
});

test('a proxy cannot make the server repeat the TLS handshake', async (t) => {
  const { transport, sockets } = await start(t);
  await transport.post(request('a'));
  const socket = sockets[0] ?? assert.fail();
  const renegotiate = (done: () => void) => socket.renegotiate({}, (error) => error || done());
  assert.equal(await outcomeOf(socket, renegotiate), 'closed');
});

test('the idle connections of one store do not keep another from reusing its own', async (t) => {
  const { transport, sockets } = await start(t, 4);
  await Promise.all(Array.from({ length: 4 }, () => transport.post(request('greedy'))));
  for (let i = 0; i < 3; i++) await transport.post(request('modest'));
  assert.equal(sockets.length, 5);
});

test('without a list, only a --dev server resolves a host, and it connects to no private address', async () => {
  const answers = ['127.0.0.1', '169.254.169.254', '::ffff:127.0.0.1', '64:ff9b::7f00:1'];
  const resolve = async (host: string) => (host === HOST ? answers : resolveHost(host));
  const network = { allowList: () => [], isDrill: () => false };
  const dev = new ProxyTransport({ ...network, resolve, isDev: true });
  const production = new ProxyTransport({ ...network, resolve: () => assert.fail('a lookup') });
  for (const host of [HOST, 'localhost', '127.0.0.1', '127.1', '2130706433', '0x7f.1', '0177.0.0.1']) {
    await assert.rejects(dev.post(request(undefined, host)), /does not allow its address/, host);
    await assert.rejects(production.post(request(undefined, host)), { kind: 'unlisted' }, host);
  }
});
