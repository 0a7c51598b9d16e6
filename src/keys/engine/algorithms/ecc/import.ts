import type { SupportedRow } from '../key-material.ts';
import { importKeyPair } from '../key-pair.ts';

/**
 * Accepts only a private key on the curve of the key spec (KMS developer guide, "Importing key material").
 */
export const importEccKey = (material: Buffer, spec: SupportedRow, isReimport = false): Buffer | undefined =>
  importKeyPair(material, spec, isReimport, (key, { curve }) => {
    const { asymmetricKeyType: type, asymmetricKeyDetails: details } = key;
    return type === 'ec' ? details?.namedCurve === curve : type === 'ed25519' && type === curve;
  });
