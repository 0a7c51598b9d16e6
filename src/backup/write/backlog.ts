/**
 * Defines the backlog: the commits and new keys that are in the database, but not yet in the backup
 * repository.
 *
 * `CommitTracker` decides which calls wait and which are refused. This interface has the part that depends on
 * the kind of database. A single server sees every commit to SQLite, and writes the repository itself
 * (local-backlog.ts). Nodes learn of commits from PostgreSQL, and only their leader writes
 * (../nodes/shared-backlog.ts). Each implementation MUST pass the acceptance suite in
 * test/backup/backlog-suite.ts.
 *
 * A `sync` table is a table whose commits wait for the backup, such as those of keys and permissions.
 */

import { keyTable, materialTable } from '@lockholm/kms';
import type { CommitResult, RowRef, Store, StoreChange } from '@lockholm/platform/database/contract';
import type { Leader } from '@lockholm/platform/database/leader';
import type { ApiProcessRows } from '@lockholm/platform/database/rows-contract';
import type { Backup } from './backup.ts';
import type { ContinuousParts } from './continuous-parts.ts';

export const isKeyRow = ({ table }: RowRef): boolean =>
  table === keyTable.name || table === materialTable.name;

/** A new database row of a key or of key material. */
export interface NewKey {
  readonly id: string;
  /** Whether the key is backed up only with a new backup of its HSM cluster. */
  readonly isInHsm: boolean;
}

export interface BackupWriterParts extends Omit<ContinuousParts, 'beforeReadSnapshot' | 'term'> {
  readonly rows: ApiProcessRows;
  readonly leader: Leader;
}

export interface Backlog {
  /**
   * A view of the database. If a read returns a key that is not backed up, `keys` MUST have that key by then.
   */
  readonly store: Store;
  /** The row ids of the new keys that the repository lacks. They MUST survive a restart. */
  readonly keys: Pick<ReadonlySet<string>, 'has' | 'size'>;
  /** Whether one of `keys` waits for a backup of an HSM cluster on this machine. */
  readonly hasLocalHsmKeys: boolean;
  /**
   * Whether nothing waits for the backup. It MUST be false unless the repository is known to have every
   * commit to a `sync` table.
   */
  readonly isEmpty: boolean;
  /** Commits a change to `sync` tables. No reader may find `newKeys` before they are in `keys`. */
  commit(change: StoreChange, newKeys: readonly NewKey[]): Promise<CommitResult>;
  /** Reads what other processes have committed. Returns undefined if there can be none. */
  catchUp(): Promise<void> | undefined;
  /** Creates the backup that empties this backlog. The caller must start it. */
  createBackup(parts: BackupWriterParts): Promise<Backup>;
}
