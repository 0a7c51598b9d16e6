import { generateKeyPair } from 'node:crypto';
import { promisify } from 'node:util';
import type { SupportedKeySpec } from '../key-material.ts';
import { privateBytes } from '../key-pair.ts';

const generate = promisify(generateKeyPair);

/** Generates a private key of a FIPS 203 parameter set, as PKCS #8 that holds the seed. */
export async function generateMlKemKey({ size }: SupportedKeySpec): Promise<Buffer> {
  const { privateKey } = await generate(`ml-kem-${size as 512 | 768 | 1024}`);
  return privateBytes(privateKey);
}
