/**
 * Parses, exports and imports asymmetric key material. Only the private key is stored, as PKCS #8 (RFC 5958)
 * in DER. The public key is derived from it.
 *
 * A *token* is key material as the server stores it, in encrypted form. An `OpenedToken` has the decrypted
 * material and its *binding*, which names the KMS key with its spec and usage.
 */
import { createPrivateKey, createPublicKey, type KeyObject } from 'node:crypto';
import type { KeyUsageType } from '@lockholm/base/aws/shapes/kms';
import { parsePrivateKey } from '../../algorithms/pkcs8.ts';
import { isValidPrivateKey } from '../../algorithms/private-key.ts';
import type { OpenedToken } from '../opened-tokens.ts';
import { EngineError } from '../protocol/messages.ts';
import { keySpecOf, type SupportedKeySpec } from './key-material.ts';

export interface KeyPair {
  readonly privateKey: KeyObject;
  readonly publicKey: KeyObject;
}

/** Caches parsed key pairs for the lifetime of their opened tokens. */
const parsed = new WeakMap<OpenedToken, KeyPair>();

/** Returns the key pair in a token. Throws `refused` unless its binding allows this usage and algorithm. */
export function openKeyPair(token: OpenedToken, usage: KeyUsageType, algorithm: string): KeyPair {
  const { algorithms } = keySpecOf(token.binding);
  if (token.binding.usage !== usage || algorithms[usage]?.includes(algorithm) !== true)
    throw new EngineError('refused', 'the key material does not support this operation');
  return parseTokenKeyPair(token);
}

/** Returns the key pair in a token without checking its usage. Throws if the token holds other material. */
export function parseTokenKeyPair(token: OpenedToken): KeyPair {
  const known = parsed.get(token);
  if (known !== undefined) return known;
  const der = token.secret.export();
  const pair = parseKeyPair(der);
  der.fill(0);
  parsed.set(token, pair);
  return pair;
}

/**
 * Parses a private key and derives its public key. The key MUST come from a token or from the engine's own
 * generator. Throws if the bytes are not PKCS #8.
 */
export function parseKeyPair(der: Buffer): KeyPair {
  const privateKey = createPrivateKey({ key: der, format: 'der', type: 'pkcs8' });
  return { privateKey, publicKey: createPublicKey(privateKey) };
}

/** Exports a private key as PKCS #8 in DER. The caller erases it. */
export const privateBytes = (key: KeyObject): Buffer => key.export({ format: 'der', type: 'pkcs8' });
/** Exports a public key as SubjectPublicKeyInfo in DER. */
export const publicBytes = (key: KeyObject): Buffer => key.export({ format: 'der', type: 'spki' });

/**
 * Validates and re-encodes an imported key pair, because PKCS #8 has optional members and equal keys must get
 * the same material id. Returns undefined if the key does not parse, `fits` rejects it, or it is invalid.
 */
export function importKeyPair(
  der: Buffer,
  spec: SupportedKeySpec,
  fits: (key: KeyObject, spec: SupportedKeySpec) => boolean,
): Buffer | undefined {
  try {
    const privateKey = parsePrivateKey(der);
    if (privateKey === undefined || !fits(privateKey, spec)) return undefined;
    return isValidPrivateKey(privateKey) ? privateBytes(privateKey) : undefined;
  } catch {
    return undefined;
  }
}
