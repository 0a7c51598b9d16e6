/** Keys and certificates that would cost OpenSSL much time are refused before it parses them. */
import assert from 'node:assert/strict';
import { createPrivateKey, generateKeyPairSync, type KeyObject, randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { supportedSpec } from '../../src/base/aws/key-specs.ts';
import { recipientKey } from '../../src/base/crypto/public-key.ts';
import { parsePublicKey, parseX509 } from '../../src/base/crypto/untrusted.ts';
import { initializationOf } from '../../src/cloudhsm/operations/shared/initialization.ts';
import { fitChosenMaterial } from '../../src/keys/engine/algorithms/chosen-material.ts';
import { families } from '../../src/keys/engine/algorithms/families.ts';
import { privateBytes, publicBytes } from '../../src/keys/engine/algorithms/key-pair.ts';
import { encodeBinding } from '../../src/keys/engine/protocol/binding.ts';
import { checkClusterCertificate, checkRenewal } from '../../src/keys/hsm/certificates.ts';
import { importPkcs8 } from '../../src/keys/hsm/objects/material.ts';
import { parseChain } from '../../src/keys/hsm/protocol/chain.ts';
import { CKK } from '../../src/keys/pkcs11/constants.ts';
import { verifyChain } from '../../src/kms/attestation/chain.ts';
import { InvalidDocument } from '../../src/kms/attestation/document.ts';
import { isSameCertificate } from '../../src/kms/key-stores/preconditions.ts';
import { keyBinding } from '../support/bindings.ts';
import {
  bitString,
  certificateOf,
  countParses,
  DSA,
  der,
  dsaKey,
  EC,
  integer,
  large,
  oid,
  P256,
  pemOfCertificate,
  privateKeyInfo,
  RSA,
  sequence,
  slowCurve,
  slowPublicKey,
} from '../support/hostile-keys.ts';
import { localEngine } from '../support/local-engine.ts';

const specOf = (name: string) => supportedSpec(name) ?? assert.fail();
const indefinite = (tag: number, ...parts: readonly Buffer[]): Buffer =>
  Buffer.concat([Buffer.of(tag, 0x80), ...parts, Buffer.alloc(2)]);

const rsa = generateKeyPairSync('rsa', { modulusLength: 2048 });
const ec = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const pkcs1 = rsa.privateKey.export({ format: 'der', type: 'pkcs1' });
/** The eight numbers of the RSA key, without the header of their SEQUENCE and the version. */
const rsaNumbers = pkcs1.subarray(7);
const ecKey = (scalar: Buffer, ...optional: readonly Buffer[]): Buffer =>
  sequence(integer(1n), der(0x04, scalar), ...optional);
const eight = (size: number): Buffer[] => Array.from({ length: 8 }, () => large(size));
const dsaIdentifier = sequence(DSA, sequence(large(600), large(20), integer(2n)));

const privateKeys = {
  'a DSA key': dsaKey(600),
  'a DSA key in BER': indefinite(0x30, integer(0n), dsaIdentifier, indefinite(0x24, der(0x04, large(600)))),
  'a DSA key before a valid key': Buffer.concat([dsaKey(600), privateBytes(rsa.privateKey)]),
  'a DSA key in the place of an RSA key': privateKeyInfo(RSA, dsaKey(600)),
  'a DSA key in the place of an EC key': privateKeyInfo(sequence(EC, P256), dsaKey(600)),
  'a DH key': privateKeyInfo(
    sequence(oid('2a864886f70d010301'), sequence(large(600), integer(2n))),
    large(600),
  ),
  'an RSA-PSS key': privateKeyInfo(sequence(oid('2a864886f70d01010a')), pkcs1),
  'an RSA key with large numbers': privateKeyInfo(RSA, sequence(integer(0n), ...eight(514))),
  'a valid RSA key with a further large prime': privateKeyInfo(
    RSA,
    sequence(integer(1n), rsaNumbers, sequence(sequence(large(500), large(500), large(20)))),
  ),
  'explicit curve parameters': privateKeyInfo(sequence(EC, slowCurve), ecKey(randomBytes(32))),
  'explicit curve parameters inside a P-256 key': privateKeyInfo(
    sequence(EC, P256),
    ecKey(randomBytes(32), der(0xa0, slowCurve)),
  ),
  'an unsupported curve': privateKeyInfo(sequence(EC, oid('2b81040027')), ecKey(randomBytes(32))),
  'a large scalar': privateKeyInfo(sequence(EC, P256), ecKey(randomBytes(5000))),
  'an SLH-DSA key': privateKeyInfo(sequence(oid('60864801650304031e')), randomBytes(128)),
  'an encrypted key': ec.privateKey.export({
    format: 'der',
    type: 'pkcs8',
    cipher: 'aes-256-cbc',
    passphrase: 'secret',
  }),
  'deep nesting': Buffer.from('3080'.repeat(3000), 'hex'),
};

for (const [name, key] of Object.entries(privateKeys))
  test(`KMS and the HSMs refuse ${name} without parsing it`, async () => {
    const parses = await countParses(() => {
      for (const spec of ['RSA_2048', 'ECC_NIST_P256', 'ECC_NIST_EDWARDS25519'].map(specOf)) {
        assert.equal(families[spec.family].import?.(key, spec), undefined);
        assert.equal(fitChosenMaterial(key, spec), undefined);
      }
      for (const type of [CKK.RSA, CKK.EC, CKK.EC_EDWARDS]) assert.equal(importPkcs8(type, key), undefined);
    });
    assert.equal(parses, 0);
  });

const keyUsage = der(0xa0, sequence(oid('551d0f'), der(0x31, bitString(Buffer.of(0x80)))));
const encodings = {
  'indefinite lengths': indefinite(0x30, integer(0n), RSA, der(0x04, indefinite(0x30, pkcs1.subarray(4)))),
  segments: sequence(
    integer(0n),
    RSA,
    der(0x24, der(0x04, pkcs1.subarray(0, 9)), der(0x04, pkcs1.subarray(9))),
  ),
  'a length that is not minimal': sequence(Buffer.from('0282000100', 'hex'), RSA, der(0x04, pkcs1)),
  attributes: sequence(integer(0n), RSA, der(0x04, pkcs1), keyUsage),
  padding: Buffer.concat([privateKeyInfo(RSA, pkcs1), Buffer.alloc(7)]),
};

for (const [name, key] of Object.entries(encodings))
  test(`a key with ${name} is imported as the same material`, () => {
    assert.deepEqual(families.rsa.import?.(key, specOf('RSA_2048')), privateBytes(rsa.privateKey));
    assert.ok(importPkcs8(CKK.RSA, key)?.equals(rsa.privateKey));
  });

test('an EC key may repeat its curve, and omit its public key', () => {
  const key = privateKeyInfo(sequence(EC, P256), ecKey(Buffer.alloc(32, 1), der(0xa0, P256)));
  const expected = privateBytes(createPrivateKey({ key, format: 'der', type: 'pkcs8' }));
  assert.deepEqual(families.ecc.import?.(key, specOf('ECC_NIST_P256')), expected);
});

const rsaPublicKey = (modulus: number, exponent: number): Buffer =>
  sequence(RSA, bitString(sequence(large(modulus), large(exponent))));
const publicKeys = {
  'explicit curve parameters': slowPublicKey,
  'explicit curve parameters under the identifier of SM2': Buffer.from(
    sequence(sequence(oid('2a811ccf5501822d'), slowCurve), bitString(Buffer.of(0))),
  ),
  'a large RSA exponent': rsaPublicKey(384, 383),
  'a large RSA modulus': rsaPublicKey(2050, 3),
  'a DSA key': sequence(dsaIdentifier, bitString(large(600))),
  'a private key': dsaKey(600),
  'an indefinite length': indefinite(0x30, publicBytes(ec.publicKey).subarray(2)),
};

for (const [name, spki] of Object.entries(publicKeys)) {
  test(`a public key with ${name} is refused without parsing it`, async () => {
    const { call } = localEngine();
    await call('loadDomain', await call('createDomain', { dev: false }));
    const facts = { ...keyBinding, keySpec: 'ECC_NIST_P256', usage: 'KEY_AGREEMENT' };
    const { token, materialId } = await call('createMaterial', { binding: encodeBinding(facts) });
    const key = { token, binding: encodeBinding({ ...facts, materialId }), recipient: undefined };
    await call('deriveSharedSecret', { ...key, publicKey: publicBytes(ec.publicKey) });
    const parses = await countParses(async () => {
      await assert.rejects(call('deriveSharedSecret', { ...key, publicKey: spki }), { code: 'refused' });
      assert.equal(recipientKey(spki), undefined);
    });
    assert.equal(parses, 0);
  });

  test(`a certificate with ${name} is refused without parsing it`, async () => {
    const certificate = certificateOf(spki);
    const pem = pemOfCertificate(certificate);
    const parses = await countParses(async () => {
      await assert.rejects(verifyChain([certificate], [], 0), InvalidDocument);
      assert.throws(() => initializationOf({ ClusterId: '', SignedCert: pem, TrustAnchor: pem }, '', 0), {
        code: 'CloudHsmInvalidRequestException',
      });
      assert.equal(isSameCertificate(pem, pem), false);
      assert.throws(() => parseChain(pem), { code: 'untrusted' });
      assert.throws(() => checkClusterCertificate(ec.privateKey, pem, pem), { code: 'refused' });
      assert.throws(() => checkRenewal(pem, { certificate: pem, trustAnchor: pem }), { code: 'refused' });
    });
    assert.equal(parses, 0);
  });
}

test('a certificate that is hidden in a field of another is not parsed', () => {
  const hidden = `\n${pemOfCertificate(certificateOf(slowPublicKey))}`;
  const outer = certificateOf(publicBytes(ec.publicKey), hidden);
  assert.deepEqual(parseX509(outer)?.raw, outer);
});

test('the usual kinds of public keys and certificates are accepted', async () => {
  const keys: readonly KeyObject[] = [
    rsa,
    ec,
    generateKeyPairSync('rsa-pss', { modulusLength: 1024, hashAlgorithm: 'sha256' }),
    generateKeyPairSync('ec', { namedCurve: 'brainpoolP256r1' }),
    generateKeyPairSync('ed25519'),
    generateKeyPairSync('ed448'),
    generateKeyPairSync('ml-dsa-44'),
    generateKeyPairSync('ml-dsa-65'),
    generateKeyPairSync('ml-dsa-87'),
  ].map(({ publicKey }) => publicKey);
  const parses = await countParses(() => {
    for (const key of keys) {
      assert.ok(parsePublicKey(publicBytes(key))?.equals(key));
      const pem = pemOfCertificate(certificateOf(publicBytes(key)));
      assert.ok(parseX509(`subject=hostile\n${pem}`.replaceAll('\n', '\r\n'))?.publicKey.equals(key));
    }
  });
  assert.equal(parses, 2 * keys.length);
});
