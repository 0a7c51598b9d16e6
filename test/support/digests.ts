/** A key of each kind that signs digests, with the JavaScript code that OpenSSL replaces for it. */
import { createPrivateKey, generateKeyPairSync, type KeyObject } from 'node:crypto';
import type { DigestSigner } from '../../src/keys/algorithms/digest-signer.ts';
import { ecdsaInJavaScript } from '../../src/keys/algorithms/ecdsa.ts';
import { ed25519phInJavaScript } from '../../src/keys/engine/algorithms/ecc/ed25519ph.ts';
import { mlDsaInJavaScript } from '../../src/keys/engine/algorithms/ml-dsa/external-mu.ts';

interface DigestKind {
  readonly name: string;
  readonly inJavaScript: DigestSigner;
  generate(): { readonly privateKey: KeyObject; readonly publicKey: KeyObject };
}

export const ecdsaKinds: readonly DigestKind[] = ['prime256v1', 'secp384r1', 'secp521r1', 'secp256k1'].map(
  (name) => ({
    name,
    inJavaScript: ecdsaInJavaScript,
    generate: () => generateKeyPairSync('ec', { namedCurve: name }),
  }),
);
export const ed25519phKind: DigestKind = {
  name: 'Ed25519ph',
  inJavaScript: ed25519phInJavaScript,
  generate: () => generateKeyPairSync('ed25519'),
};
export const mlDsaKinds: readonly DigestKind[] = [
  { name: 'ML-DSA-44', inJavaScript: mlDsaInJavaScript, generate: () => generateKeyPairSync('ml-dsa-44') },
  { name: 'ML-DSA-65', inJavaScript: mlDsaInJavaScript, generate: () => generateKeyPairSync('ml-dsa-65') },
  { name: 'ML-DSA-87', inJavaScript: mlDsaInJavaScript, generate: () => generateKeyPairSync('ml-dsa-87') },
];
export const digestKinds = [...ecdsaKinds, ed25519phKind, ...mlDsaKinds];

/**
 * A P-256 key whose scalar is zero, and a digest with which `s` is always zero. OpenSSL imports the key, and
 * fails only within EVP_PKEY_sign.
 */
export function unsignable(): readonly [key: KeyObject, digest: Buffer] {
  const der = ecdsaKinds[0]?.generate().privateKey.export({ format: 'der', type: 'sec1' }) ?? Buffer.of();
  // The scalar follows the header and the version of ECPrivateKey (RFC 5915, section 3).
  der.fill(0, 7, 7 + 32);
  return [createPrivateKey({ key: der, format: 'der', type: 'sec1' }), Buffer.alloc(32)];
}
