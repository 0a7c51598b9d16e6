/**
 * Defines how the backup behaves on a single server, and on a node of a high-availability cluster. The
 * interface `BackupDeployment` documents each member.
 */

import { listGaps } from '@lockholm/audit-tree/history/gaps';
import { freeSpace } from '@lockholm/base/files/disk-space';
import { shareDisk } from '@lockholm/base/files/disks';
import { repeat } from '@lockholm/base/scheduling/repeat';
import type { BackupDeployment } from './deployment.ts';
import { PROGRESS_ROW, progressTable } from './nodes/records.ts';
import { listBackups } from './record.ts';
import { isInRecoveryMode } from './restore/recovery-files.ts';
import { storeRecoveryMode } from './stored-recovery-mode.ts';
import { BRIEF_WAIT_MS, LEADER_WAIT_MS, STALL_MS } from './write/deadlines.ts';

const MIN_FREE_BYTES = 2 * 1024 ** 3;
/** How often the leader looks for backup snapshots that a crashed node has left unfinished. */
const RECOVERY_MS = 60_000;

export const singleServerBackup: BackupDeployment = {
  snapshotOwner: () => undefined,
  isSnapshotRunningElsewhere: async () => false,
  recoverSnapshots: (recover) => recover(),
  isInRecoveryMode,
  enterRecoveryMode: storeRecoveryMode,
  isRecordedLoss: async () => false,
  leaderProgress: async () => undefined,
  hasOwnRollbackCheck: false,
  othersMayPromote: false,
  isDiskNearlyFull(data) {
    const { bytes, total } = freeSpace(data);
    // The threshold is 4 % of the disk, but at least 128 MiB and at most 2 GiB.
    return bytes < Math.min(MIN_FREE_BYTES, Math.max(total / 25, 128 * 1024 ** 2));
  },
  sharesDiskWithData: shareDisk,
  hasOwnContent: true,
  hasTileFiles: true,
  pointFolder: (data) => data,
  briefWaitMs: BRIEF_WAIT_MS,
  idleMs: STALL_MS,
  stopsClients: true,
  handsOverWithoutRepository: false,
};

export const nodeBackup: BackupDeployment = {
  snapshotOwner: (node) => node,
  isSnapshotRunningElsewhere: async (rows) =>
    (await listBackups(rows)).some(({ value }) => value.status === 'Running'),
  // Any node can crash while the others keep running, so the leader checks regularly.
  async recoverSnapshots(recover, { leader, closing }) {
    closing.defer(leader.whileLeading(() => repeat(RECOVERY_MS, recover)));
  },
  // `isInRecoveryMode` and `enterRecoveryMode` read and set recovery mode. They do nothing here, because
  // nodes store that mode in their database (`Membership.noteFailedStart`).
  isInRecoveryMode: () => false,
  enterRecoveryMode: () => undefined,
  isRecordedLoss: async (rows, hash) => (await listGaps(rows)).some(({ leaves }) => leaves === hash),
  leaderProgress: async (rows) => (await rows.get(progressTable, PROGRESS_ROW))?.value,
  hasOwnRollbackCheck: true,
  othersMayPromote: true,
  // A node keeps nothing on its disk.
  isDiskNearlyFull: () => false,
  sharesDiskWithData: () => false,
  hasOwnContent: false,
  hasTileFiles: false,
  pointFolder: () => undefined,
  briefWaitMs: LEADER_WAIT_MS,
  idleMs: LEADER_WAIT_MS,
  stopsClients: false,
  handsOverWithoutRepository: true,
};
