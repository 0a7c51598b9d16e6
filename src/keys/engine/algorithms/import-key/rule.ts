/**
 * Validates the binding of an import key, the RSA key pair under which a client wraps key material for
 * import. A binding states what a stored secret belongs to (protocol/binding.ts). An import key's binding
 * names a KMS key of origin EXTERNAL, the wrapping key spec and the wrapping algorithm (KMS API reference,
 * "GetParametersForImport"). No other engine code depends on the wrapping key spec or algorithm.
 */
import { parseAccountId, parseKeyId } from '@lockholm/base/ids';
import type { Binding } from '../../protocol/binding.ts';
import { EngineError } from '../../protocol/messages.ts';
import { isRegionAllowed } from '../key-material.ts';
import { type Unwrap, unwraps } from './unwrap.ts';

export interface ImportKeyRule {
  readonly modulusLength: number;
  readonly unwrap: Unwrap;
}

const modulusLengths: Readonly<Record<string, number>> = Object.assign(Object.create(null), {
  RSA_2048: 2048,
  RSA_3072: 3072,
  RSA_4096: 4096,
});

/**
 * Returns the modulus length and unwrap function that a binding selects. Throws `refused` if it is invalid.
 */
export function importKeyRule(binding: Binding): ImportKeyRule {
  const modulusLength = modulusLengths[binding.keySpec];
  const unwrap = unwraps[binding.usage];
  const allowed =
    binding.kind === 'import-key' &&
    binding.origin === 'EXTERNAL' &&
    parseAccountId(binding.account) !== undefined &&
    parseKeyId(binding.keyId) !== undefined &&
    isRegionAllowed(binding);
  if (!allowed || modulusLength === undefined || unwrap === undefined)
    throw new EngineError('refused', 'the binding does not describe an import key');
  return { modulusLength, unwrap };
}

/** Throws `refused` unless the import key was created for the KMS key that receives the material. */
export function requireSameKey(importKey: Binding, material: Binding): void {
  const same = (['partition', 'account', 'region', 'keyId', 'origin'] as const).every(
    (field) => importKey[field] === material[field],
  );
  if (!same) throw new EngineError('refused', 'the import key belongs to another key');
}
