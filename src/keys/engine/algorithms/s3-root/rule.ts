/**
 * Validates the binding (protocol/binding.ts) of an S3 root, which is an account's master key for SSE-S3. A
 * binding states what a stored secret belongs to. An S3 root's binding has the root's id, no Region, and
 * empty key material fields.
 */
import { parseAccountId, parseKeyId } from '@lockholm/base/ids';
import type { Binding } from '../../protocol/binding.ts';
import { EngineError } from '../../protocol/messages.ts';

/** The size of an S3 root in bytes. */
export const S3_ROOT_SIZE = 32;

/** Throws `refused` unless the binding describes an S3 root. */
export function requireS3Root(binding: Binding): void {
  const { kind, account, region, keyId, materialId, keySpec, usage, origin } = binding;
  const allowed =
    kind === 's3-root' &&
    parseAccountId(account) !== undefined &&
    region === '*' &&
    parseKeyId(keyId) !== undefined &&
    // The header of a data key has the id as 16 bytes, so it must be a UUID, and not the id of a multi-Region
    // key.
    !keyId.startsWith('mrk-') &&
    materialId + keySpec + usage + origin === '';
  if (!allowed) throw new EngineError('refused', 'the binding does not describe an S3 root');
}
