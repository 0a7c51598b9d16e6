/**
 * What comes from other organisations' servers: identity providers, the proxies of external key stores, and
 * off-site backup machines.
 */

import { createPrivateKey, createPublicKey, hash, sign } from 'node:crypto';
import { mock } from 'node:test';
import type { Region } from '../../../src/base/ids.ts';
import { NO_PROXIES } from '../../../src/base/net/proxy.ts';
import { parseEnrollmentCode } from '../../../src/cli/off-site-backup/code.ts';
import { IssuerKeys } from '../../../src/iam/sts/requests/issuer-keys.ts';
import { WebIdentityVerifier } from '../../../src/iam/sts/requests/web-identity.ts';
import type { Engine } from '../../../src/keys/engine/protocol/messages.ts';
import { type ExternalKeyUse, XksProxies } from '../../../src/kms/key-stores/external/proxies.ts';
import { type Network, ProxyTransport } from '../../../src/kms/key-stores/external/transport.ts';
import type { Directory } from '../../../src/platform/auth/directory/directory.ts';
import { NO_SIGN_IN } from '../../support/no-sign-in.ts';
import { clientError, errorNamed, neverThrows, ofBytes, ofText, type Targets } from '../target.ts';

const NOW = 1_800_000_000;
const clock = { now: () => NOW * 1000 };
const account = '111122223333';
const region = 'us-east-1' as Region;

const ISSUER = 'https://issuer.example';
/** The key is fixed, so that a finding can be repeated. */
const privateKey = createPrivateKey({
  key: hash('sha256', ISSUER, 'buffer'),
  format: 'raw-private',
  asymmetricKeyType: 'ec',
  namedCurve: 'P-256',
});
const publicKey = createPublicKey(privateKey).export({ format: 'jwk' });
const header = JSON.stringify({ alg: 'ES256', kid: '1', typ: 'JWT' });
const claims = (more: object = {}) =>
  JSON.stringify({ iss: ISSUER, aud: 'app', sub: 'job', iat: NOW, exp: NOW + 60, ...more });
const published = {
  discovery: JSON.stringify({ issuer: ISSUER, jwks_uri: `${ISSUER}/keys` }),
  keys: JSON.stringify({ keys: [{ ...publicKey, kid: '1', alg: 'ES256', use: 'sig', key_ops: ['verify'] }] }),
};

const encode = (parts: readonly (string | Buffer)[]): string =>
  parts.map((part) => Buffer.from(part).toString('base64url')).join('.');

/** Mutated parts are signed afterwards, because nothing else gets past the signature. */
function tokenOf(...parts: readonly (string | Buffer)[]): string {
  const signed = encode(parts);
  return `${signed}.${sign('sha256', Buffer.from(signed), { key: privateKey, dsaEncoding: 'ieee-p1363' }).toString('base64url')}`;
}

/** ECDSA is randomised, so this signature is recorded to keep the seed the same in each run. */
const SIGNATURE = '7eLOwDryJ551C27Lfl8CGlyNCUM2pq-eaX_Guonuzt20L229IDSPXQhoasvcT9B-AL7NEse6rXe9bH3LiZvAwA';
const validToken = `${encode([header, claims()])}.${SIGNATURE}`;

const newVerifier = () =>
  new WebIdentityVerifier({
    rows: { get: async () => undefined },
    directory: {
      find: async () => ({ value: { name: 'issuer.example', clientIds: ['app'] } }),
    } as unknown as Directory,
    clock,
    region,
    settings: () => ({ ...NO_SIGN_IN, ...NO_PROXIES, webIdentityIssuers: [ISSUER], webIdentityKeys: [] }),
  });
const sharedVerifier = newVerifier();

/** A verifier caches what an issuer publishes, so changed documents need a new one. */
function authenticate(token: string, changed?: Partial<typeof published>) {
  const { discovery, keys } = { ...published, ...changed };
  mock.method(
    IssuerKeys.prototype,
    'clientFor',
    () => async (url: string) => new Response(url.endsWith('/keys') ? keys : discovery),
  );
  return (changed ? newVerifier() : sharedVerifier)
    .authenticate(token, `arn:aws:iam::${account}:role/app`)
    .finally(() => mock.reset());
}

const proxies = new XksProxies({
  engine: { call: async () => ({ password: 'secret' }) } as unknown as Engine,
  network: {} as Network,
  clock,
  warn: () => undefined,
});
const use = {
  store: { account, region, id: 'cks-1', endpoint: 'https://proxy.example', path: '/kms/xks/v1', token: '' },
  xksKeyId: 'key',
  call: { caller: {} },
} as ExternalKeyUse;
const aad = Buffer.from('context');
const layer = {
  metadata: Buffer.alloc(4, 1),
  iv: Buffer.alloc(12, 2),
  ciphertext: Buffer.alloc(17, 3),
  tag: Buffer.alloc(16, 4),
};

/** The input is the body of the reply to `call`. */
const proxyReply = (call: () => Promise<unknown>, seed: object, status = 200) =>
  ofBytes(
    async (body) => {
      mock.method(ProxyTransport.prototype, 'post', async () => ({ status, body }));
      return { result: await call().finally(() => mock.reset()) };
    },
    errorNamed('ProxyFailure'),
    JSON.stringify(seed),
  );

export const outsideTargets: Targets = {
  'enrollment code of an off-site backup': ofText(
    (text) => parseEnrollmentCode('server', text),
    neverThrows,
    `server:${'A'.repeat(43)}`,
  ),
  'web identity token': ofText(authenticate, clientError, validToken),
  'header of a web identity token': ofBytes(
    (input) => authenticate(tokenOf(input, claims())),
    clientError,
    header,
  ),
  'claims of a web identity token': ofBytes(
    (input) => authenticate(tokenOf(header, input)),
    clientError,
    claims({ nbf: NOW, amr: ['mfa'], google: { organization_number: 1 } }),
    claims({ aud: ['one', 'two'], azp: 'app' }),
  ),
  'discovery document of an issuer': ofText(
    (discovery) => authenticate(validToken, { discovery }),
    clientError,
    published.discovery,
  ),
  'keys of an issuer': ofText((keys) => authenticate(validToken, { keys }), clientError, published.keys),
  'XKS reply to GetHealthStatus': proxyReply(() => proxies.checkHealth(use.store, use.call), {
    ekmFleetDetails: [
      { id: 'a', healthStatus: 'UNAVAILABLE' },
      { id: 'b', healthStatus: 'ACTIVE' },
    ],
  }),
  'XKS reply to GetKeyMetadata': proxyReply(() => proxies.checkKey(use), {
    keySpec: 'AES_256',
    keyUsage: ['ENCRYPT', 'DECRYPT'],
    keyStatus: 'ENABLED',
  }),
  'XKS reply to Encrypt': proxyReply(() => proxies.encrypt(use, Buffer.alloc(17), aad), {
    ciphertextMetadata: layer.metadata.toString('base64'),
    initializationVector: layer.iv.toString('base64'),
    ciphertext: layer.ciphertext.toString('base64'),
    authenticationTag: layer.tag.toString('base64'),
    ciphertextDataIntegrityValue: hash('sha256', Buffer.concat([aad, ...Object.values(layer)]), 'base64'),
  }),
  'XKS reply to Decrypt': proxyReply(() => proxies.decrypt(use, layer, aad), {
    plaintext: Buffer.alloc(17).toString('base64'),
  }),
  // Even a valid error is a rejection, so the result is the error that KMS makes of it.
  'XKS error reply': proxyReply(
    () => proxies.checkKey(use).catch((failure) => failure.toServiceError('key')),
    { errorName: 'KeyNotFoundException', errorMessage: 'There is no such key.' },
    404,
  ),
};
