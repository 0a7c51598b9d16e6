/** The setting `web-identity-keys` refuses what would let in another cluster, or no pod at all. */
import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { withIssuerKeys } from '../../src/settings/issuer-files.ts';
import { loadSettings } from '../../src/settings/settings.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

const folder = await temporaryFolder();
after(() => folder.remove());

const item = { issuer: 'https://cluster.test', file: 'keys.json', accounts: ['000000000000'] };
const load = (items: readonly object[], webIdentityIssuers = '') =>
  loadSettings({
    flags: { webIdentityKeys: JSON.stringify(items), webIdentityIssuers },
    env: {},
    cwd: folder.path,
  });

test('an item must name an issuer, a file and accounts', () => {
  for (const [change, message] of [
    [{ accounts: undefined }, /accounts of an item must be a list/],
    [{ accounts: [] }, /accounts of an item must be a list/],
    [{ accounts: ['*'] }, /12 digits/],
    [{ accounts: [111122223333] }, /in quotes/],
    [{ issuer: 'kubernetes' }, /issuer of an item/],
    [{ file: undefined }, /file of an item/],
    [{ content: '{}' }, /has no "content"/],
    [{ 'supplied-by': 'a\nb' }, /supplied-by of an item/],
  ] as const)
    assert.throws(() => load([{ ...item, ...change }]), message);
});

test('an issuer has one source of keys in each account', () => {
  const other = { issuer: `${item.issuer}/`, file: 'other.json', accounts: ['111122223333'] };
  assert.equal(load([item, other]).webIdentityKeys.length, 2);
  assert.throws(() => load([item, { ...other, accounts: item.accounts }]), /two files for cluster.test/);
  assert.throws(() => load([item], other.issuer), /remove it from web-identity-issuers/);
});

test('a file must have public keys that can verify tokens, and is not quoted if it has none', () => {
  const settings = load([item]);
  assert.throws(() => withIssuerKeys(settings), /keys.json cannot be used: ENOENT/);
  const { privateKey, publicKey } = generateKeyPairSync('rsa', { modulusLength: 1024 });
  const set = (key: unknown) => JSON.stringify({ keys: [key] });
  for (const [content, message] of [
    ['a secret', /used: it is not JSON with a list of "keys"\./],
    ['{"kind": "Status", "code": 403}', /list of "keys"/],
    ['{"keys": []}', /list of "keys"/],
    [set(null), /neither RSA nor EC/],
    [set({ kty: 'oct', k: 'c2VjcmV0' }), /neither RSA nor EC/],
    [set({ kty: 'EC', crv: 'P-256' }), /cannot be used/],
    [set(privateKey.export({ format: 'jwk' })), /a private key/],
    [set(publicKey.export({ format: 'jwk' })), /less than 2048 bits/],
    [' '.repeat(40_000), /too large/],
  ] as const) {
    writeFileSync(join(folder.path, 'keys.json'), content);
    assert.throws(() => withIssuerKeys(settings), message);
  }
});
