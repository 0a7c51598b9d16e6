/** Backs up an HSM cluster at the operator's request, and waits for the result. */

import { setTimeout as sleep } from 'node:timers/promises';
import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import type { HsmHosts } from '@lockholm/keys/hsm-host/hosts';
import { joinChanges } from '@lockholm/platform/database/table';
import type { CloudHsm } from '../dependencies.ts';
import type { BackupRecord } from '../model/backup.ts';
import type { ClusterRecord } from '../model/cluster.ts';
import type { BackupTimer } from '../model/timers.ts';
import { makeBackup } from './backup-jobs.ts';
import { clusterState, isUsable } from './describe.ts';
import { createBackupRow } from './new-backup.ts';
import { eventOf } from './progress.ts';

/** The delay of a fallback job, which creates the backup if this process exits before it is done. */
const JOB_AFTER_MS = 10 * 60_000;
/** How long a node waits for the leader to make the backup. */
const LEADER_WAIT_MS = 120_000;
const POLL_MS = 200;

/**
 * Resolves when the backup is READY. Rejects with HsmError `state` if the cluster cannot be backed up now.
 */
export async function backUpNow(cluster: ClusterRecord, parts: CloudHsm): Promise<BackupRecord> {
  const problem = backupProblem(cluster, parts.host);
  if (problem !== undefined) throw new HsmError('state', problem);
  const now = parts.clock.now();
  const { backup, change } = createBackupRow(cluster, now);
  const { account, region, id: backupId } = backup;
  const named = { account, region, backupId };
  const { isLeading } = parts.host;
  // Only the leader makes backups. Any other node schedules the job at once, and waits for the leader to run
  // it.
  const job = parts.timers.takeBackup(named, isLeading ? now + JOB_AFTER_MS : now);
  await parts.events.commit(joinChanges(change, job), eventOf(cluster, 'UpdateCluster'));
  await (isLeading ? makeBackup(named, parts) : waitForLeader(named, parts));
  const made = await parts.backups.get(named, backupId);
  if (made?.value.state === 'READY') return made.value;
  throw new HsmError('state', 'The HSMs of the cluster were deleted before the backup was made.');
}

async function waitForLeader(backup: BackupTimer, { backups }: CloudHsm): Promise<void> {
  const end = performance.now() + LEADER_WAIT_MS;
  while ((await backups.get(backup, backup.backupId))?.value.state === 'CREATE_IN_PROGRESS') {
    if (performance.now() > end)
      throw new HsmError('state', `The leader has not made ${backup.backupId} yet, and keeps trying.`);
    await sleep(POLL_MS);
  }
}

/** Returns why the cluster cannot be backed up now and how to fix that, or undefined if it can be. */
export function backupProblem(cluster: ClusterRecord, host: HsmHosts): string | undefined {
  if (cluster.state !== 'ACTIVE')
    return 'It is not active yet, so its HSM has no keys except that of the cluster.';
  if (cluster.hsms.length === 0) return 'It has no HSM.';
  if (cluster.hsms.some((hsm) => isUsable(hsm, host))) return undefined;
  return clusterState(cluster, host).StateMessage ?? 'No HSM is active.';
}
