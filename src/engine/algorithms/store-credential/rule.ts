/**
 * Checks the binding of a key store's credential: it names account, Region, store and HSM user, and no key material.
 */
import { parseAccountId, parseRegion } from '../../../core/ids.ts';
import type { Binding } from '../../protocol/binding.ts';
import { EngineError } from '../../protocol/messages.ts';

/**
 * CloudHSM user guide, "Quotas": passwords of 7 to 32 characters. Lockholm also requires printable ASCII
 * (hsm/protocol/values.ts).
 */
const PASSWORD = /^[\x20-\x7e]{7,32}$/;

/** Throws `refused` unless the binding describes the credential of a key store. */
export function requireStoreCredential(binding: Binding): void {
  const { kind, account, region, keyId, materialId, keySpec, usage, origin } = binding;
  const allowed =
    kind === 'store-credential' &&
    parseAccountId(account) !== undefined &&
    parseRegion(region) !== undefined &&
    keyId !== '' &&
    usage === 'kmsuser' &&
    origin === 'AWS_CLOUDHSM' &&
    materialId + keySpec === '';
  if (!allowed) throw new EngineError('refused', 'the binding does not describe a key store');
}

/** Throws `refused` unless the password has 7 to 32 printable ASCII characters. */
export function requirePassword(password: string): void {
  if (!PASSWORD.test(password))
    throw new EngineError('refused', 'a password must have 7 to 32 printable characters');
}
