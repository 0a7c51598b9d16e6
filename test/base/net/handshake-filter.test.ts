/** Connections with untrusted TLS peers refuse expensive certificates, and work with ordinary ones. */
import assert from 'node:assert/strict';
import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer as createPlainServer } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import { createConnection, createServer as createTcpServer, type Server, type Socket } from 'node:net';
import { pipeline } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { type TestContext, test } from 'node:test';
import { connect, createServer, type SecureContextOptions, type TLSSocket } from 'node:tls';
import { parseAccountId } from '../../../src/base/ids.ts';
import { createFetch } from '../../../src/base/net/fetch.ts';
import { connectFiltered } from '../../../src/base/net/filtered-tls.ts';
import { HandshakeFilter } from '../../../src/base/net/handshake-filter.ts';
import { NO_PROXIES } from '../../../src/base/net/proxy.ts';
import { createHttpServer, listening } from '../../../src/server/platform/api/http/http-server.ts';
import { standardLimits } from '../../../src/server/platform/api/http/listener-limits.ts';
import { ISSUER_LIMITS, issuerRoute } from '../../../src/server/platform/service/issuer-route.ts';
import { connectToHsm } from '../../../src/server/services/kms/key-stores/cloudhsm/login.ts';
import { ProxyTransport } from '../../../src/server/services/kms/key-stores/external/transport.ts';
import { bytesOf, certificateOf, namesAndConstraints, pemOfCertificate } from '../../support/hostile-keys.ts';
import { certificateFor } from '../../support/xks-proxy.ts';

const HOST = 'peer.test';
const REFUSED = /certificates that are too expensive to check/;
const ordinary = certificateFor(HOST);
/** Its explicit parameters are those of P-256, so the test's own end parses it quickly. */
const explicit = certificateOf(
  generateKeyPairSync('ec', { namedCurve: 'P-256', paramEncoding: 'explicit' }).publicKey.export({
    format: 'der',
    type: 'spki',
  }),
);
const hostile = { ...ordinary, cert: ordinary.cert + pemOfCertificate(explicit) };

async function listen(t: TestContext, server: Server): Promise<number> {
  server.on('connection', (socket) => t.after(() => void socket.destroy()));
  t.after(() => void server.close());
  return (await listening(server, { host: '127.0.0.1', port: 0 })) ?? assert.fail();
}

const variants: Readonly<Record<string, SecureContextOptions>> = {
  'TLS 1.2': { maxVersion: 'TLSv1.2' },
  'TLS 1.2 and CBC': { maxVersion: 'TLSv1.2', ciphers: 'ECDHE-ECDSA-AES128-SHA256:ECDHE-RSA-AES128-SHA256' },
  'AES-128': { ciphers: 'TLS_AES_128_GCM_SHA256' },
  'AES-256': { ciphers: 'TLS_AES_256_GCM_SHA384' },
  ChaCha20: { ciphers: 'TLS_CHACHA20_POLY1305_SHA256' },
  'a HelloRetryRequest': { ecdhCurve: 'P-384' },
};

for (const [name, options] of Object.entries(variants)) {
  test(`with ${name}, a client refuses a hostile chain, and exchanges data with an ordinary server`, async (t) => {
    const dial = async (certificate: SecureContextOptions) => {
      const echo = (socket: TLSSocket) => socket.on('error', () => undefined).pipe(socket);
      const port = await listen(t, createServer({ ...certificate, ...options }, echo));
      return connectFiltered(createConnection(port, '127.0.0.1'), { ca: ordinary.cert, servername: HOST });
    };
    await assert.rejects(once(await dial(hostile), 'secureConnect'), REFUSED);
    const data = randomBytes(1024 * 1024);
    assert.ok(data.equals(await buffer((await dial(ordinary)).end(data))));
  });

  test(`with ${name}, a listener refuses a hostile chain, and serves an ordinary client`, async (t) => {
    const { server } = createHttpServer(standardLimits, ordinary, { ca: ordinary.cert, name: HOST });
    server.on('request', (request, response) => response.end(request.socket.remoteAddress));
    const port = await listen(t, server);
    const dial = (certificate: typeof ordinary, session?: Buffer) =>
      connect({ ...certificate, ...options, port, host: '127.0.0.1', rejectUnauthorized: false, session });
    const refused = once(server, 'tlsClientError');
    dial(hostile).on('error', () => undefined);
    assert.match(String((await refused)[0]), REFUSED);
    let session: Buffer | undefined;
    for (const isResumed of [false, true]) {
      const client = dial(ordinary, session).on('session', (next) => {
        session = next;
      });
      await once(client, 'secureConnect');
      assert.equal(client.isSessionReused(), isResumed);
      client.write('GET / HTTP/1.0\r\n\r\n');
      assert.match((await buffer(client)).toString(), /127\.0\.0\.1$/);
    }
  });
}

test('a chain is refused if its names would be compared with too many name constraints', async (t) => {
  const { publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const spki = publicKey.export({ format: 'der', type: 'spki' });
  const dial = async (...counts: readonly (readonly [names: number, subtrees: number])[]) => {
    const more = counts.map((each) =>
      pemOfCertificate(certificateOf(spki, 'ca', namesAndConstraints(...each))),
    );
    const port = await listen(t, createServer({ ...ordinary, cert: ordinary.cert + more.join('') }));
    const client = connectFiltered(createConnection(port, '127.0.0.1'), {
      ca: ordinary.cert,
      servername: HOST,
    });
    await once(client, 'secureConnect');
    client.destroy();
  };
  await dial([200, 1], [1, 100]);
  await assert.rejects(dial([600, 1], [1, 700]), REFUSED);
});

test('an external key store, a tenant’s HSM and a token issuer cannot send a hostile chain', async (t) => {
  const port = await listen(
    t,
    createHttpsServer({ ...hostile, ALPNCallback: ({ protocols }) => protocols[0] }, (_, reply) =>
      reply.end(),
    ),
  );
  const entry = { host: HOST, networks: ['127.0.0.1'], port, ca: ordinary.cert, timeoutMs: 60_000 };
  const network = { allowList: () => [entry], resolve: async () => ['127.0.0.1'], isDrill: () => false };
  const transport = new ProxyTransport(network);
  t.after(() => transport.close());
  for (const pool of ['a', undefined])
    await assert.rejects(
      transport.post({ host: HOST, path: '/', body: '', pool, sign: () => ({}) }),
      REFUSED,
    );

  const address = { host: '127.0.0.1', port };
  const hsm = { id: '', zone: '', serves: true, address, isOnTenantMachine: true };
  await assert.rejects(
    connectToHsm(hsm, { clusterId: '', clusterCertificate: '', trustAnchor: '' }),
    REFUSED,
  );

  const issuer = `https://127.0.0.1:${port}`;
  const settings = {
    ...NO_PROXIES,
    signIn: null,
    signInClient: null,
    signInClaim: '',
    signInCa: null,
    signInSecret: null,
    signInAccount: parseAccountId('111122223333') ?? assert.fail(),
  };
  await assert.rejects(createFetch(issuerRoute(settings, issuer), ISSUER_LIMITS)(issuer), REFUSED);
});

test('the filter also applies inside a proxy’s tunnel', async (t) => {
  const fetchFrom = async (certificate: SecureContextOptions) => {
    const port = await listen(
      t,
      createHttpsServer(certificate, (_, reply) => reply.end()),
    );
    const proxy = createPlainServer().on('connect', (_, client) => {
      client.write('HTTP/1.1 200 OK\r\n\r\n');
      pipeline(client, createConnection(port, '127.0.0.1'), client, () => undefined);
    });
    const proxies = { ...NO_PROXIES, httpsProxy: `http://127.0.0.1:${await listen(t, proxy)}` };
    const route = { proxies, trust: 'public', ca: ordinary.cert, isUntrusted: true } as const;
    return createFetch(route, { ...ISSUER_LIMITS, timeoutMs: 60_000 })(`https://${HOST}/`);
  };
  assert.equal((await fetchFrom(ordinary)).status, 200);
  await assert.rejects(fetchFrom(hostile), REFUSED);
});

test('a filtered client still verifies the server’s name', async (t) => {
  const port = await listen(t, createServer(ordinary));
  const client = connectFiltered(createConnection(port, '127.0.0.1'), {
    ca: ordinary.cert,
    host: 'other.test',
  });
  await assert.rejects(once(client, 'secureConnect'), { code: 'ERR_TLS_CERT_ALTNAME_INVALID' });
});

test('a listener with client certificates refuses to renegotiate', async (t) => {
  const { server } = createHttpServer(standardLimits, ordinary, { ca: ordinary.cert, name: HOST });
  const port = await listen(t, server);
  const client = connect({
    ...ordinary,
    port,
    rejectUnauthorized: false,
    maxVersion: 'TLSv1.2',
    host: '127.0.0.1',
  });
  await once(client.resume(), 'secureConnect');
  const outcome = new Promise((resolve) => {
    client.on('error', () => resolve('refused'));
    client.renegotiate({}, (error) => resolve(error ? 'refused' : 'accepted'));
  });
  assert.equal(await outcome, 'refused');
});

test('a client does not agree to DHE', async (t) => {
  const { privateKey, publicKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const key = privateKey.export({ format: 'pem', type: 'pkcs8' });
  const cert = pemOfCertificate(certificateOf(publicKey.export({ format: 'der', type: 'spki' })));
  const ciphers = 'DHE-RSA-AES128-GCM-SHA256';
  const port = await listen(t, createServer({ key, cert, ciphers, dhparam: 'auto', maxVersion: 'TLSv1.2' }));
  const client = connectFiltered(createConnection(port, '127.0.0.1'), { rejectUnauthorized: false });
  await assert.rejects(once(client, 'secureConnect'), /handshake failure/);
});

const record = (type: number, content: Buffer): Buffer =>
  Buffer.concat([Buffer.of(type, 3, 3), bytesOf(BigInt(content.length), 2), content]);
const vector = (content: Buffer): Buffer => Buffer.concat([bytesOf(BigInt(content.length), 3), content]);
const message = (type: number, body: Buffer): Buffer => Buffer.concat([Buffer.of(type), vector(body)]);
const chainOf = (...certificates: readonly Buffer[]): Buffer =>
  message(11, vector(Buffer.concat(certificates.map(vector))));
const plain = Buffer.from(ordinary.cert.replace(/-----[A-Z ]+-----/g, ''), 'base64');
const chain = chainOf(explicit);
const CHANGE_CIPHER = record(20, Buffer.of(1));

const tricks = {
  'a chain in fragments': [record(22, chain.subarray(0, 2)), record(22, chain.subarray(2))],
  'a chain after ChangeCipherSpec': [CHANGE_CIPHER, record(22, chain)],
  'a chain that begins like Finished': [
    CHANGE_CIPHER,
    ...[chain.subarray(0, 9), chain.subarray(9)].map((part) => record(22, part)),
  ],
  'a chain that ends like Finished': [
    record(22, chain.subarray(0, -9)),
    CHANGE_CIPHER,
    record(22, chain.subarray(-9)),
  ],
  'a chain after an unencrypted Finished': [record(22, message(20, Buffer.alloc(12))), record(22, chain)],
  'a compressed chain': [record(22, message(25, Buffer.alloc(9)))],
  'too many certificates': [record(22, chainOf(...Array(17).fill(plain)))],
  'too many records': Array<Buffer>(257).fill(CHANGE_CIPHER),
  'another protocol': [Buffer.from('HTTP/1.1 400')],
};

for (const [name, records] of Object.entries(tricks))
  test(`the last record of ${name} is not passed on`, async (t) => {
    const send = (socket: Socket) => socket.on('error', () => undefined).end(Buffer.concat(records));
    const filter = new HandshakeFilter(
      createConnection(await listen(t, createTcpServer(send)), '127.0.0.1'),
      'server',
    );
    let passed = 0;
    filter.on('data', ({ length }) => {
      passed += length;
    });
    await assert.rejects(once(filter, 'end'), REFUSED);
    assert.ok(passed <= Buffer.concat(records.slice(0, -1)).length);
  });
