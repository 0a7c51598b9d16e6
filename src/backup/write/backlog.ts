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
  /**
   * Whether nothing waits for the backup. It MUST be false unless the repository is known to have every
   * commit to a `sync` table.
   */
  readonly isEmpty: boolean;
  /**
   * Commits a change to `sync` tables. `newKeys` are the ids of its new rows of keys and key material. No
   * reader may find those rows before they are in `keys`.
   */
  commit(change: StoreChange, newKeys: readonly string[]): Promise<CommitResult>;
  /** Reads what other processes have committed. Returns undefined if there can be none. */
  catchUp(): Promise<void> | undefined;
  /** Creates the backup that empties this backlog. The caller must start it. */
  createBackup(parts: BackupWriterParts): Promise<Backup>;
}
