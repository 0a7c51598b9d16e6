/** What a tenant's name server or proxy can do to the server's connections. */
import assert from 'node:assert/strict';
import { createSocket } from 'node:dgram';
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { type TestContext, test } from 'node:test';
import { getCACertificates, setDefaultCACertificates, type TLSSocket } from 'node:tls';
import { resolveHost } from '../../../../../src/server/services/kms/key-stores/external/addresses.ts';
import { ProxyTransport } from '../../../../../src/server/services/kms/key-stores/external/transport.ts';
import { certificateFor } from '../../../../support/xks-proxy.ts';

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

test('no answer of a name server, and no notation of an address, leads to a private address', async (t) => {
  const v6 = ['00000000000000000000ffff7f000001', '0064ff9b00000000000000007f000001'];
  const names = createSocket('udp4').on('message', (query, from) => {
    // RFC 1035, section 4.1.
    const end = query.indexOf(0, 12) + 5;
    const type = query.readUInt16BE(end - 4);
    const records = (type === 1 ? ['7f000001', 'a9fea9fe'] : v6).map((hex) =>
      Buffer.concat([
        Buffer.of(0xc0, 12, 0, type, 0, 1, 0, 0, 0, 0, 0, hex.length / 2),
        Buffer.from(hex, 'hex'),
      ]),
    );
    const counts = Buffer.of(0x81, 0x80, 0, 1, 0, records.length, 0, 0, 0, 0);
    names.send([query.subarray(0, 2), counts, query.subarray(12, end), ...records], from.port, from.address);
  });
  await once(names.bind(0, '127.0.0.1'), 'listening');
  t.after(() => void names.close());
  const resolver = new Resolver();
  resolver.setServers([`127.0.0.1:${names.address().port}`]);
  const hosts = [HOST, 'localhost', '127.0.0.1', '127.0.0.1.', '127.1', '2130706433', '0x7f.1', '0177.0.0.1'];
  const found = new Map<string, readonly string[]>();
  for (const host of hosts) found.set(host, await resolveHost(host, false, resolver));
  assert.deepEqual(found.get(HOST), ['127.0.0.1', '169.254.169.254', '::ffff:127.0.0.1', '64:ff9b::7f00:1']);
  const resolve = async (host: string) => found.get(host) ?? assert.fail(host);
  const transport = new ProxyTransport({ allowList: () => [], resolve, isDrill: () => false });
  for (const host of hosts)
    await assert.rejects(transport.post(request(undefined, host)), /does not allow|has no address/, host);
});
