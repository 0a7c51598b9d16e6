/** OpenSSL's signer for digests, compared with the JavaScript code. */
import assert from 'node:assert/strict';
import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { loadFfi } from '../../../src/base/ffi.ts';
import { passesSelfTest } from '../../../src/keys/algorithms/digest-self-test.ts';
import type { DigestSigner } from '../../../src/keys/algorithms/digest-signer.ts';
import { bindOpenSsl } from '../../../src/keys/algorithms/openssl.ts';
import { digestKinds, ecdsaKinds, ed25519phKind, mlDsaKinds, unsignable } from '../../support/digests.ts';

const openSsl = bindOpenSsl();
const { ERR_peek_error } = loadFfi().dlopen(null, { ERR_peek_error: { return: 'u64' } }).functions;

for (const kind of digestKinds)
  test(`${kind.name}: OpenSSL and JavaScript accept each other's signatures, and no others`, () => {
    const { privateKey, publicKey } = kind.generate();
    const signers = [openSsl, kind.inJavaScript];
    // An HSM passes digests of any of these sizes to ECDSA.
    for (const size of ecdsaKinds.includes(kind) ? [1, 66, 1024] : [64]) {
      const digest = randomBytes(size);
      const other = digest.map((byte) => byte ^ 0xff);
      for (const [signer, verifier] of [signers, signers.toReversed()]) {
        const signature = signer?.sign(privateKey, digest) ?? assert.fail();
        assert.equal(verifier?.verify(publicKey, digest, signature), true);
        assert.equal(verifier?.verify(publicKey, other, signature), false);
      }
    }
  });

test('a malformed signature is invalid, and leaves no error in the queue', () => {
  const digest = randomBytes(64);
  for (const { name, generate } of digestKinds) {
    const { privateKey, publicKey } = generate();
    const valid = openSsl.sign(privateKey, digest);
    const sized = [0, 1, 8192, 8193].map((size) => Buffer.alloc(size, 0x30));
    for (const signature of [valid.subarray(0, -1), Buffer.concat([valid, Buffer.of(0)]), ...sized]) {
      assert.equal(openSsl.verify(publicKey, digest, signature), false, name);
      assert.equal(ERR_peek_error(), 0n, name);
    }
    assert.equal(openSsl.verify(publicKey, digest, valid), true, name);
  }
});

test('a signature that OpenSSL cannot make is an error, and leaves no error in the queue', () => {
  assert.throws(() => openSsl.sign(...unsignable()), /OpenSSL cannot sign/);
  assert.equal(ERR_peek_error(), 0n);
});

test('a digest of a wrong length, a public key and a key of another type are refused', () => {
  for (const kind of [...ecdsaKinds, ed25519phKind, ...mlDsaKinds]) {
    const { privateKey, publicKey } = kind.generate();
    for (const size of ecdsaKinds.includes(kind) ? [0, 1025] : [0, 63, 65]) {
      assert.throws(() => openSsl.sign(privateKey, Buffer.alloc(size)), RangeError);
      assert.throws(() => openSsl.verify(publicKey, Buffer.alloc(size), Buffer.alloc(64)), RangeError);
    }
    assert.throws(() => openSsl.sign(publicKey, Buffer.alloc(64)), TypeError);
  }
  assert.throws(() => openSsl.sign(generateKeyPairSync('x25519').privateKey, Buffer.alloc(64)), TypeError);
});

test('the self-test detects each fault in each algorithm', () => {
  assert.equal(passesSelfTest(openSsl), true);
  const faults: readonly Partial<DigestSigner>[] = [
    { sign: (key, digest) => openSsl.sign(key, digest.toReversed()) },
    { verify: () => true },
    { verify: () => false },
  ];
  for (const type of ['ec', 'ed25519', 'ml-dsa-44'])
    for (const fault of faults) {
      const signerOf = (keyType = '') => ({ ...openSsl, ...(keyType === type && fault) });
      const faulty: DigestSigner = {
        sign: (key, digest) => signerOf(key.asymmetricKeyType).sign(key, digest),
        verify: (key, digest, signature) => signerOf(key.asymmetricKeyType).verify(key, digest, signature),
      };
      assert.equal(passesSelfTest(faulty), false, type);
    }
});
