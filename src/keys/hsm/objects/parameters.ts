/**
 * Validates the parameters of PKCS #11 mechanisms. Every function throws HsmError `mechanism-parameter` for
 * an invalid one.
 */
import type { OaepParameters } from '../../algorithms/key-wrap.ts';
import { HsmError } from '../protocol/errors.ts';
import { type Hash, hashes, type Mechanism } from '../protocol/mechanisms.ts';

export function requireParameter(holds: boolean, rule: string): asserts holds {
  if (!holds) throw new HsmError('mechanism-parameter', rule);
}

/** Finds a hash by its CKM number (`type`) or by the CKG number of MGF1 with it (`mgf`). */
export function hashBy(member: 'type' | 'mgf', number: number | undefined): Hash {
  const hash = (Object.keys(hashes) as Hash[]).find((name) => hashes[name][member] === number);
  requireParameter(hash !== undefined, 'the hashes are SHA-1, SHA-224, SHA-256, SHA-384 and SHA-512');
  return hash;
}

export function oaepParameters({
  hash,
  mgf,
  label,
}: Mechanism): OaepParameters & { readonly oaepHash: Hash } {
  const oaepHash = hashBy('type', hash);
  requireParameter(hashBy('mgf', mgf) === oaepHash, 'OAEP and its MGF1 must use the same hash');
  return label?.length ? { oaepHash, oaepLabel: label } : { oaepHash };
}
