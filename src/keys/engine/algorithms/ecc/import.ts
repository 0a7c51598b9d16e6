import type { SupportedKeySpec } from '../key-material.ts';
import { importKeyPair } from '../key-pair.ts';

/**
 * Returns imported material in its stored form, or undefined unless it is a valid private key on the spec's
 * curve (KMS developer guide, "Importing key material").
 */
export const importEccKey = (material: Buffer, spec: SupportedKeySpec): Buffer | undefined =>
  importKeyPair(material, spec, (key, { curve }) => {
    const { asymmetricKeyType: type, asymmetricKeyDetails: details } = key;
    return type === 'ec' ? details?.namedCurve === curve : type === 'ed25519' && type === curve;
  });
