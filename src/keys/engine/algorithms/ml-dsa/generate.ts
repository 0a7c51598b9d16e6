import { generateKeyPair } from 'node:crypto';
import { promisify } from 'node:util';
import type { SupportedKeySpec } from '../key-material.ts';
import { privateBytes } from '../key-pair.ts';

const generate = promisify(generateKeyPair);

/** Generates a private key of a FIPS 204 parameter set, as PKCS #8 that holds the seed. */
export async function generateMlDsaKey({ size }: SupportedKeySpec): Promise<Buffer> {
  const { privateKey } = await generate(`ml-dsa-${size as 44 | 65 | 87}`);
  return privateBytes(privateKey);
}
