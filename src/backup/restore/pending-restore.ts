/**
 * The file that marks a restored data folder until its first start, which authenticates the restored data and
 * completes the restore (finish.ts). Format: docs/internals/formats/backups.md#a-restored-folder.
 */

import { pendingRestorePath } from '@lockholm/base/files/data-files';
import { readFileIfExists } from '@lockholm/base/files/durable-file';
import type { ClusterImage, StoredImage } from '@lockholm/cloudhsm';
import type { RestoreOrigin } from '@lockholm/platform/auth/suspension/restore-record';
import type { Row } from '@lockholm/platform/database/contract';
import type { RowAuthenticator } from '@lockholm/platform/database/rows-contract';
import { BackupError } from '../errors.ts';
import type { CarriedFiles } from '../last-copies/carry.ts';

export interface PendingRestore extends RestoreOrigin {
  readonly format: 2;
  /** The id and the path of the repository or on-demand backup. */
  readonly backup: string;
  readonly path: string;
  /** Set by `init --restore --stolen`. The first start then records the theft, and creates a new local CA. */
  readonly isStolen?: true;
  /**
   * Set by `backup restore`, which applies no saved setting. The first start then records the saved retention
   * periods, and the promotion refuses shorter ones.
   */
  readonly keepsRetention?: true;
  /**
   * `Account.suspendedSince` by account id, for the accounts that the operator suspended after the restored
   * time. It is absent if the later calls are unknown.
   */
  readonly laterSuspensions?: Readonly<Record<string, number>>;
  /**
   * The newest row of saved settings in the repository, if a rollback by `init --restore` has found one after
   * the restored time. It has the form of a proof, but only that command verifies and uses it.
   */
  readonly laterSettings?: PendingRestore['proofs'][number];
  /** The generation of the seal that can decrypt the data. It is absent if the seal was never rotated. */
  readonly seal?: number;
  /**
   * Where the database is. `filled` is a PostgreSQL database that the restore has filled, and `in-place` one
   * that keeps its rows. `kept` means that a single server keeps its own data. It is absent for a restore
   * into a new SQLite database.
   */
  readonly store?: 'filled' | 'in-place' | 'kept';
  /**
   * Set if the restore has filled the folder of a new volume host: its id, and the ids of the volumes and
   * snapshots on it.
   */
  readonly volumeHost?: { readonly id: string; readonly images: readonly string[] };
  /** The backups of the HSM clusters, from which the first start recreates the HSMs. */
  readonly clusters: readonly ClusterImage[];
  /** All images of the restored recovery point, with those of other machines, which stay in the backup. */
  readonly images?: readonly StoredImage[];
  /** The captures of the volumes and snapshots, if a volume host has those. */
  readonly captures?: CarriedFiles['captures'];
  /**
   * The hashes of the restored archives, in the form of database rows, which the first start authenticates.
   * Content and MAC are in hexadecimal.
   */
  readonly proofs: readonly (Omit<Row, 'content' | 'mac'> & Readonly<Record<'content' | 'mac', string>>)[];
}

/**
 * Whether `lockholm recover` has marked the server's own data as restored. No unchecked data was copied in
 * that case, so there are no proofs to verify.
 */
export const isInPlace = ({ store }: PendingRestore): boolean => store === 'in-place' || store === 'kept';

export const isOfSingleServer = ({ store }: PendingRestore): boolean =>
  store === undefined || store === 'kept';

/**
 * Returns the files that a new repository must get from the restored one, or undefined if there are none. The
 * server cannot back up locked HSMs again, or anything on a host that was lost with it.
 */
export function lastCopiesOf({ images = [], captures = [] }: PendingRestore): CarriedFiles | undefined {
  // An image that stays in a folder of its host has no bytes in the repository.
  const stored = images
    .filter(({ content }) => content.size > 0)
    .map(({ backupId, copy, content }) => ({ backupId, copy, sha256: content.sha256 }));
  return stored.length + captures.length === 0 ? undefined : { images: stored, captures, content: [] };
}

export const restoreProof = (row: Row): PendingRestore['proofs'][number] => ({
  ...row,
  content: Buffer.from(row.content).toString('hex'),
  mac: Buffer.from(row.mac).toString('hex'),
});

export const rowOfProof = (proof: PendingRestore['proofs'][number]): Row => ({
  ...proof,
  content: Buffer.from(proof.content, 'hex'),
  mac: Buffer.from(proof.mac, 'hex'),
});

/**
 * Reads the pending restore. Returns undefined unless this is the first start after a restore. Rejects with
 * BackupError `damaged`.
 */
export async function readPendingRestore(data: string): Promise<PendingRestore | undefined> {
  const path = pendingRestorePath(data);
  const content = await readFileIfExists(path);
  if (content === undefined) return undefined;
  const pendingRestore = await Promise.try(() => JSON.parse(content) as PendingRestore).catch(
    () => undefined,
  );
  if (pendingRestore?.format === 2 && (pendingRestore.proofs?.length > 0 || isInPlace(pendingRestore)))
    return pendingRestore;
  throw new BackupError(
    'damaged',
    `${path} is damaged or from another version: restore the backup again, into a new folder`,
  );
}

/**
 * Checks the MACs of what was restored. The engines must have loaded their keys. Rejects with BackupError
 * `damaged`.
 */
export async function verifyRestored(
  { proofs, path }: PendingRestore,
  authenticator: RowAuthenticator,
): Promise<void> {
  const rows = proofs.map(rowOfProof);
  if (rows.length > 0 && (await authenticator.verify(rows)).includes(false))
    throw new BackupError(
      'damaged',
      `the backup ${path} that this folder was restored from was changed after it was made: do not use it, and find out ` +
        'who can write to it. Restore another backup into a new folder',
    );
}
