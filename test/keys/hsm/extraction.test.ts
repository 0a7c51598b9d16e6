/**
 * Known attacks on PKCS #11 (Clulow, CHES 2003; Bortolozzo et al., CCS 2010). Each must fail, or leave a
 * receipt.
 */
import assert from 'node:assert/strict';
import { constants, generateKeyPairSync, publicEncrypt, randomBytes, X509Certificate } from 'node:crypto';
import { after, before, test } from 'node:test';
import { readReceipt } from '../../../src/keys/hsm/protocol/receipts.ts';
import { keyOrigins, keyUsages } from '../../../src/keys/hsm/protocol/values.ts';
import { CKA, CKK, CKM, CKO } from '../../../src/keys/pkcs11/constants.ts';
import { ADMIN, refusal, TestCluster } from '../../support/hsm-cluster.ts';
import type { HostedHsm } from '../../support/hsm-host.ts';
import {
  AES,
  componentsOf,
  GENERIC,
  KW,
  nested,
  OAEP,
  ObjectClient,
  READABLE,
  RSA_AES,
  WRAPS,
} from '../../support/hsm-objects.ts';

const cluster = new TestCluster();
const BOB = { user: 'bob', password: 'bob-password' };
const BLOCK = Buffer.alloc(16, 1);
const STORED = { TOKEN: true } as const;
const outsider = generateKeyPairSync('rsa', { modulusLength: 2048 });
let hsm: HostedHsm;
let alice: ObjectClient;
let bob: ObjectClient;
before(async () => {
  hsm = await cluster.active();
  const admin = new ObjectClient(await cluster.login(hsm, ADMIN));
  await admin.connection.call('createUser', { ...BOB, role: 1 });
  [alice, bob] = [
    new ObjectClient(await cluster.login(hsm)),
    new ObjectClient(await cluster.login(hsm, BOB)),
  ];
});
after(() => cluster.remove());

const refused = async (call: Promise<unknown>, code: string) => assert.equal(await refusal(call), code);
const destroy = (handle: string) => alice.connection.call('deleteKey', { handle });
const statement = (receipt: Uint8Array) => readReceipt(receipt, new X509Certificate(cluster.ca.certificate));

test('a key that is not extractable cannot be read, wrapped, changed, copied or searched for into a weaker one', async () => {
  const wrapping = await alice.secret(WRAPS);
  const value = randomBytes(32);
  const handles = [
    await alice.secret({ ...STORED, SENSITIVE: false }),
    await alice.create({ ...AES, VALUE: value, SENSITIVE: false }),
    (await alice.pair('prime256v1', { SENSITIVE: false })).privateHandle,
    await alice.create({ ...componentsOf(outsider.privateKey), SENSITIVE: false }),
  ];
  for (const handle of handles) {
    const secrets = [
      CKA.VALUE,
      CKA.PRIVATE_EXPONENT,
      CKA.PRIME_1,
      CKA.PRIME_2,
      CKA.EXPONENT_1,
      CKA.EXPONENT_2,
      CKA.COEFFICIENT,
    ];
    const asked = await alice.connection.call('getAttributes', { handle, types: secrets });
    assert.deepEqual([asked.attributes, asked.sensitive.length > 0], [[], true]);
    const all = await alice.connection.call('getAttributes', { handle, types: [] });
    assert.ok(all.attributes.some(({ type }) => type === CKA.EXTRACTABLE));
    assert.ok(all.attributes.every(({ type }) => !secrets.some((each) => each === type)));
    await refused(alice.wrap(handle, wrapping), 'not-extractable');
    await refused(alice.set(handle, { EXTRACTABLE: true }), 'attribute-read-only');
    await refused(alice.copy(handle, { EXTRACTABLE: true }), 'attribute-read-only');
    await refused(alice.copy(handle, { CLASS: CKO.DATA }), 'attribute-read-only');
    await refused(alice.wrap(await alice.copy(handle), wrapping), 'not-extractable');
  }
  assert.deepEqual(await alice.find({ VALUE: value }), []);
  await refused(alice.set(handles[1] ?? '', { VALUE: value }), 'attribute-read-only');
  await refused(alice.copy(handles[1] ?? '', { VALUE_LEN: 16 }), 'attribute-read-only');
  await refused(alice.secret({ VALUE_LEN: 2 }, CKM.GENERIC_SECRET_KEY_GEN), 'key-size');
  await refused(alice.secret({ EXTRACTABLE: true, NEVER_EXTRACTABLE: true }), 'attribute-read-only');
  await destroy(handles[3] ?? '');
});

test('restrictions that are added later hold for every message and every copy, and cannot be undone', async () => {
  const wrappingHandle = await alice.secret({ ...STORED, ...WRAPS });
  for (const TOKEN of [true, false]) {
    const handle = await alice.secret({ TOKEN, ...READABLE });
    await alice.set(handle, { SENSITIVE: true });
    assert.equal(await alice.get(handle, 'VALUE'), undefined);
    await refused(alice.set(handle, { SENSITIVE: false }), 'attribute-read-only');
    await alice.set(handle, { EXTRACTABLE: false });
    await refused(
      alice.connection.call('wrapKey', { handle, wrappingHandle, mechanism: 2 }),
      'not-extractable',
    );
    const copy = await alice.copy(handle, STORED);
    await refused(alice.wrap(copy, wrappingHandle), 'not-extractable');
    assert.deepEqual(
      [await alice.flag(copy, 'NEVER_EXTRACTABLE'), await alice.flag(copy, 'ALWAYS_SENSITIVE')],
      [false, false],
    );
    await alice.set(copy, { ENCRYPT: false });
    await refused(
      alice.connection.call('encrypt', { handle: copy, plaintext: BLOCK, aad: BLOCK }),
      'key-usage',
    );
  }
});

test('wrap, then decrypt: no key does both, whatever its template or later changes say', async () => {
  const target = await alice.secret({ EXTRACTABLE: true });
  await refused(alice.wrap(target, await alice.secret({ ...WRAPS, DECRYPT: true })), 'key-usage');
  await refused(alice.set(await alice.secret(), { WRAP: true }), 'attribute-read-only');
  const wrapping = await alice.secret(WRAPS);
  const wrapped = await alice.wrap(target, wrapping, KW);
  await alice.set(wrapping, { WRAP: false, UNWRAP: false });
  await refused(alice.set(wrapping, { DECRYPT: true }), 'attribute-read-only');
  await refused(alice.copy(wrapping, { DECRYPT: true }), 'prohibited');
  for (const mechanism of [
    { type: CKM.AES_ECB },
    { type: CKM.AES_CBC, iv: BLOCK },
    { type: CKM.AES_CTR, iv: BLOCK, counterBits: 32 },
  ]) {
    await refused(alice.decrypt(wrapping, mechanism, wrapped.subarray(0, 16)), 'key-usage');
    await refused(alice.encrypt(wrapping, mechanism, BLOCK), 'key-usage');
    await refused(alice.wrap(target, await alice.secret(WRAPS), mechanism), 'mechanism');
  }
  await refused(alice.decrypt(await alice.secret(), KW, wrapped), 'mechanism');
});

test('a private key that unwraps neither decrypts nor signs', async () => {
  const wrapped = await alice.wrap(
    await alice.secret({ EXTRACTABLE: true }),
    await alice.create(componentsOf(outsider.publicKey)),
    OAEP,
  );
  for (const also of [{ DECRYPT: true }, { SIGN: true }]) {
    const both = await alice.create({ ...componentsOf(outsider.privateKey), UNWRAP: true, ...also });
    await refused(alice.unwrap(wrapped, both, AES, OAEP), 'key-usage');
    await destroy(both);
  }
  const handle = await alice.create({ ...componentsOf(outsider.privateKey), UNWRAP: true });
  await refused(alice.decrypt(handle, OAEP, wrapped), 'key-usage');
  await refused(alice.sign(handle, { type: CKM.RSA_PKCS }, BLOCK), 'key-usage');
  await refused(alice.set(handle, { SIGN: true }), 'attribute-read-only');
  await alice.unwrap(wrapped, handle, AES, OAEP);
  await destroy(handle);
});

test('PKCS #1 v1.5 decrypts only with a key that names it and never unwraps, and reports no wrong padding', async () => {
  const mechanism = { type: CKM.RSA_PKCS };
  const named = { ...componentsOf(outsider.privateKey), ALLOWED_MECHANISMS: CKM.RSA_PKCS };
  const key = outsider.publicKey;
  const ciphertext = publicEncrypt({ key, padding: constants.RSA_PKCS1_PADDING }, BLOCK);
  const plain = await alice.create(componentsOf(outsider.privateKey));
  const unwraps = await alice.create({ ...named, UNWRAP: true });
  const decrypts = await alice.create({ ...named, UNWRAP: true, DECRYPT: true });
  await refused(alice.decrypt(plain, mechanism, ciphertext), 'mechanism');
  await refused(alice.set(plain, { ALLOWED_MECHANISMS: CKM.RSA_PKCS }), 'attribute-read-only');
  await refused(alice.decrypt(unwraps, mechanism, ciphertext), 'key-usage');
  for (const each of [unwraps, decrypts])
    await refused(alice.unwrap(ciphertext, each, AES, mechanism), 'mechanism');
  assert.deepEqual(await alice.decrypt(decrypts, mechanism, ciphertext), BLOCK);
  const wrong = publicEncrypt({ key, padding: constants.RSA_NO_PADDING }, Buffer.alloc(256, 1));
  assert.deepEqual(
    await alice.decrypt(decrypts, mechanism, wrong),
    await alice.decrypt(decrypts, mechanism, wrong),
  );
});

test('under a template, a key does not come back with weaker attributes, another usage, or a part of its bytes', async () => {
  const UNWRAP_TEMPLATE = nested({ ...AES, EXTRACTABLE: false, UNWRAP: false });
  for (const TOKEN of [true, false]) {
    const wrapping = await alice.secret({ ...STORED, ...WRAPS, UNWRAP_TEMPLATE });
    await alice.connection.call('shareKey', { handle: wrapping, user: 'bob' });
    const handle = await alice.secret({ TOKEN, EXTRACTABLE: true });
    const wrapped = await alice.wrap(handle, wrapping);
    await destroy(handle);
    for (const user of [alice, bob])
      for (const weaker of [
        READABLE,
        { EXTRACTABLE: true },
        WRAPS,
        GENERIC,
        { VALUE_LEN: 1 },
        { CLASS: CKO.DATA },
      ])
        await refused(user.unwrap(wrapped, wrapping, { ...AES, TOKEN, ...weaker }), 'template-inconsistent');
    const short = {
      wrapped,
      wrappingHandle: wrapping,
      mechanism: 3,
      label: 'k',
      usage: 0,
      extractable: false,
    };
    for (const weaker of [{ extractable: true }, { usage: keyUsages.indexOf('wrap') }])
      await refused(alice.connection.call('unwrapKey', { ...short, ...weaker }), 'template-inconsistent');
    await alice.connection.call('unwrapKey', short);
    assert.equal(await alice.flag(await alice.unwrap(wrapped, wrapping, {}), 'NEVER_EXTRACTABLE'), false);
  }
});

test('a wrapped P-256 key is read as a generic secret only if no template forbids it', async () => {
  const asPrivate = { CLASS: CKO.PRIVATE_KEY, KEY_TYPE: CKK.EC };
  const { privateHandle } = await alice.pair('prime256v1', { EXTRACTABLE: true });
  const strict = await alice.secret({ ...WRAPS, UNWRAP_TEMPLATE: nested(asPrivate) });
  const wrapped = await alice.wrap(privateHandle, strict);
  await alice.unwrap(wrapped, strict, asPrivate);
  await refused(alice.unwrap(wrapped, strict, { ...GENERIC, ...READABLE }), 'template-inconsistent');
  const open = await alice.secret(WRAPS);
  const revealed = await alice.unwrap(await alice.wrap(privateHandle, open), open, {
    ...GENERIC,
    ...READABLE,
  });
  assert.ok(await alice.get(revealed, 'VALUE'));
});

test('a template for wrapping keys never yields a key that decrypts', async () => {
  const root = await alice.secret({ ...WRAPS, UNWRAP_TEMPLATE: nested({ ...AES, ...WRAPS }) });
  const wrapped = await alice.wrap(await alice.secret({ ...WRAPS, EXTRACTABLE: true }), root);
  await refused(alice.unwrap(wrapped, root, { DECRYPT: true }), 'template-inconsistent');
  await refused(alice.set(await alice.unwrap(wrapped, root, {}), { DECRYPT: true }), 'attribute-read-only');
});

test('the temporary key of RSA-AES key wrap is never unwrapped alone', async () => {
  const { publicHandle, privateHandle } = await alice.pair('rsa', { ...STORED, UNWRAP: true }, STORED);
  const handle = await alice.secret({ EXTRACTABLE: true });
  const wrapped = await alice.wrap(handle, publicHandle, RSA_AES);
  await refused(alice.unwrap(wrapped.subarray(0, 256), privateHandle, AES, OAEP), 'wrapped-key');
  await alice.unwrap(wrapped, privateHandle, AES, RSA_AES);
  await alice.unwrap(await alice.wrap(handle, publicHandle, OAEP), privateHandle, AES, OAEP);
});

test('under a derive template, no point and no copy of the private key gives a weaker key', async () => {
  const point = () =>
    generateKeyPairSync('ec', { namedCurve: 'prime256v1' }).publicKey.export({ format: 'raw-public' });
  const DERIVE_TEMPLATE = nested({ ...AES, EXTRACTABLE: false, UNWRAP: false });
  for (const TOKEN of [true, false]) {
    const { privateHandle } = await alice.pair('prime256v1', { TOKEN, DERIVE: true, DERIVE_TEMPLATE });
    await refused(alice.copy(privateHandle, { DERIVE_TEMPLATE: '' }), 'attribute-read-only');
    await refused(alice.set(privateHandle, { DERIVE_TEMPLATE: '' }), 'attribute-read-only');
    for (const parent of [privateHandle, await alice.copy(privateHandle, STORED)]) {
      for (const weaker of [READABLE, { EXTRACTABLE: true }, WRAPS, GENERIC])
        await refused(alice.derive(parent, point(), weaker), 'template-inconsistent');
      await alice.derive(parent, point(), {});
    }
  }
});

test('a readable session key is read with a receipt once it has a stored copy', async () => {
  const handle = await alice.secret(READABLE);
  await alice.get(handle, 'VALUE');
  const copy = await alice.copy(handle, STORED);
  assert.equal((await alice.receipts(copy)).length, 0);
  await alice.get(handle, 'VALUE');
  assert.equal((await alice.receipts(copy)).length, 1);
});

test('every wrap and every read in clear has a receipt, under the lineage of the original', async () => {
  const known = await alice.create({ ...AES, ...WRAPS, VALUE: randomBytes(32) });
  for (const TOKEN of [true, false]) {
    const handle = await alice.secret({ TOKEN, EXTRACTABLE: true });
    assert.equal(await alice.get(handle, 'VALUE'), undefined);
    const copy = await alice.copy(handle);
    await alice.wrap(copy, known);
    const [stated] = (await alice.receipts(handle)).map(statement);
    assert.ok(stated?.type === 'export');
    assert.equal(stated.lineage, (await alice.connection.call('describeKey', { handle })).key.lineage);
    const deletion = (await destroy(handle)).receipt;
    if (TOKEN) assert.partialDeepStrictEqual(statement(deletion), { copies: [copy] });
    await destroy(copy);
    const open = await alice.create({ ...AES, ...WRAPS, VALUE: randomBytes(32) });
    const readable = await alice.wrap(await alice.secret({ TOKEN, ...READABLE }), open);
    const again = await alice.unwrap(readable, open, { ...AES, ...READABLE });
    assert.equal((await alice.get(again, 'VALUE'))?.length, 32);
    assert.equal((await alice.receipts(again)).length, 1);
  }
  const handle = await alice.secret({ ...STORED, ...READABLE });
  await alice.connection.call('shareKey', { handle, user: 'bob' });
  assert.equal(await bob.get(handle, 'VALUE'), undefined);
  await refused(bob.wrap(handle, await bob.secret(WRAPS)), 'not-allowed');
  await refused(bob.copy(handle), 'not-allowed');
  await refused(bob.set(handle, { LABEL: 'mine' }), 'not-allowed');
  await refused(alice.copy(handle, { TOKEN: false }), 'attribute-read-only');
  assert.deepEqual(await alice.get(handle, 'VALUE'), await alice.get(handle, 'VALUE'));
  assert.deepEqual(
    (await alice.receipts(handle)).map(statement).map((each) => each.type === 'export' && each.mechanism),
    ['CLEAR'],
  );
});

test('ECDH refuses points off the curve, short hidden keys, and keys weaker than the template of its private key', async () => {
  const { privateHandle } = await alice.pair('prime256v1', {
    DERIVE: true,
    DERIVE_TEMPLATE: nested({ EXTRACTABLE: false }),
  });
  const pointOn = (namedCurve: string) =>
    generateKeyPairSync('ec', { namedCurve }).publicKey.export({ format: 'raw-public' });
  const point = pointOn('prime256v1');
  for (const wrong of [
    Buffer.of(0),
    Buffer.concat([Buffer.of(4), Buffer.alloc(64)]),
    pointOn('secp256k1'),
    pointOn('secp384r1'),
  ])
    await refused(alice.derive(privateHandle, wrong, GENERIC), 'mechanism-parameter');
  await refused(alice.derive(privateHandle, point, { ...GENERIC, ...READABLE }), 'template-inconsistent');
  await refused(alice.derive(privateHandle, point, { ...GENERIC, VALUE_LEN: 1 }), 'template-inconsistent');
  assert.equal(await alice.flag(await alice.derive(privateHandle, point, AES), 'NEVER_EXTRACTABLE'), false);
  await refused(alice.derive((await alice.pair('prime256v1')).privateHandle, point, AES), 'key-usage');
  await refused(alice.derive(await alice.secret({ DERIVE: true }), point, AES), 'key-type');
});

test('a key of a key store has no other mechanism, and cannot be given one', async () => {
  const { handle } = (
    await alice.connection.call('generateKey', {
      label: 'k',
      usage: keyUsages.indexOf('kms'),
      extractable: true,
    })
  ).key;
  await refused(alice.encrypt(handle, { type: CKM.AES_ECB }, BLOCK), 'key-usage');
  await refused(alice.sign(handle, { type: CKM.SHA256_HMAC }, BLOCK), 'key-type');
  await refused(alice.wrap(handle, handle), 'key-usage');
  await refused(alice.set(handle, { ENCRYPT: true }), 'prohibited');
  await refused(alice.copy(handle), 'prohibited');
  const wrapping = await alice.secret({ ...WRAPS, UNWRAP_TEMPLATE: nested(AES) });
  await refused(alice.unwrap(await alice.wrap(handle, wrapping), wrapping, GENERIC), 'template-inconsistent');
});

test('the host is given every stored key that others may know without a receipt', async () => {
  const { privateHandle, publicHandle } = await alice.pair('prime256v1', { ...STORED, DERIVE: true }, STORED);
  const handles = [
    privateHandle,
    await alice.create({ ...componentsOf(outsider.publicKey), ...STORED }),
    await alice.copy(await alice.create({ ...AES, VALUE: randomBytes(16) }), STORED),
    await alice.create({ ...componentsOf(generateKeyPairSync('ed25519').privateKey), ...STORED }),
    await alice.derive(privateHandle, (await alice.get(publicHandle, 'EC_POINT')) ?? BLOCK, {
      ...STORED,
      KEY_TYPE: CKK.AES,
    }),
    await alice.copy(await alice.secret(READABLE), { ...STORED, EXTRACTABLE: false }),
  ];
  const { keys } = await hsm.asked.call('unwrapped', { after: '' });
  assert.deepEqual(
    handles.map((handle) => keyOrigins[keys.find((each) => each.handle === handle)?.origin ?? -1]),
    [undefined, undefined, 'imported', 'imported', 'derived', 'readable'],
  );
});
