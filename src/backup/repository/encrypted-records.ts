/**
 * Decides which parts of an archive are encrypted, and encrypts them
 * (docs/internals/formats/backups.md#encrypted-records).
 *
 * Rows and audit events are packed into *batches*, each of which is one encrypted record. Summaries and
 * content indexes stay readable, so that a machine without the seal can verify a repository, and a server can
 * prune the recovery points of an earlier seal. Only the names of rows are encrypted in them.
 */

import { isTheftRow } from '@lockholm/platform/auth/theft';
import { BackupError } from '../errors.ts';
import type { RecordHeader } from './recovery-point.ts';
import type { Repository } from './repository.ts';

type CipherOwner = Pick<Repository, 'cipher'>;

/** A batch ends at this size. Damage costs all records of a batch (salvage.ts), so it is small. */
export const BATCH_SIZE = 16 * 1024;

const NAME_PREFIX = 'encrypted:';

/**
 * Whether a row is needed without the seal of its recovery point. No user chooses any text of these rows.
 *
 * - The domain state, which is ciphertext, shows a restore whether it has the right seal.
 * - The record of a theft must reach a restore to a time before the rotation that followed it.
 * - The captures of volumes name the files that `lockholm backup verify` checks.
 */
const isUnencryptedRow = (table: string, id: string): boolean =>
  (table === 'domain' && id === 'state') || isTheftRow({ table, id }) || table === 'volume-capture';

/** Whether a record belongs in a batch. A damaged row always does, because it may contain anything. */
export function needsEncryption(head: RecordHeader): boolean {
  if (head[0] !== 'row') return head[0] === 'block' || head[0] === 'unnumbered';
  const [, table, id, , , fault] = head;
  return fault === 'damaged' || !isUnencryptedRow(table, id);
}

/** Whether the repository was opened with the key `keyId`. An unencrypted file has no such id. */
export const canDecrypt = ({ cipher }: CipherOwner, keyId: string | undefined): boolean =>
  keyId === undefined || keyId === cipher?.keyId;

/** Decrypts a batch of the file `name`. Throws BackupError `damaged`, as a bucket does for another key. */
export function decryptBatch({ cipher }: CipherOwner, name: string, batch: Buffer): Buffer {
  const plaintext = cipher?.decryptBatch(name, batch);
  if (plaintext !== undefined) return plaintext;
  throw new BackupError('damaged', `${name} is damaged, or encrypted for another seal`);
}

/**
 * Returns the form of a row's name (a table, a space and an id) in a content index. Equal names give equal
 * results. The id of a volume, which stands for the rows of its captures, stays as it is.
 */
export const encryptRowName = ({ cipher }: CipherOwner, name: string): string =>
  cipher && name.includes(' ') ? NAME_PREFIX + cipher.encryptName(name).toString('base64url') : name;

/** Returns the name of a row in a content index, or a description if the repository lacks its key. */
export function decryptRowName({ cipher }: CipherOwner, stored: string): string {
  if (!stored.startsWith(NAME_PREFIX)) return stored;
  const name = cipher?.decryptName(Buffer.from(stored.slice(NAME_PREFIX.length), 'base64url'));
  return name ?? 'an item whose name is encrypted';
}
