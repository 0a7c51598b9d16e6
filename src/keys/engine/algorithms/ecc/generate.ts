import { generateKeyPair } from 'node:crypto';
import { promisify } from 'node:util';
import type { SupportedKeySpec } from '../key-material.ts';
import { privateBytes } from '../key-pair.ts';

const generate = promisify(generateKeyPair);

/** Generates a private key on the spec's curve, as PKCS #8 in DER. The caller erases it. */
export async function generateEccKey({ curve }: SupportedKeySpec): Promise<Buffer> {
  if (curve === undefined) throw new TypeError('an elliptic-curve key spec has no curve');
  const { privateKey } = await (curve === 'ed25519'
    ? generate('ed25519')
    : generate('ec', { namedCurve: curve }));
  return privateBytes(privateKey);
}
