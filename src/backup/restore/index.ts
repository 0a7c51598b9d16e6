/**
 * Restores a backup without a running server. The result is a data folder with a *pending restore*, which the
 * server's first start authenticates and completes (../api-process.ts).
 *
 * This file loads the tables of the services, so a command should import it only when it runs.
 *
 * The restore itself checks only hashes, because the MACs need the seal.
 */

// `restoreBackup` does the whole restore. `planRestore` only finds the recovery point that it would use.

export { explainFullDisk } from './full-disk.ts';
export type { RestoreOptions, RestoreResult } from './options.ts';
export { planRestore } from './plan.ts';
export { restoreBackup } from './restore.ts';

// Keeps the data of a server in recovery mode, and marks that data as restored to an earlier time.

export { acceptRolledBackData } from '../stored-recovery-mode.ts';

// What a restore leaves on disk: the calls that it undoes, its temporary folder, and the pending restore.

export type { LaterCall, LaterCallsEnd } from './later-calls.ts';
export { partialFolder } from './partial-folder.ts';
export {
  lastCopiesOf,
  type PendingRestore,
  readPendingRestore,
  rowOfProof,
  verifyRestored,
} from './pending-restore.ts';
