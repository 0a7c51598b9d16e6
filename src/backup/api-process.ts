/** The parts of the backup that the API process assembles, grouped by the stages of its startup. */

import type { CallSeal } from '@lockholm/keys/seal/state';
import type { RowAuthenticator } from '@lockholm/platform/database/rows-contract';
import type { Settings } from '@lockholm/settings/settings';
import type { GoodCopies } from './copies/contract.ts';
import { inOwnProcess, openGoodCopies } from './copies/open.ts';
import { accessThrough, repositoryProcess } from './repository/access.ts';
import type { Repository } from './repository/repository.ts';
import { repositoryAccessOf } from './start.ts';

// 1. Choose the behavior of a single server or of a node. A backlog lists what is not backed up yet.

export type { BackupDeployment } from './deployment.ts';
export { nodeBackup, singleServerBackup } from './deployment-kinds.ts';
export { SharedBacklog } from './nodes/shared-backlog.ts';
export type { Backlog } from './write/backlog.ts';
export { LocalBacklog } from './write/local-backlog.ts';

// 2. Before using the database, swap in what `lockholm recover` has restored, or wait for another node.

export { findBackupEvidence, lostDatabase } from './restore/lost-database.ts';
export { replaceData } from './restore/replace-data.ts';
export { awaitsRestore } from './restore/target-store.ts';

// 3. Wrap the database, so that a response waits until its commits are in the repository.

export { CommitTracker, mayHaveChanged } from './write/commit-tracker.ts';

// 4. At the first start after a restore, authenticate the data, import the audit log, and finish.

export { endRestore, finishRestore } from './restore/finish.ts';
export { type ImportingApiProcess, importRestoredLog } from './restore/import-at-start.ts';
export {
  isInPlace,
  type PendingRestore,
  readPendingRestore,
  verifyRestored,
} from './restore/pending-restore.ts';

// 5. Create the guards. They hold back background work until a restored server is promoted, changes
// during a hand-over, and bulk work while the repository is nearly full.

export { Activation } from './restore/activation.ts';
export { HandOver } from './stop/hand-over.ts';
export { BulkSpace } from './write/bulk-space.ts';

// 6. Create the writers. The result starts them, and completes the backup at a clean stop.

export { type BoundBackup, bindBackup } from './start.ts';
export type { CleanStop } from './stop/clean-stop.ts';
export type { Backup } from './write/backup.ts';

/** What opens the server's repository before its writers exist. */
interface RepositoryOwner {
  readonly settings: Settings;
  readonly seal: CallSeal;
}

/** Opens the repository at `path` for the functions of readers.ts, in a process that ends with `closing`. */
export async function openRepository(
  path: string,
  { settings, seal }: RepositoryOwner,
  closing: AsyncDisposableStack,
): Promise<Repository> {
  const place = { path, ...(await repositoryAccessOf(settings, seal)) };
  const child = closing.adopt(repositoryProcess(place), (open) => open.kill());
  return accessThrough(child, new AbortController().signal);
}

/** Opens the intact copies in the repository at `path`, to repair a server that cannot start. */
export async function openCopiesForRepair(
  path: string,
  { settings, seal }: RepositoryOwner,
  authenticator: RowAuthenticator,
): Promise<GoodCopies> {
  const place = { path, ...(await repositoryAccessOf(settings, seal)) };
  return openGoodCopies(inOwnProcess(place), authenticator);
}
