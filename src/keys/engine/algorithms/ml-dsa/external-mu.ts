/**
 * Signs and verifies an external `mu` with ML-DSA (FIPS 204, section 6.2) in JavaScript, for a process that
 * cannot use OpenSSL (keys/algorithms/digests.ts).
 */

import { randomBytes } from '@lockholm/base/crypto/random';
import { type DSAInternal, ml_dsa44, ml_dsa65, ml_dsa87 } from '@noble/post-quantum/ml-dsa.js';
import type { DigestSigner } from '../../../algorithms/digest-signer.ts';

/** The implementations that accept an external `mu`, by key type. */
const withMu: Readonly<Record<string, DSAInternal>> = {
  'ml-dsa-44': ml_dsa44.internal,
  'ml-dsa-65': ml_dsa65.internal,
  'ml-dsa-87': ml_dsa87.internal,
};
const options = { externalMu: true } as const;
/** The size of `rnd` in FIPS 204. */
const ENTROPY_SIZE = 32;

export const mlDsaInJavaScript: DigestSigner = {
  sign(key, mu) {
    const seed = key.export({ format: 'raw-seed' });
    const { secretKey } = internalOf(key.asymmetricKeyType).keygen(seed);
    try {
      const hedged = { ...options, extraEntropy: randomBytes(ENTROPY_SIZE) };
      return Buffer.from(internalOf(key.asymmetricKeyType).sign(mu, secretKey, hedged));
    } finally {
      seed.fill(0);
      secretKey.fill(0);
    }
  },
  verify(key, mu, signature) {
    try {
      const publicKey = key.export({ format: 'raw-public' });
      return internalOf(key.asymmetricKeyType).verify(signature, mu, publicKey, options);
    } catch {
      // The library throws for signatures of a wrong size.
      return false;
    }
  },
};

function internalOf(type = ''): DSAInternal {
  const internal = withMu[type];
  if (internal === undefined) throw new TypeError('the key is not an ML-DSA key');
  return internal;
}
