/** What an HSM computes for each kind of key, and the templates, parameters and sizes that it refuses. */
import assert from 'node:assert/strict';
import {
  constants,
  createCipheriv,
  createHmac,
  generateKeyPairSync,
  hash,
  randomBytes,
  verify,
} from 'node:crypto';
import { test } from 'node:test';
import { attributesOf, fromTemplate } from '../../../src/keys/hsm/objects/attributes.ts';
import { RsaGenerator } from '../../../src/keys/hsm/objects/generate.ts';
import { type AttributeValues, templateOf } from '../../../src/keys/hsm/protocol/attributes.ts';
import type { HsmErrorCode } from '../../../src/keys/hsm/protocol/errors.ts';
import { MAX_AAD, MAX_PLAINTEXT } from '../../../src/keys/hsm/protocol/messages.ts';
import { MAX_OBJECT_SIZE, wrapMechanisms } from '../../../src/keys/hsm/protocol/values.ts';
import { CKA, CKD_NULL, CKG, CKK, CKM, CKO } from '../../../src/keys/pkcs11/constants.ts';
import { activeHsm, openSession } from '../../support/hsm-calls.ts';
import {
  AES,
  componentsOf,
  GENERIC,
  KW,
  nested,
  OAEP,
  onCurve,
  READABLE,
  SHA256,
  WRAPS,
} from '../../support/hsm-objects.ts';

const { local, hsm, call, generate, objects } = await activeHsm();
const bytes = (length: number) => Buffer.alloc(length, 1);
const data = bytes(32);
const secret = randomBytes(16);
const none = bytes(0);

const pairs = {
  rsa: generateKeyPairSync('rsa', { modulusLength: 2048 }),
  ec: generateKeyPairSync('ec', { namedCurve: 'P-256' }),
  edwards: generateKeyPairSync('ed25519'),
};
type Kind = keyof typeof pairs;
const privateKey = (kind: Kind, values: AttributeValues = {}) =>
  objects.create({ ...componentsOf(pairs[kind].privateKey), ...values });
const publicKey = (kind: Kind, values: AttributeValues = {}) =>
  objects.create({ ...componentsOf(pairs[kind].publicKey), ...values });
const point = pairs.ec.publicKey.export({ format: 'raw-public' });

const rsa = await privateKey('rsa', READABLE);
const ec = await privateKey('ec', { DERIVE: true });
const aes = await objects.create({ ...AES, VALUE: secret, TOKEN: true });
const mac = await objects.create({ ...GENERIC, VALUE: secret });
const wrapping = await objects.secret({ ...WRAPS, TOKEN: true });
const dataKey = await generate('data');
const kmsKey = await generate('kms');

const HMAC = { type: CKM.SHA256_HMAC };
const ECB = { type: CKM.AES_ECB };
const GCM = { type: CKM.AES_GCM, iv: bytes(12), tagBits: 128 };
const CTR = { type: CKM.AES_CTR, iv: bytes(16), counterBits: 32 };
const PSS = { type: CKM.SHA256_RSA_PKCS_PSS, ...SHA256, saltLength: 32 };
const CERTIFICATE = { CLASS: CKO.CERTIFICATE, CERTIFICATE_TYPE: 0, VALUE: data };
const OVERSIZED = { ID: bytes(MAX_OBJECT_SIZE + 1) };

for (const [name, kind, mechanism, digest, options] of [
  ['PKCS #1 v1.5', 'rsa', { type: CKM.SHA256_RSA_PKCS }, 'sha256', {}],
  ['PSS', 'rsa', PSS, 'sha256', { padding: constants.RSA_PKCS1_PSS_PADDING }],
  ['ECDSA', 'ec', { type: CKM.ECDSA_SHA256 }, 'sha256', { dsaEncoding: 'ieee-p1363' }],
  ['Ed25519', 'edwards', { type: CKM.EDDSA }, null, {}],
] as const)
  test(`${name} agrees with OpenSSL, and a signature is valid only for its message`, async () => {
    const signing = await privateKey(kind);
    const verifying = await publicKey(kind);
    const signature = await objects.sign(signing, mechanism, data);
    assert.ok(verify(digest, data, { key: pairs[kind].publicKey, ...options }, signature));
    await objects.verify(verifying, mechanism, data, signature);
    if (digest) await objects.verify(verifying, mechanism, hash(digest, data, 'buffer'), signature, true);
    await assert.rejects(objects.verify(verifying, mechanism, secret, signature), {
      code: 'invalid-signature',
    });
    await assert.rejects(objects.verify(verifying, mechanism, data, signature.subarray(1)), {
      code: 'signature-length',
    });
  });

test('HMAC, CTR, GCM and check values agree with OpenSSL', async () => {
  assert.deepEqual(await objects.sign(mac, HMAC, data), createHmac('sha256', secret).update(data).digest());
  assert.deepEqual(
    await objects.encrypt(aes, CTR, data),
    createCipheriv('aes-128-ctr', secret, CTR.iv).update(data),
  );
  const gcm = createCipheriv('aes-128-gcm', secret, GCM.iv);
  assert.deepEqual(
    await objects.encrypt(aes, GCM, data),
    Buffer.concat([gcm.update(data), gcm.final(), gcm.getAuthTag()]),
  );
  const zeroBlock = createCipheriv('aes-128-ecb', secret, null).update(Buffer.alloc(16));
  assert.deepEqual(await objects.get(aes, 'CHECK_VALUE'), zeroBlock.subarray(0, 3));
});

test('a wrapped RSA key comes back with the same components, and only as an RSA key', async () => {
  const wrapped = await objects.wrap(rsa, wrapping);
  const unwrap = (KEY_TYPE: number) =>
    objects.unwrap(wrapped, wrapping, { CLASS: CKO.PRIVATE_KEY, KEY_TYPE, ...READABLE });
  assert.deepEqual(
    await objects.get(await unwrap(CKK.RSA), 'PRIME_1'),
    componentsOf(pairs.rsa.privateKey).PRIME_1,
  );
  await assert.rejects(unwrap(CKK.EC), { code: 'wrapped-key' });
});

test('the value of a certificate is not sensitive, even for another user', async () => {
  const handle = await objects.create({ ...CERTIFICATE, TOKEN: true });
  const reply = await openSession(local, 'bob').call('getAttributes', { handle, types: [CKA.VALUE] });
  assert.deepEqual([reply.attributes.length, reply.sensitive], [1, []]);
});

test('a read-only attribute can be set to the value that it has', async () => {
  await objects.set(mac, { ...GENERIC, LABEL: 'renamed' });
  assert.deepEqual(await objects.find({ LABEL: 'renamed' }), [mac]);
});

const agree = (kdf: number, publicData: Uint8Array) =>
  call('deriveKey', { handle: ec, mechanism: { type: CKM.ECDH1_DERIVE, kdf, publicData }, template: [] });
const trust = (values: AttributeValues) =>
  call('trustKey', { handle: '', template: templateOf(values), trusted: true });
const tooLong = bytes(MAX_AAD + 1);
const message = { handle: kmsKey, plaintext: data, sealed: data, iv: GCM.iv, aad: none, check: false };
const longContext = { ...message, aad: tooLong };
const destination = { destinationHandle: kmsKey, destinationAad: none };

const refusals: Partial<Record<HsmErrorCode, Record<string, () => Promise<unknown>>>> = {
  'attribute-type': {
    'an attribute of another class in a new key': () => objects.secret({ ISSUER: 'a' }),
    'an attribute of another class in a change': () => objects.set(aes, { ISSUER: 'a' }),
  },
  'attribute-value': {
    'an oversized template': () => objects.secret(OVERSIZED),
    'an oversized search': () => objects.find(OVERSIZED),
    'an oversized search for a key to trust': () => trust(OVERSIZED),
    'a change that makes an object too large': () => objects.set(aes, { ID: bytes(MAX_OBJECT_SIZE) }),
    'a flag of two bytes': () => objects.secret({ SIGN: bytes(2) }),
    'a label with an escape sequence': () => objects.secret({ LABEL: '\x1b[2J' }),
    'a malformed date': () => objects.secret({ END_DATE: 'tomorrow' }),
    'an unknown class': () => objects.create({ CLASS: 99 }),
    'a certificate that is not X.509': () => objects.create({ ...CERTIFICATE, CERTIFICATE_TYPE: 1 }),
    'a key that asks for a login before each use': () => privateKey('ec', { ALWAYS_AUTHENTICATE: true }),
    'an imported AES key of 17 bytes': () => objects.create({ ...AES, VALUE: bytes(17) }),
    'a public AES key': () => publicKey('ec', { KEY_TYPE: CKK.AES }),
    'a point off the curve': () => publicKey('ec', { EC_POINT: Buffer.alloc(65, 4) }),
    'the point at infinity': () => publicKey('ec', { EC_POINT: Buffer.of(0) }),
    'a short Ed25519 seed': () => privateKey('edwards', { VALUE: bytes(31) }),
    'a scalar above the order of its curve': () => privateKey('ec', { VALUE: Buffer.alloc(32, 0xff) }),
    'an imported RSA key with the exponent 1': () => publicKey('rsa', { PUBLIC_EXPONENT: Buffer.of(1) }),
    'an RSA key with a wrong prime': () => privateKey('rsa', { PRIME_1: bytes(128) }),
    'a new RSA key with the exponent 3': () => objects.pair('rsa', {}, { PUBLIC_EXPONENT: Buffer.of(3) }),
  },
  'attribute-read-only': { 'a template that claims a history': () => objects.secret({ LOCAL: true }) },
  'template-incomplete': {
    'a certificate without a value': () => objects.create({ ...CERTIFICATE, VALUE: undefined }),
  },
  'template-inconsistent': {
    'an attribute with two values': () =>
      call('setAttributes', { handle: mac, template: ['a', 'b'].flatMap((ID) => templateOf({ ID })) }),
    'a key type that the mechanism does not generate': () => objects.secret(GENERIC),
    'a stored object that could never be deleted': () =>
      objects.secret({ TOKEN: true, DESTROYABLE: false, MODIFIABLE: false }),
    'a derived key that decrypts, if its parent yields wrapping keys': async () => {
      const parent = await privateKey('ec', { DERIVE: true, DERIVE_TEMPLATE: nested(WRAPS) });
      return objects.derive(parent, point, { ...AES, DECRYPT: true });
    },
    'a short form of unwrapping that contradicts the template': async () => {
      const wrappingHandle = await objects.secret({
        ...WRAPS,
        UNWRAP_TEMPLATE: nested({ EXTRACTABLE: false }),
      });
      const wrapped = await objects.wrap(await objects.secret(READABLE), wrappingHandle);
      const mechanism = wrapMechanisms.indexOf('AES_KWP');
      return call('unwrapKey', {
        wrapped,
        wrappingHandle,
        mechanism,
        label: 'k',
        usage: 0,
        extractable: true,
      });
    },
  },
  curve: { 'a curve of another key type': () => objects.pair('prime256v1', {}, onCurve('ed25519')) },
  'key-size': {
    'a new RSA key of 1,024 bits': () => objects.pair('rsa', {}, { MODULUS_BITS: 1024 }),
    'a key of 17 bytes under key wrap without padding': async () =>
      objects.wrap(await objects.create({ ...GENERIC, ...READABLE, VALUE: bytes(17) }), wrapping, KW),
    'AES-128 in the short form of encryption': () => call('encrypt', { ...message, handle: aes }),
  },
  'key-type': { 'HMAC with an AES key': () => objects.sign(aes, HMAC, data) },
  'key-usage': {
    'the short form of encryption without CKA_ENCRYPT': async () =>
      call('encrypt', { ...message, handle: await objects.secret({ TOKEN: true, ENCRYPT: false }) }),
  },
  mechanism: { 'signing with a cipher': () => objects.sign(aes, ECB, data) },
  'mechanism-parameter': {
    'ECB with an IV': () => objects.encrypt(aes, { ...ECB, iv: bytes(16) }, data),
    'CBC with a short IV': () => objects.encrypt(aes, { type: CKM.AES_CBC, iv: bytes(15) }, data),
    'CTR with a counter that is longer than a block': () =>
      objects.encrypt(aes, { ...CTR, counterBits: 129 }, data),
    'GCM with a long IV': () => objects.encrypt(aes, { ...GCM, iv: bytes(129) }, data),
    'GCM with an IV of zeros': () => objects.encrypt(aes, { ...GCM, iv: Buffer.alloc(12) }, data),
    'GCM with a short tag': () => objects.encrypt(aes, { ...GCM, tagBits: 64 }, data),
    'GCM with too much associated data': () => objects.encrypt(aes, { ...GCM, aad: tooLong }, data),
    'OAEP without a hash': () => objects.decrypt(rsa, { type: OAEP.type }, data),
    'OAEP with two hashes': () => objects.decrypt(rsa, { ...OAEP, mgf: CKG.MGF1_SHA1 }, data),
    'PSS with another hash than that of its mechanism': () =>
      objects.sign(rsa, { ...PSS, hash: CKM.SHA384 }, data),
    'PSS with a salt that does not fit': () => objects.sign(rsa, { ...PSS, saltLength: 223 }, data),
    'HMAC of a digest': () => objects.sign(mac, HMAC, data, true),
    'ECDH with a key derivation function': () => agree(CKD_NULL + 1, point),
    'ECDH without a point': () => agree(CKD_NULL, none),
  },
  'data-length': {
    'a digest of the wrong size': () => objects.sign(rsa, PSS, bytes(31), true),
    'a part of a block without padding': () => objects.encrypt(aes, ECB, bytes(15)),
    'a plaintext that overflows the counter': () => objects.encrypt(aes, { ...CTR, counterBits: 1 }, data),
    'an oversized plaintext': () => objects.encrypt(aes, GCM, bytes(MAX_PLAINTEXT + 1)),
  },
  'ciphertext-length': {
    'a ciphertext that is shorter than its tag': () => objects.decrypt(aes, GCM, bytes(15)),
  },
  'invalid-ciphertext': {
    'a forged GCM ciphertext': () => objects.decrypt(aes, GCM, data),
    'a truncated message of a key store': () => call('kmsDecrypt', { ...message, sealed: bytes(3) }),
  },
  prohibited: {
    'sharing a session key': () => call('shareKey', { handle: mac, user: 'admin' }),
    'deleting a key that is not destroyable': async () =>
      call('deleteKey', { handle: await objects.secret({ DESTROYABLE: false }) }),
  },
  'not-found': { 'trusting a key that does not exist': () => trust({ LABEL: 'absent' }) },
  refused: {
    'trusting several keys at once': () => trust(AES),
    'checking an operation that has no parts': () =>
      call('checkOperation', { handle: wrapping, mechanism: KW, function: CKA.WRAP }),
    'a long context in encrypt': () => call('encrypt', { ...longContext, handle: dataKey }),
    'a long context in decrypt': () => call('decrypt', { ...longContext, handle: dataKey }),
    'a long context in kmsEncrypt': () => call('kmsEncrypt', longContext),
    'a long context in kmsDecrypt': () => call('kmsDecrypt', longContext),
    'a long context in kmsGenerateDataKey': () =>
      call('kmsGenerateDataKey', { ...longContext, length: 32, withPlaintext: true }),
    'a long source context in kmsReEncrypt': () => call('kmsReEncrypt', { ...longContext, ...destination }),
    'a long destination context in kmsReEncrypt': () =>
      call('kmsReEncrypt', { ...message, ...destination, destinationAad: tooLong }),
  },
};
for (const [code, cases] of Object.entries(refusals))
  for (const [name, act] of Object.entries(cases))
    test(`${name} fails as ${code}`, () => assert.rejects(act, { code }));

test('an unknown attribute is named in a request, and is not ignored in a stored object', async () => {
  const template = [{ type: 0x7777, value: data }];
  await assert.rejects(call('createObject', { template }), { code: 'attribute-type', message: /0x7777/ });
  assert.throws(() => fromTemplate(template), { code: 'state', message: /newer version/ });
});

test('a key stops encrypting after 2^28 random IVs, and still decrypts', async (t) => {
  t.mock.method(hsm.audit, 'usesBefore', () => 2 ** 28 - 1);
  const request = { ...message, handle: await generate('data') };
  const last = await call('encrypt', request);
  await assert.rejects(call('encrypt', request), { code: 'key-usage', message: /limit of uses/ });
  assert.deepEqual((await call('decrypt', { ...request, ...last })).plaintext, data);
});

test('at most eight RSA keys wait, and none is generated for a caller that has left', async () => {
  const generator = new RsaGenerator(() => false);
  const request = () =>
    generator.generate(attributesOf({ MODULUS_BITS: 2048 }), () => {
      throw new Error('the caller has left');
    });
  const waiting = Array.from({ length: 8 }, () => assert.rejects(request(), /has left/));
  assert.throws(request, { code: 'busy' });
  await Promise.all(waiting);
});
