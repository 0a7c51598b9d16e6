/** The keys that are taken from an issuer's key set. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { NO_PROXIES } from '../../../src/base/net/proxy.ts';
import { IssuerKeys } from '../../../src/iam/sts/requests/issuer-keys.ts';
import { keysUrlIn } from '../../../src/platform/service/issuer-route.ts';
import { NO_SIGN_IN } from '../../support/no-sign-in.ts';
import { newClusterKey } from '../../support/oidc-issuer.ts';

const issuer = 'https://issuer.example';
const account = '111122223333';
const { jwk } = await newClusterKey('1');
const operations = Array.from({ length: 100 }, (_, index) => `other${index}`);
// If both keys were considered, the key id would be ambiguous.
const content = JSON.stringify({
  keys: [
    { ...jwk, key_ops: [...operations, 'verify'] },
    { ...jwk, key_ops: ['verify'] },
  ],
});

for (const [source, webIdentityKeys] of [
  ['at the issuer', []],
  ['in a file', [{ issuer, file: 'keys.json', accounts: [account], content }]],
] as const)
  test(`a key ${source} is ignored if it has a long list of operations`, async () => {
    const keys = new IssuerKeys(Date);
    keys.clientFor = () => async (url) =>
      url.endsWith('/keys') ? new Response(content) : Response.json({ issuer, jwks_uri: `${issuer}/keys` });
    const settings = { ...NO_SIGN_IN, ...NO_PROXIES, webIdentityIssuers: [issuer], webIdentityKeys };
    const findKey = await keys.find(settings, issuer, account)?.();
    assert.ok(
      (await findKey?.({ alg: 'ES256', kid: '1' }, { payload: '', signature: '' })) instanceof CryptoKey,
    );
  });

test('a discovery document is refused if the URL of its keys is far too long', () => {
  const withHost = (host: string) => keysUrlIn({ issuer, jwks_uri: `https://${host}/keys` }, issuer);
  assert.ok(withHost('keys.example'));
  assert.equal(withHost('日'.repeat(3000)), undefined);
});
