/**
 * The algorithms with which ImportKeyMaterial unwraps key material, using the private half of an RSA import
 * key.
 */
import type { KeyObject } from 'node:crypto';
import { decryptOaep, unwrapRsaAes } from '../../../algorithms/key-wrap.ts';

/** Unwraps untrusted input, or returns undefined whatever the cause. The caller erases the result. */
export type Unwrap = (key: KeyObject, wrapped: Uint8Array) => Buffer | undefined;

/** The unwrap function for each WrappingAlgorithm of the KMS API. */
export const unwraps: Readonly<Record<string, Unwrap>> = Object.assign(Object.create(null), {
  RSAES_OAEP_SHA_1: (key, wrapped) => decryptOaep(key, { oaepHash: 'sha1' }, wrapped),
  RSAES_OAEP_SHA_256: (key, wrapped) => decryptOaep(key, { oaepHash: 'sha256' }, wrapped),
  RSA_AES_KEY_WRAP_SHA_1: (key, wrapped) => unwrapRsaAes(key, { oaepHash: 'sha1' }, wrapped),
  RSA_AES_KEY_WRAP_SHA_256: (key, wrapped) => unwrapRsaAes(key, { oaepHash: 'sha256' }, wrapped),
} satisfies Record<string, Unwrap>);
