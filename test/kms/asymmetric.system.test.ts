/** Keys with a public key, against the openssl command and Node: what one side makes, the other takes. */
import assert from 'node:assert/strict';
import {
  constants,
  createHash,
  createPrivateKey,
  createPublicKey,
  decapsulate,
  diffieHellman,
  encapsulate,
  generateKeyPairSync,
  type KeyObject,
  publicEncrypt,
  verify,
} from 'node:crypto';
import { after, before, test } from 'node:test';
import { type KeySpecProperties, keySpecs } from '../../src/base/aws/key-specs.ts';
import { startKms, type TestKms } from '../support/kms.ts';
import { opensslSigns, opensslVerifies } from '../support/openssl.ts';
import { requirePrograms } from '../support/programs.ts';
import { wraps } from '../support/wrapping.ts';
import { FOREVER, importing } from './importing.ts';

await requirePrograms('openssl');

let kms: TestKms;
before(async () => {
  kms = await startKms();
});
after(() => kms.stop());
const { emptyKey, parameters, describe } = importing(() => kms);

const Message = Buffer.from('attack at dawn');
const digestOf = (algorithm: string) =>
  createHash(`sha${algorithm.slice(-3)}`)
    .update(Message)
    .digest();
const create = async (KeySpec: string, KeyUsage: string) =>
  (await kms.call('CreateKey', { KeySpec, KeyUsage })).KeyMetadata.KeyId;
const publicKeyOf = async (KeyId: string): Promise<Buffer> =>
  Buffer.from((await kms.call('GetPublicKey', { KeyId })).PublicKey);
const spki = (key: Uint8Array): KeyObject =>
  createPublicKey({ key: Buffer.from(key), format: 'der', type: 'spki' });
const pkcs8 = (key: KeyObject): Buffer => key.export({ format: 'der', type: 'pkcs8' });
const equal = (found: Uint8Array, expected: Uint8Array) =>
  assert.deepEqual(Buffer.from(found), Buffer.from(expected));

/** A key of this private key, brought along. */
async function imported(KeySpec: string, KeyUsage: string, key: Uint8Array, how: string): Promise<string> {
  const { KeyId } = await emptyKey({ KeySpec, KeyUsage });
  const { ImportToken, PublicKey } = await parameters(KeyId, how);
  const EncryptedKeyMaterial = wraps[how]?.(PublicKey, key);
  await kms.call('ImportKeyMaterial', { KeyId, ImportToken, EncryptedKeyMaterial, ...FOREVER });
  return KeyId;
}

const signing = ['RSA_2048', 'ECC_NIST_P256', 'ECC_NIST_P384', 'ECC_NIST_P521', 'ECC_SECG_P256K1'] as const;
for (const spec of signing)
  test(`${spec} signatures interoperate with openssl in both directions`, async () => {
    const { algorithms, curve }: KeySpecProperties = keySpecs[spec];
    const KeyId = await create(spec, 'SIGN_VERIFY');
    const publicKey = await publicKeyOf(KeyId);
    const { privateKey } =
      curve === undefined
        ? generateKeyPairSync('rsa', { modulusLength: 2048 })
        : generateKeyPairSync('ec', { namedCurve: curve });
    const own = await imported(spec, 'SIGN_VERIFY', pkcs8(privateKey), 'RSA_AES_KEY_WRAP_SHA_256');
    for (const SigningAlgorithm of algorithms.SIGN_VERIFY ?? []) {
      const raw = { SigningAlgorithm, Message };
      const digest = { SigningAlgorithm, Message: digestOf(SigningAlgorithm), MessageType: 'DIGEST' };
      const theirs = opensslSigns(pkcs8(privateKey), SigningAlgorithm, Message);
      for (const input of [raw, digest]) {
        const { Signature } = await kms.call('Sign', { KeyId, ...input });
        assert.ok(opensslVerifies(publicKey, SigningAlgorithm, Message, Signature), SigningAlgorithm);
        for (const same of [raw, digest])
          assert.equal((await kms.call('Verify', { KeyId, ...same, Signature })).SignatureValid, true);
        await kms.call('Verify', { KeyId: own, ...input, Signature: theirs });
        const wrong = await kms.error('Verify', { KeyId, ...input, Signature: theirs });
        assert.equal(wrong.code, 'KMSInvalidSignatureException');
      }
    }
  });

test('Ed25519 signs messages, and digests that it hashes again', async () => {
  const { privateKey } = generateKeyPairSync('ed25519');
  const spec = 'ECC_NIST_EDWARDS25519';
  const KeyId = await imported(spec, 'SIGN_VERIFY', pkcs8(privateKey), 'RSAES_OAEP_SHA_256');
  const raw = { KeyId, Message, SigningAlgorithm: 'ED25519_SHA_512' };
  const { Signature } = await kms.call('Sign', raw);
  assert.ok(opensslVerifies(await publicKeyOf(KeyId), raw.SigningAlgorithm, Message, Signature));
  const SigningAlgorithm = 'ED25519_PH_SHA_512';
  const digest = { KeyId, Message: digestOf(SigningAlgorithm), SigningAlgorithm, MessageType: 'DIGEST' };
  const made = await kms.call('Sign', digest);
  await kms.call('Verify', { ...digest, Signature: made.Signature });
  assert.equal((await kms.error('Verify', { ...digest, Signature })).code, 'KMSInvalidSignatureException');
  const error = await kms.error('Sign', { ...raw, Message: digest.Message, MessageType: 'PRE_HASH' });
  assert.equal(error.wireMessage, 'Message type PRE_HASH is incompatible with algorithm ED25519_SHA_512.');
});

test('Ed25519ph gives the signature of RFC 8032, section 7.3, for RAW and for PRE_HASH', async () => {
  const seed = Buffer.from('833fe62409237b9d62ec77587520911e9a759cec1d19755b7da901b96dca3d42', 'hex');
  const Signature = Buffer.from(
    '98a70222f0b8121aa9d30f813d683f809e462b469c7ff87639499bb94e6dae4131f85042463c2a355a2003d062adf5aaa10b8c61e636062aaad11c2a26083406',
    'hex',
  );
  const key = createPrivateKey({ key: seed, format: 'raw-private', asymmetricKeyType: 'ed25519' });
  const KeyId = await imported('ECC_NIST_EDWARDS25519', 'SIGN_VERIFY', pkcs8(key), 'RSAES_OAEP_SHA_256');
  const raw = { KeyId, SigningAlgorithm: 'ED25519_PH_SHA_512', Message: Buffer.from('abc') };
  const hashed = { ...raw, Message: createHash('sha512').update('abc').digest(), MessageType: 'PRE_HASH' };
  for (const input of [raw, hashed]) {
    equal((await kms.call('Sign', input)).Signature, Signature);
    await kms.call('Verify', { ...input, Signature });
  }
  // As on AWS, a DIGEST is hashed again.
  const twice = await kms.error('Verify', { ...hashed, MessageType: 'DIGEST', Signature });
  assert.equal(twice.code, 'KMSInvalidSignatureException');
  assert.equal((await kms.error('Sign', { ...raw, MessageType: 'PRE_HASH' })).code, 'ValidationException');
});

test('the private key of an ML-DSA data key pair is in seed format', async () => {
  const KeyId = await create('SYMMETRIC_DEFAULT', 'ENCRYPT_DECRYPT');
  for (const size of [44, 65, 87]) {
    const made = await kms.call('GenerateDataKeyPair', { KeyId, KeyPairSpec: `ML_DSA_${size}` });
    const der = Buffer.from(made.PrivateKeyPlaintext);
    const key = createPrivateKey({ key: der, format: 'der', type: 'pkcs8' });
    // PKCS #8 adds 22 bytes to the seed.
    assert.deepEqual([key.asymmetricKeyType, der.length], [`ml-dsa-${size}`, 22 + 32]);
    assert.ok(createPublicKey(key).equals(spki(made.PublicKey)));
    equal((await kms.call('Decrypt', { CiphertextBlob: made.PrivateKeyCiphertextBlob })).Plaintext, der);
  }
});

const shake = (size: number, ...parts: Uint8Array[]): Buffer =>
  createHash('shake256', { outputLength: size }).update(Buffer.concat(parts)).digest();

for (const spec of ['ML_DSA_44', 'ML_DSA_65', 'ML_DSA_87'] as const)
  test(`${spec} signs raw messages and EXTERNAL_MU values`, async () => {
    const KeyId = await create(spec, 'SIGN_VERIFY');
    const publicKey = spki(await publicKeyOf(KeyId));
    const SigningAlgorithm = 'ML_DSA_SHAKE_256';
    // FIPS 204, algorithm 7, line 6, of a message with an empty context.
    const hashedKey = shake(64, publicKey.export({ format: 'raw-public' }));
    const mu = shake(64, hashedKey, Buffer.of(0, 0), Message);
    const raw = { KeyId, SigningAlgorithm, Message };
    const external = { KeyId, SigningAlgorithm, Message: mu, MessageType: 'EXTERNAL_MU' };
    for (const input of [raw, external]) {
      const { Signature } = await kms.call('Sign', input);
      assert.ok(verify(null, Message, publicKey, Signature));
      for (const same of [raw, external]) await kms.call('Verify', { ...same, Signature });
      Signature[40] ^= 1;
      const error = await kms.error('Verify', { ...input, Signature });
      assert.equal(error.code, 'KMSInvalidSignatureException');
    }
    const short = await kms.error('Sign', { ...external, Message: mu.subarray(1) });
    assert.equal(short.code, 'ValidationException');
  });

for (const spec of ['ML_KEM_512', 'ML_KEM_768', 'ML_KEM_1024'])
  test(`${spec} shares a secret with any holder of its public key`, async () => {
    const KeyId = await create(spec, 'ENCAPSULATE_DECAPSULATE');
    const EncapsulationAlgorithm = 'ML_KEM';
    const { sharedKey, ciphertext } = encapsulate(spki(await publicKeyOf(KeyId)));
    const open = async (SharedSecretCiphertextBlob: Uint8Array) =>
      (await kms.call('Decapsulate', { KeyId, EncapsulationAlgorithm, SharedSecretCiphertextBlob }))
        .SharedSecret;
    equal(await open(ciphertext), sharedKey);
    const made = await kms.call('Encapsulate', { KeyId, EncapsulationAlgorithm });
    equal(await open(made.SharedSecretCiphertextBlob), made.SharedSecret);
    ciphertext[0] = (ciphertext[0] ?? 0) ^ 1;
    assert.notDeepEqual(Buffer.from(await open(ciphertext)), sharedKey);
  });

test('two parties derive one secret', async () => {
  for (const [spec, namedCurve, size] of [
    ['ECC_NIST_P256', 'P-256', 32],
    ['ECC_NIST_P384', 'P-384', 48],
    ['ECC_NIST_P521', 'P-521', 66],
  ] as const) {
    const KeyId = await create(spec, 'KEY_AGREEMENT');
    const other = generateKeyPairSync('ec', { namedCurve });
    const input = { KeyId, KeyAgreementAlgorithm: 'ECDH' };
    const PublicKey = other.publicKey.export({ format: 'der', type: 'spki' });
    const { SharedSecret } = await kms.call('DeriveSharedSecret', { ...input, PublicKey });
    assert.equal(SharedSecret.length, size);
    const publicKey = spki(await publicKeyOf(KeyId));
    equal(SharedSecret, diffieHellman({ privateKey: other.privateKey, publicKey }));
    const foreign = generateKeyPairSync('ec', { namedCurve: 'secp256k1' }).publicKey;
    for (const bad of [Buffer.of(1), foreign.export({ format: 'der', type: 'spki' })]) {
      const { code, wireMessage } = await kms.error('DeriveSharedSecret', { ...input, PublicKey: bad });
      // As in test/vectors/kms-answers.jsonl, the error has no message.
      assert.deepEqual([code, wireMessage], ['ValidationException', undefined]);
    }
  }
});

for (const [EncryptionAlgorithm, oaepHash, longest] of [
  ['RSAES_OAEP_SHA_1', 'sha1', 214],
  ['RSAES_OAEP_SHA_256', 'sha256', 190],
] as const)
  test(`${EncryptionAlgorithm} encrypts and re-encrypts`, async () => {
    const KeyId = await create('RSA_2048', 'ENCRYPT_DECRYPT');
    const symmetric = (await kms.call('CreateKey')).KeyMetadata.KeyId;
    const decrypt = async (CiphertextBlob: Uint8Array) =>
      (await kms.call('Decrypt', { KeyId, CiphertextBlob, EncryptionAlgorithm })).Plaintext;
    const Plaintext = Buffer.alloc(longest, 7);
    const { CiphertextBlob } = await kms.call('Encrypt', { KeyId, Plaintext, EncryptionAlgorithm });
    equal(await decrypt(CiphertextBlob), Plaintext);
    const key = spki(await publicKeyOf(KeyId));
    const padding = constants.RSA_PKCS1_OAEP_PADDING;
    equal(await decrypt(publicEncrypt({ key, padding, oaepHash }, Message)), Message);

    const context = { a: 'b' };
    const moved = await kms.call('ReEncrypt', {
      CiphertextBlob,
      SourceKeyId: KeyId,
      SourceEncryptionAlgorithm: EncryptionAlgorithm,
      DestinationKeyId: symmetric,
      DestinationEncryptionContext: context,
    });
    const opened = { CiphertextBlob: moved.CiphertextBlob, EncryptionContext: context };
    equal((await kms.call('Decrypt', opened)).Plaintext, Plaintext);
    const back = {
      SourceEncryptionContext: context,
      DestinationKeyId: KeyId,
      DestinationEncryptionAlgorithm: EncryptionAlgorithm,
    };
    const returned = await kms.call('ReEncrypt', { CiphertextBlob: moved.CiphertextBlob, ...back });
    equal(await decrypt(returned.CiphertextBlob), Plaintext);
    assert.equal(returned.DestinationEncryptionAlgorithm, EncryptionAlgorithm);

    const long = await kms.call('Encrypt', {
      KeyId: symmetric,
      Plaintext: Buffer.alloc(longest + 1),
      EncryptionContext: context,
    });
    const error = await kms.error('ReEncrypt', { CiphertextBlob: long.CiphertextBlob, ...back });
    assert.match(error.wireMessage ?? '', new RegExp(`cannot encrypt data larger than ${longest} bytes`));
    const bound = { KeyId, Plaintext, EncryptionAlgorithm, EncryptionContext: context };
    assert.equal((await kms.error('Encrypt', bound)).code, 'ValidationException');
  });

test('data key pairs of every spec come with their private key encrypted', async () => {
  const { KeyId, Arn } = (await kms.call('CreateKey')).KeyMetadata;
  const EncryptionContext = { for: 'pairs' };
  for (const KeyPairSpec of [
    'RSA_2048',
    'ECC_NIST_P256',
    'ECC_NIST_P384',
    'ECC_NIST_P521',
    'ECC_SECG_P256K1',
    'ECC_NIST_EDWARDS25519',
    'ML_KEM_512',
    'ML_KEM_768',
    'ML_KEM_1024',
  ]) {
    const input = { KeyId, KeyPairSpec, EncryptionContext };
    const made = await kms.call('GenerateDataKeyPair', input);
    assert.deepEqual([made.KeyId, made.KeyPairSpec], [Arn, KeyPairSpec]);
    const der = Buffer.from(made.PrivateKeyPlaintext);
    const privateKey = createPrivateKey({ key: der, format: 'der', type: 'pkcs8' });
    assert.ok(createPublicKey(privateKey).equals(spki(made.PublicKey)));
    const CiphertextBlob = made.PrivateKeyCiphertextBlob;
    equal((await kms.call('Decrypt', { CiphertextBlob, EncryptionContext })).Plaintext, der);
  }
  const input = { KeyId, KeyPairSpec: 'ML_KEM_768' };
  const hidden = await kms.call('GenerateDataKeyPairWithoutPlaintext', input);
  assert.equal('PrivateKeyPlaintext' in hidden, false);
  const CiphertextBlob = hidden.PrivateKeyCiphertextBlob;
  const { Plaintext } = await kms.call('Decrypt', { CiphertextBlob });
  const key = createPrivateKey({ key: Buffer.from(Plaintext), format: 'der', type: 'pkcs8' });
  const { sharedKey, ciphertext } = encapsulate(spki(hidden.PublicKey));
  equal(decapsulate(key, ciphertext), sharedKey);
  const refused = await kms.error('GenerateDataKeyPair', { KeyId, KeyPairSpec: 'SM2' });
  assert.equal(refused.code, 'UnsupportedOperationException');
});

test('private keys that match the key spec are imported with every wrapping that fits them', async () => {
  const p256 = generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey;
  const k256 = generateKeyPairSync('ec', { namedCurve: 'secp256k1' }).privateKey;
  const ids = new Map<string, string>();
  for (const how of Object.keys(wraps)) {
    const KeyId = await imported('ECC_NIST_P256', 'KEY_AGREEMENT', pkcs8(p256), how);
    assert.equal((await describe(KeyId)).KeyState, 'Enabled');
    equal(await publicKeyOf(KeyId), createPublicKey(p256).export({ format: 'der', type: 'spki' }));
    ids.set(how, KeyId);
  }
  const rsa = generateKeyPairSync('rsa', { modulusLength: 1024 }).privateKey;
  const how = 'RSA_AES_KEY_WRAP_SHA_1';
  for (const [spec, key] of [
    ['ECC_NIST_P256', pkcs8(k256)],
    ['ECC_SECG_P256K1', pkcs8(p256)],
    ['ECC_NIST_P256', Buffer.alloc(32, 1)],
    ['RSA_2048', pkcs8(rsa)],
    ['RSA_2048', pkcs8(p256)],
  ] as const)
    await assert.rejects(imported(spec, 'SIGN_VERIFY', key, how), (error: { wireMessage?: string }) => {
      assert.match(error.wireMessage ?? '', new RegExp(`not a private key of key spec ${spec}`));
      return true;
    });
});

test('requesting the public key of a symmetric key fails', async () => {
  const { KeyId } = (await kms.call('CreateKey')).KeyMetadata;
  assert.equal((await kms.error('GetPublicKey', { KeyId })).code, 'UnsupportedOperationException');
});

test('other calls are answered while an RSA key is made', async () => {
  const { KeyId } = (await kms.call('CreateKey')).KeyMetadata;
  const order: string[] = [];
  const slow = create('RSA_4096', 'SIGN_VERIFY').then(() => order.push('RSA'));
  for (const operation of ['Encrypt', 'Encrypt']) {
    await kms.call(operation, { KeyId, Plaintext: Message });
    order.push(operation);
  }
  const pair = await create('ECC_NIST_P256', 'SIGN_VERIFY');
  await kms.call('Sign', { KeyId: pair, Message, SigningAlgorithm: 'ECDSA_SHA_256' });
  order.push('Sign');
  await slow;
  assert.deepEqual(order, ['Encrypt', 'Encrypt', 'Sign', 'RSA']);
});
