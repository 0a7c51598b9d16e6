/**
 * The engine does not trust the API process: it checks each use against the binding, although the API process
 * has done so.
 */
import assert from 'node:assert/strict';
import { generateKeyPairSync, hash, randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { ed25519ph } from '@noble/curves/ed25519.js';
import { supportedSpec } from '../../../src/base/aws/key-specs.ts';
import { families } from '../../../src/keys/engine/algorithms/families.ts';
import { privateBytes } from '../../../src/keys/engine/algorithms/key-pair.ts';
import { type Binding, encodeBinding } from '../../../src/keys/engine/protocol/binding.ts';
import { sealToken } from '../../../src/keys/engine/tokens.ts';
import { accessKeyBinding, createKey, keyBinding } from '../../support/bindings.ts';
import { localEngine } from '../../support/local-engine.ts';

const { call, domain } = localEngine();
await call('loadDomain', await call('createDomain', { dev: false }));

const bind = (facts: Partial<Binding>) => encodeBinding({ ...keyBinding, ...facts });
const create = (keySpec: string, usage: string) => createKey({ call }, { ...keyBinding, keySpec, usage });
/** Returns an authentic token, whether or not the secret fits the binding. */
function holding(secret: Buffer, facts: Partial<Binding>) {
  const binding = bind(facts);
  return {
    binding,
    token: sealToken(domain.state.current, facts.kind ?? 'key-material', binding, secret, randomBytes(12)),
  };
}

const rsaSecret = privateBytes(generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey);
const rsa = holding(rsaSecret, { keySpec: 'RSA_2048' });
const rsaSigning = holding(rsaSecret, { keySpec: 'RSA_2048', usage: 'SIGN_VERIFY' });
const aes = await create('SYMMETRIC_DEFAULT', 'ENCRYPT_DECRYPT');
const hmac = await create('HMAC_256', 'GENERATE_VERIFY_MAC');
const ecdh = await create('ECC_NIST_P256', 'KEY_AGREEMENT');
const ecdsa = await create('ECC_NIST_P256', 'SIGN_VERIFY');
const ed25519 = await create('ECC_NIST_EDWARDS25519', 'SIGN_VERIFY');
const mlDsa = await create('ML_DSA_44', 'SIGN_VERIFY');
const mlKem = await create('ML_KEM_768', 'ENCAPSULATE_DECAPSULATE');

const message = Buffer.from('a message');
const context = Buffer.alloc(4);
const signing = { ...ecdsa, algorithm: 'ECDSA_SHA_256', type: 'RAW', message };
const oaep = { ...rsa, algorithm: 'RSAES_OAEP_SHA_256' };
const importKey = {
  kind: 'import-key',
  keySpec: 'RSA_2048',
  usage: 'RSAES_OAEP_SHA_256',
  origin: 'EXTERNAL',
} as const;

function importInto(facts: Partial<Binding>) {
  const { binding: importBinding, token: importToken } = holding(rsaSecret, importKey);
  const binding = bind({ origin: 'EXTERNAL', ...facts });
  return call('importMaterial', {
    binding,
    importBinding,
    importToken,
    wrapped: message,
    known: [],
    existing: false,
  });
}
const sealPassword = (facts: Partial<Binding>) =>
  call('sealStoreCredential', {
    binding: bind({ kind: 'store-credential', keySpec: '', ...facts }),
    password: 'a Passw0rd',
  });
const dataKeyPair = (keyPairSpec: string) =>
  call('generateDataKeyPair', { ...aes, keyPairSpec, context, withPlaintext: false });

/** The attempts, by the reason for their refusal. */
const refusals: Record<string, Record<string, () => Promise<unknown>>> = {
  'the key material does not support this operation': {
    'a MAC under an encryption key': () => call('generateMac', { ...aes, message }),
    'a MAC under a short key': () =>
      call('generateMac', { ...holding(randomBytes(31), hmac.facts), message }),
    'encryption under an HMAC key': () => call('encrypt', { ...hmac, plaintext: message, context }),
    'encryption under a short key': () =>
      call('encrypt', { ...holding(randomBytes(16), aes.facts), plaintext: message, context }),
    'decryption with a signing key': () =>
      call('rsaDecrypt', { ...oaep, ...rsaSigning, ciphertext: message, check: false }),
    'a signature by a key for key agreement': () => call('sign', { ...signing, ...ecdh }),
    'a signature with the algorithm of another curve': () =>
      call('sign', { ...signing, algorithm: 'ECDSA_SHA_384' }),
  },
  'a message has 1 to 4,096 bytes': {
    'a MAC of nothing': () => call('generateMac', { ...hmac, message: Buffer.alloc(0) }),
    'a MAC of 4,097 bytes': () => call('generateMac', { ...hmac, message: Buffer.alloc(4097) }),
  },
  'the algorithm takes no such message': {
    'a signature of nothing': () => call('sign', { ...signing, message: Buffer.alloc(0) }),
    'a signature of 4,097 bytes': () => call('sign', { ...signing, message: Buffer.alloc(4097) }),
    'a signature of a short digest': () => call('sign', { ...signing, type: 'DIGEST' }),
  },
  'the key has no public key': { 'the public key of a symmetric key': () => call('publicKey', aes) },
  'the plaintext is too long for the key': {
    'one byte more than RSA can encrypt': () => call('rsaEncrypt', { ...oaep, plaintext: Buffer.alloc(191) }),
  },
  'the public key is not a point on the curve of the key': {
    'an agreement with a malformed key': () => call('deriveSharedSecret', { ...ecdh, publicKey: message }),
    'an agreement with an RSA key': async () =>
      call('deriveSharedSecret', { ...ecdh, ...(await call('publicKey', rsa)) }),
  },
  'there are no data key pairs of this spec': {
    'a data key pair of an unknown spec': () => dataKeyPair('RSA_1'),
    'a data key pair for HMAC': () => dataKeyPair('HMAC_256'),
  },
  'the recipient has no suitable RSA key': {
    'a recipient with an elliptic-curve key': async () =>
      call('random', { length: 32, recipient: (await call('publicKey', ecdh)).publicKey }),
  },
  'the binding does not describe an import key': {
    'an import key for generated material': () =>
      call('createImportKey', { binding: bind({ ...importKey, origin: 'AWS_KMS' }) }),
  },
  'a new import key has no hash yet': {
    'an import key with a chosen id': () =>
      call('createImportKey', { binding: bind({ ...importKey, materialId: '00' }) }),
  },
  'the import key belongs to another key': {
    'an import with the import key of another account': () => importInto({ account: '999988887777' }),
  },
  'the binding does not describe an S3 root': {
    'unwrapping an S3 data key with a KMS key': () =>
      call('unwrapS3DataKey', { ...aes, wrapped: message, context }),
  },
  'the binding does not describe a key store': {
    'a generated password for a KMS key': () => call('createStoreCredential', aes),
    'a chosen password for an access key': () => sealPassword(accessKeyBinding),
  },
  'the key of an HSM machine must have 64 hexadecimal digits': {
    'a password as the key of an HSM machine': () =>
      sealPassword({ usage: 'hsm-host', origin: 'AWS_CLOUDHSM', region: '*' }),
  },
  'a secret access key must have 43 to 64 characters of base64': {
    'a password as the secret of an XKS proxy': () =>
      sealPassword({ usage: 'kms-xks-proxy', origin: 'EXTERNAL_KEY_STORE' }),
  },
  'the checkpoint is malformed': {
    'a checkpoint with a line break in its origin': () =>
      call('signCheckpoint', { origin: 'a\nb', size: 1, root: Buffer.alloc(32) }),
  },
  'the statement is malformed': {
    'a statement of an unknown purpose': () =>
      call('signStatement', { purpose: 'other', digest: Buffer.alloc(32) }),
    'a statement with a short digest': () =>
      call('signStatement', { purpose: 'custody-report', digest: message }),
  },
};
for (const [reason, attempts] of Object.entries(refusals))
  for (const [name, attempt] of Object.entries(attempts))
    test(`${name} is refused`, () => assert.rejects(attempt, { code: 'refused', message: reason }));

test('RSA, ML-KEM and imports report a malformed ciphertext alike', async () => {
  const invalid = { code: 'invalid-ciphertext' };
  await assert.rejects(call('rsaDecrypt', { ...oaep, ciphertext: message, check: false }), invalid);
  await assert.rejects(call('decapsulate', { ...mlKem, ciphertext: message }), invalid);
  await assert.rejects(importInto({}), invalid);
});

test('a dry run of an RSA decryption returns nothing', async () => {
  const { ciphertext } = await call('rsaEncrypt', { ...oaep, plaintext: message });
  const decrypt = (check: boolean) => call('rsaDecrypt', { ...oaep, ciphertext, check });
  assert.deepEqual(await decrypt(true), { plaintext: Buffer.alloc(0) });
  assert.deepEqual(await decrypt(false), { plaintext: message });
});

/** FIPS 204, algorithm 7, with an empty context. The key of ML-DSA-44 has 1,312 bytes. */
async function externalMu(): Promise<Buffer> {
  const shake = (data: Uint8Array) => hash('shake256', data, { outputEncoding: 'buffer', outputLength: 64 });
  const { publicKey } = await call('publicKey', mlDsa);
  return shake(Buffer.concat([shake(publicKey.subarray(-1312)), Buffer.alloc(2), message]));
}

const digest = { type: 'DIGEST', message: hash('sha256', message, 'buffer') };
for (const [algorithm, key, hashed] of [
  ['ECDSA_SHA_256', ecdsa, digest],
  ['RSASSA_PSS_SHA_256', rsaSigning, digest],
  ['RSASSA_PKCS1_V1_5_SHA_256', rsaSigning, digest],
  ['ML_DSA_SHAKE_256', mlDsa, { type: 'EXTERNAL_MU', message: await externalMu() }],
] as const)
  test(`with ${algorithm}, signatures of a message and of its hash are interchangeable`, async () => {
    const raw = { type: 'RAW', message };
    for (const [signed, verified] of [
      [raw, hashed],
      [hashed, raw],
    ] as const) {
      const { signature } = await call('sign', { ...key, algorithm, ...signed });
      const request = { ...key, algorithm, ...verified };
      assert.equal((await call('verify', { ...request, signature })).valid, true);
      assert.equal((await call('verify', { ...request, signature: signature.subarray(1) })).valid, false);
    }
  });

test('an RSA signature without its leading zero is invalid (RFC 8017, section 8.1.2)', async () => {
  const request = { ...rsaSigning, algorithm: 'RSASSA_PSS_SHA_256', type: 'RAW', message };
  let { signature } = await call('sign', request);
  // The salt is random, so at least one signature in 256 begins with a zero.
  while (signature[0] !== 0) ({ signature } = await call('sign', request));
  assert.equal((await call('verify', { ...request, signature })).valid, true);
  assert.equal((await call('verify', { ...request, signature: signature.subarray(1) })).valid, false);
});

test('an Ed25519ph signature is valid under the public key, and a truncated one is not', async () => {
  const request = { ...ed25519, algorithm: 'ED25519_PH_SHA_512', type: 'DIGEST', message: randomBytes(64) };
  const { signature } = await call('sign', request);
  const { publicKey } = await call('publicKey', ed25519);
  assert.ok(ed25519ph.verify(signature, request.message, publicKey.subarray(-32)));
  assert.equal((await call('verify', { ...request, signature: signature.subarray(1) })).valid, false);
});

test('a private key is imported only into a key of its own spec', () => {
  const specs = ['RSA_2048', 'RSA_3072', 'ECC_NIST_P256', 'ECC_SECG_P256K1', 'ECC_NIST_EDWARDS25519'];
  const accepting = (material: Buffer) =>
    specs.filter((name) => {
      const spec = supportedSpec(name) ?? assert.fail(name);
      return families[spec.family].import?.(material, spec) !== undefined;
    });
  const { privateKey: p256 } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  assert.deepEqual(accepting(rsaSecret), ['RSA_2048']);
  assert.deepEqual(accepting(privateBytes(p256)), ['ECC_NIST_P256']);
  assert.deepEqual(accepting(privateBytes(generateKeyPairSync('ed25519').privateKey)), [
    'ECC_NIST_EDWARDS25519',
  ]);
  assert.deepEqual(accepting(message), []);
});
