/**
 * Validates the credential with which the server logs in to a custom key store, or connects to a tenant's HSM
 * machine. A binding states what a stored secret belongs to (protocol/binding.ts). This binding names the
 * account, Region, store and login, and its key material fields are empty.
 */
import { parseAccountId, parseRegion } from '@lockholm/base/ids';
import type { Binding } from '../../protocol/binding.ts';
import { EngineError } from '../../protocol/messages.ts';

/**
 * CloudHSM user guide, "Quotas": passwords of 7 to 32 characters. Lockholm also requires printable ASCII
 * (keys/hsm/protocol/values.ts).
 */
const PASSWORD = /^[\x20-\x7e]{7,32}$/;

/** KMS API reference, "XksProxyAuthenticationCredentialType". */
const SECRET_ACCESS_KEY = /^[a-zA-Z0-9/+=]{43,64}$/;

/**
 * Throws `refused` unless the binding describes the credential of a key store, or of a tenant's HSM machine.
 */
export function requireStoreCredential(binding: Binding): void {
  const { kind, account, region, keyId, materialId, keySpec, usage, origin } = binding;
  const allowed =
    kind === 'store-credential' &&
    parseAccountId(account) !== undefined &&
    (usage === 'hsm-host' ? region === '*' : parseRegion(region) !== undefined) &&
    keyId !== '' &&
    (((usage === 'kmsuser' || usage === 'hsm-host') && origin === 'AWS_CLOUDHSM') ||
      (usage === 'kms-xks-proxy' && origin === 'EXTERNAL_KEY_STORE')) &&
    materialId + keySpec === '';
  if (!allowed) throw new EngineError('refused', 'the binding does not describe a key store');
}

/** Throws `refused` unless the password has the format that this type of store needs. */
export function requirePassword({ origin, usage }: Binding, password: string): void {
  if (usage === 'hsm-host') {
    if (!/^[0-9a-f]{64}$/.test(password))
      throw new EngineError('refused', 'the key of an HSM machine must have 64 hexadecimal digits');
  } else if (origin === 'EXTERNAL_KEY_STORE') {
    if (!SECRET_ACCESS_KEY.test(password))
      throw new EngineError('refused', 'a secret access key must have 43 to 64 characters of base64');
  } else if (!PASSWORD.test(password))
    throw new EngineError('refused', 'a password must have 7 to 32 printable characters');
}
