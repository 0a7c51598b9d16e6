/** Trusted wrapping keys and wrapping templates limit how a key can leave an HSM, and how it can return. */
import assert from 'node:assert/strict';
import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { after, before, test } from 'node:test';
import { decodeReceipt } from '../../../src/keys/hsm/protocol/receipts.ts';
import { keyProtections } from '../../../src/keys/hsm/protocol/values.ts';
import { ADMIN, refusal, TestCluster } from '../../support/hsm-cluster.ts';
import { AES, componentsOf, nested, OAEP, ObjectClient, READABLE, WRAPS } from '../../support/hsm-objects.ts';

const cluster = new TestCluster();
const STORED = { TOKEN: true } as const;
const outsider = generateKeyPairSync('rsa', { modulusLength: 2048 });
let admin: ObjectClient;
let alice: ObjectClient;
before(async () => {
  const hsm = await cluster.active();
  admin = new ObjectClient(await cluster.login(hsm, ADMIN));
  alice = new ObjectClient(await cluster.login(hsm));
});
after(() => cluster.remove());

const refused = async (call: Promise<unknown>, code: string) => assert.equal(await refusal(call), code);
const trust = (handle: string, trusted = true, by = admin) =>
  by.connection.call('trustKey', { handle, template: [], trusted });
const destroy = (handle: string) => alice.connection.call('deleteKey', { handle });

test('a key with CKA_WRAP_WITH_TRUSTED leaves only under a trusted key, and keeps that rule when it returns', async () => {
  const handle = await alice.secret({ ...READABLE, WRAP_WITH_TRUSTED: true });
  const trusted = await alice.secret({ ...STORED, ...WRAPS });
  assert.equal(await alice.get(handle, 'VALUE'), undefined);
  await refused(alice.wrap(handle, trusted), 'not-wrappable');
  await refused(alice.set(handle, { WRAP_WITH_TRUSTED: false }), 'attribute-read-only');
  await refused(alice.secret({ ...WRAPS, TRUSTED: true }), 'attribute-read-only');
  await refused(alice.set(trusted, { TRUSTED: true }), 'attribute-read-only');
  await refused(trust(trusted, true, alice), 'not-allowed');
  await refused(
    trust(await alice.create({ ...AES, ...STORED, ...WRAPS, VALUE: randomBytes(32) })),
    'key-usage',
  );
  await refused(trust(await alice.secret({ ...STORED, ...WRAPS, EXTRACTABLE: true })), 'key-usage');
  await refused(trust(await alice.secret({ ...STORED, ...WRAPS, DECRYPT: true })), 'key-usage');
  await trust(trusted);
  const wrapped = await alice.wrap(handle, trusted);
  await destroy(handle);
  await trust(trusted, false);
  await refused(
    alice.unwrap(wrapped, trusted, { ...AES, WRAP_WITH_TRUSTED: false }),
    'template-inconsistent',
  );
  const short = { wrapped, wrappingHandle: trusted, mechanism: 3, label: 'k', usage: 0, extractable: true };
  await refused(alice.connection.call('unwrapKey', short), 'key-usage');
  const back = await alice.unwrap(wrapped, trusted, { ...AES, ...READABLE });
  assert.equal(await alice.get(back, 'VALUE'), undefined);
  await refused(alice.wrap(back, trusted), 'not-wrappable');
});

test('the private half of a trusted public key must only unwrap, and imposes the same rule', async () => {
  const decrypts = await alice.create(componentsOf(outsider.privateKey));
  await refused(trust(await alice.create({ ...componentsOf(outsider.publicKey), ...STORED })), 'key-usage');
  await destroy(decrypts);
  const left = await alice.pair('prime256v1', { EXTRACTABLE: true }, STORED);
  await destroy(left.privateHandle);
  await refused(trust(left.publicHandle), 'key-usage');
  const { publicHandle, privateHandle } = await alice.pair('rsa', { ...STORED, UNWRAP: true }, STORED);
  await trust(publicHandle);
  assert.equal(await alice.flag(await alice.copy(publicHandle), 'TRUSTED'), false);
  const handle = await alice.secret({ EXTRACTABLE: true, WRAP_WITH_TRUSTED: true });
  const wrapped = await alice.wrap(handle, publicHandle, OAEP);
  for (const each of [handle, publicHandle]) await destroy(each);
  assert.ok(await alice.flag(await alice.unwrap(wrapped, privateHandle, AES, OAEP), 'WRAP_WITH_TRUSTED'));
});

test('the templates of a wrapping key are enforced, and cannot be changed', async () => {
  const wrapping = await alice.secret({
    ...WRAPS,
    WRAP_TEMPLATE: nested({ LABEL: 'leaves' }),
    UNWRAP_TEMPLATE: nested({ EXTRACTABLE: false }),
  });
  await refused(alice.wrap(await alice.secret({ EXTRACTABLE: true }), wrapping), 'not-wrappable');
  const wrapped = await alice.wrap(await alice.secret({ EXTRACTABLE: true, LABEL: 'leaves' }), wrapping);
  await refused(alice.unwrap(wrapped, wrapping, { ...AES, EXTRACTABLE: true }), 'template-inconsistent');
  await refused(alice.set(wrapping, { UNWRAP_TEMPLATE: '' }), 'attribute-read-only');
});

test('the HSM and its receipts say which promise holds for a key', async () => {
  const protection = async (handle: string) =>
    keyProtections[(await alice.connection.call('describeProtection', { handle })).protection];
  const trusted = await alice.secret({ ...STORED, ...WRAPS });
  await trust(trusted);
  const bound = await alice.secret({ ...STORED, EXTRACTABLE: true, WRAP_WITH_TRUSTED: true });
  const late = await alice.secret({ ...STORED, EXTRACTABLE: true });
  await alice.set(late, { WRAP_WITH_TRUSTED: true });
  const imported = await alice.create({ ...AES, ...STORED, WRAP_WITH_TRUSTED: true, VALUE: randomBytes(32) });
  assert.deepEqual(
    await Promise.all(
      [trusted, bound, await alice.copy(bound), late, await alice.copy(late), imported].map(protection),
    ),
    ['never-leaves', 'trusted-wrap', 'trusted-wrap', 'as-its-blob', 'as-its-blob', 'as-its-blob'],
  );
  for (const [handle, expected] of [
    [bound, true],
    [late, undefined],
  ] as const) {
    await alice.wrap(handle, trusted);
    const stated = (await alice.receipts(handle)).map((each) => JSON.parse(decodeReceipt(each).statement));
    assert.deepEqual(
      stated.map(({ isTrustedWrap }) => isTrustedWrap),
      [expected],
    );
  }
});
