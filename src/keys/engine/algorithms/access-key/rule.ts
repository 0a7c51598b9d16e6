/**
 * Checks the binding of an access-key secret: the key belongs to an account and to no Region, and has no key
 * material. An empty usage means the account's root, `user` one of its users, and `xks` one of its XKS
 * proxies.
 */
import { parseAccountId } from '../../../../base/ids.ts';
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
