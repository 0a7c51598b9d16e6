/**
 * Signs and verifies with RSA KMS keys, using RSASSA-PSS and RSASSA-PKCS1-v1_5. As in AWS KMS, MGF1 uses the
 * same hash and the salt is as long as the hash.
 */
import { constants } from 'node:crypto';
import type { PssParameters } from '../../../algorithms/pss.ts';
import { digestInfo, modulusSize, signRsa, verifyRsa } from '../../../algorithms/rsa-signatures.ts';
import { hashOf, type Signer, signOnPool, verifyOnPool } from '../signer.ts';

const { RSA_PKCS1_PADDING, RSA_PKCS1_PSS_PADDING, RSA_PSS_SALTLEN_DIGEST } = constants;

const isPss = (algorithm: string): boolean => algorithm.startsWith('RSASSA_PSS_');
const scheme = (algorithm: string) =>
  isPss(algorithm)
    ? { padding: RSA_PKCS1_PSS_PADDING, saltLength: RSA_PSS_SALTLEN_DIGEST }
    : { padding: RSA_PKCS1_PADDING };
const pss = (hash: string, digest: Uint8Array): PssParameters => ({
  hash,
  mgfHash: hash,
  saltLength: digest.length,
});

export const rsaSigner: Signer = {
  sign({ privateKey: key }, { algorithm, type, message }) {
    const hash = hashOf(algorithm);
    if (type === 'RAW') return signOnPool(hash, message, { key, ...scheme(algorithm) });
    return isPss(algorithm)
      ? signRsa(key, message, pss(hash, message))
      : signRsa(key, digestInfo(hash, message));
  },
  verify({ publicKey: key }, { algorithm, type, message }, signature) {
    // OpenSSL accepts a PSS signature without its leading zeros, which RFC 8017, section 8.1.2, forbids.
    if (signature.length !== modulusSize(key)) return false;
    const hash = hashOf(algorithm);
    if (type === 'RAW') return verifyOnPool(hash, message, { key, ...scheme(algorithm) }, signature);
    return isPss(algorithm)
      ? verifyRsa(key, message, signature, pss(hash, message))
      : verifyRsa(key, digestInfo(hash, message), signature);
  },
};
