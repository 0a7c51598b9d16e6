import type { SupportedKeySpec } from '../key-material.ts';
import { importKeyPair } from '../key-pair.ts';

/**
 * Returns imported material in its stored form, or undefined unless it is a valid RSA private key with the
 * spec's modulus length (KMS developer guide, "Importing key material").
 */
export const importRsaKey = (material: Buffer, spec: SupportedKeySpec): Buffer | undefined =>
  importKeyPair(
    material,
    spec,
    (key, { size }) => key.asymmetricKeyType === 'rsa' && key.asymmetricKeyDetails?.modulusLength === size,
  );
