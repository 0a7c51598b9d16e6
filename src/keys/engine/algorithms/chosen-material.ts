/**
 * Converts key material that a test supplies for a new KMS key, which only a `--dev` server allows. Such
 * tests are often written for LocalStack, which accepts more sizes and encodings than a KMS import does, so
 * such material is first converted to an importable form. The material is not secret, so copies of it are not
 * erased.
 */
import { hash } from 'node:crypto';
import type { SupportedFamily } from '@lockholm/base/aws/key-specs';
import { pkcs8OfEc, pkcs8OfRsa } from '../../algorithms/pkcs8.ts';
import { families } from './families.ts';
import type { SupportedKeySpec } from './key-material.ts';

type Conversion = (given: Buffer, spec: SupportedKeySpec) => Buffer | undefined;

/** The conversion for each key family. It is applied only to bytes that an import would refuse. */
const conversions: Readonly<Partial<Record<SupportedFamily, Conversion>>> = {
  symmetric: (given) => hash('sha256', given, 'buffer'),
  // HMAC itself pads a short key with zeros and hashes a long one (RFC 2104, section 2), so no MAC changes.
  hmac: (given, { size }) =>
    given.length < size / 8 ? Buffer.concat([given], size / 8) : hash(`sha${size}`, given, 'buffer'),
  rsa: pkcs8OfRsa,
  ecc: (given, { curve = '' }) => pkcs8OfEc(given, curve),
};

/** Returns the material in its stored form, or undefined if the bytes cannot be a key of this spec. */
export function fitChosenMaterial(given: Buffer, spec: SupportedKeySpec): Buffer | undefined {
  const family = families[spec.family];
  const imported = family.import?.(given, spec);
  if (imported !== undefined) return imported;
  const converted = conversions[spec.family]?.(given, spec);
  return converted && family.import?.(converted, spec);
}
