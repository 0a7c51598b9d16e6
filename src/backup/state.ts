/** What the database records about backups and restores. Reading it needs no repository and no writer. */

import type { Rows, Stored } from '@lockholm/platform/database/rows-contract';
import { RESTORE_ROW, type RestoreRecord, restoreTable } from './restore/suspension.ts';

// The backups that exist, and the times and keys that each of them covers.

export {
  type BackupFacts,
  type BackupRecord,
  backupTable,
  type KeptImage,
  listBackups,
  type RemoteImages,
} from './record.ts';

// The leader's progress in a high-availability cluster. The same table has the row of a hand-over.

export { HAND_OVER_ROW, progressTable } from './nodes/records.ts';

// The last restore, and the accounts that it has suspended.

export { type RestoreRecord, suspendingRestore } from './restore/suspension.ts';

/** Reads the record of the server's last restore. Returns undefined if the server was never restored. */
export const getLastRestore = (rows: Pick<Rows, 'get'>): Promise<Stored<RestoreRecord> | undefined> =>
  rows.get(restoreTable, RESTORE_ROW);
