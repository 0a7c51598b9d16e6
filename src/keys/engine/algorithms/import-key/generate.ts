/**
 * Generates import keys: the RSA key pairs that GetParametersForImport returns, under which a client wraps
 * the key material that it wants to import.
 */
import { createHash } from 'node:crypto';
import { parseKeyPair, publicBytes } from '../key-pair.ts';
import { rsaKeyPairPool } from '../rsa/key-pair-pool.ts';

export interface ImportKeyPair {
  /** SubjectPublicKeyInfo, DER. */
  readonly publicKey: Buffer;
  /** PKCS #8, DER. The caller erases it. */
  readonly privateKey: Buffer;
}

/** Returns a fresh RSA key pair from the stock of pregenerated keys. `modulusLength` is in bits. */
export async function generateImportKey(modulusLength: number): Promise<ImportKeyPair> {
  const privateKey = await rsaKeyPairPool.take(modulusLength);
  return { publicKey: publicBytes(parseKeyPair(privateKey).publicKey), privateKey };
}

/** Returns the id of an import key: the SHA-256 of its public key, as 64 hexadecimal digits. */
export const publicKeyHash = (publicKey: Uint8Array): string =>
  createHash('sha256').update(publicKey).digest('hex');
