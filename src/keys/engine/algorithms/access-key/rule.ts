/**
 * Validates the binding of a secret access key. A binding states what a stored secret belongs to
 * (protocol/binding.ts).
 *
 * An access key belongs to an account and to no Region, and its key material fields are empty. `usage` names
 * the owner: empty for the account's root user, `user` for an IAM user, and `xks` for an XKS proxy.
 */
import { parseAccountId } from '@lockholm/base/ids';
import type { Binding } from '../../protocol/binding.ts';
import { EngineError } from '../../protocol/messages.ts';

/** Throws `refused` unless the binding describes an access key. */
export function requireAccessKey(binding: Binding): void {
  const { kind, account, region, keyId, materialId, keySpec, usage, origin } = binding;
  const allowed =
    kind === 'access-key-secret' &&
    parseAccountId(account) !== undefined &&
    region === '*' &&
    keyId !== '' &&
    materialId + keySpec + origin === '' &&
    ['', 'user', 'xks'].includes(usage);
  if (!allowed) throw new EngineError('refused', 'the binding does not describe an access key');
}
