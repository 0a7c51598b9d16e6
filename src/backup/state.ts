/** What the database records about backups. Reading it needs no repository and no writer. */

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
