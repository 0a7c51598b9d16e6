/**
 * Key material that a test chose, under `--dev`. LocalStack takes more sizes and encodings than an import
 * into KMS does, so they are converted first. Such material is not secret, so copies of it are not erased.
 */
import { createPrivateKey, hash } from 'node:crypto';
import type { SupportedFamily } from '../../../base/aws/key-specs.ts';
import { families } from './families.ts';
import type { SupportedRow } from './key-material.ts';
import { privateBytes } from './key-pair.ts';

type Conversion = (given: Buffer, spec: SupportedRow) => Buffer | undefined;

/** Each is tried on bytes that an import would refuse. */
const conversions: Readonly<Partial<Record<SupportedFamily, Conversion>>> = {
  symmetric: (given) => hash('sha256', given, 'buffer'),
  // HMAC itself pads a short key with zeros and hashes a long one (RFC 2104, section 2), so no MAC changes.
  hmac: (given, { size }) =>
    given.length < size / 8 ? Buffer.concat([given], size / 8) : hash(`sha${size}`, given, 'buffer'),
  rsa: (given) => toPkcs8(given, 'pkcs1'),
  ecc: (given) => toPkcs8(given, 'sec1'),
};

/** Returns the material in its stored form, or undefined if the bytes cannot be a key of this spec. */
export function fitChosenMaterial(given: Buffer, spec: SupportedRow): Buffer | undefined {
  const family = families[spec.family];
  const imported = family.import?.(given, spec);
  if (imported !== undefined) return imported;
  const converted = conversions[spec.family]?.(given, spec);
  return converted && family.import?.(converted, spec);
}

function toPkcs8(key: Buffer, type: 'pkcs1' | 'sec1'): Buffer | undefined {
  try {
    return privateBytes(createPrivateKey({ key, format: 'der', type }));
  } catch {
    return undefined;
  }
}
