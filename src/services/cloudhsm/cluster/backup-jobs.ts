/** The jobs of backups. Each reads its row again, and does nothing if the work was done or cancelled. */

import { DAY_MS } from '../../../core/clock.ts';
import { HsmError } from '../../../hsm/protocol/errors.ts';
import { joinChanges } from '../../../platform/database/table.ts';
import { type BackupRecord, putBackup, type StoredBackup } from '../backup.ts';
import type { CloudHsm } from '../cloudhsm.ts';
import { type HsmRecord, putCluster } from '../cluster.ts';
import type { ClusterEvent, ClusterEventName } from '../events.ts';
import { backupArn, clusterArn } from '../ids.ts';
import { requireReachable } from '../rules/machine.ts';
import type { BackupTimer, ClusterTimer } from '../timers.ts';
import { createBackupWithJob } from './new-backup.ts';
import { eventOf } from './progress.ts';

/**
 * Creates a backup from an active HSM of the cluster. It prefers `leaving`, the HSM about to be erased, which may have
 * changes that the others lack after a network partition. Rejects if no HSM is active, so that the job is retried.
 */
export async function makeBackup(timer: BackupTimer, parts: CloudHsm, leaving?: string): Promise<void> {
  const stored = await parts.backups.get(timer, timer.backupId);
  if (stored?.value.state !== 'CREATE_IN_PROGRESS') return;
  const cluster = await parts.clusters.get(timer, stored.value.clusterId);
  const hsms = cluster?.value.hsms ?? [];
  if (hsms.length === 0) return giveUp(stored, parts);
  const serving = hsms.filter(({ id }) => parts.host.state(id) === 'active');
  const source = serving.find(({ id }) => id === leaving) ?? serving[0];
  if (source === undefined)
    throw new HsmError(
      'state',
      `no HSM of cluster ${stored.value.clusterId} is active, so none can be backed up`,
    );
  const { backupId } = timer;
  // Count the changes first, so that the backup includes them.
  const changes = await changesOf(hsms, parts);
  const { sha256, ...made } = await parts.host.call('backup', { hsmId: source.id, backupId });
  const content = { ...made, sha256: Buffer.from(sha256).toString('hex') };
  await parts.events.commit(putBackup(stored, { state: 'READY', content: { ...content, changes } }), {
    ...backupEvent(stored.value, 'CreateBackup'),
    additionalEventData: { backupId, hsmId: source.id, ...content },
  });
}

/**
 * Returns the number of changes by HSM id. For an HSM that is not active, it uses the host's last report. If `isStrict`,
 * it rejects rather than return a number that may be too low.
 */
export async function changesOf(
  hsms: readonly HsmRecord[],
  { host }: CloudHsm,
  isStrict = false,
): Promise<Readonly<Record<string, number>>> {
  const counted = hsms.map(async ({ id, state }) => {
    const asked = host.state(id) === 'active' ? host.call('describe', { hsmId: id }) : undefined;
    const status = (await (isStrict ? asked : asked?.catch(() => undefined))) ?? host.status(id);
    if (isStrict && status === undefined && state === 'ACTIVE')
      throw new HsmError('unavailable', `the host has not reported on ${id}`);
    return [id, status?.changes ?? 0] as const;
  });
  return Object.fromEntries(await Promise.all(counted));
}

/** Marks the backup as deleted, because no HSM is left to create it from. */
async function giveUp(stored: StoredBackup, parts: CloudHsm): Promise<void> {
  const deletion = parts.clock.now();
  await parts.events.commit(
    putBackup(stored, { state: 'DELETED', deletion }),
    backupEvent(stored.value, 'DeleteBackup'),
  );
}

/** Destroys a backup whose seven-day waiting period is over. `now` is a verified reading of the clock. */
export async function destroyBackup(timer: BackupTimer, now: number, parts: CloudHsm): Promise<void> {
  const stored = await parts.backups.get(timer, timer.backupId);
  if (stored?.value.state !== 'PENDING_DELETION' || (stored.value.deletion ?? now + 1) > now) return;
  await erase(stored, now, parts);
}

async function erase(stored: StoredBackup, now: number, { host, events }: CloudHsm): Promise<void> {
  requireReachable(stored.value, host);
  await host.call('removeBackup', { backupId: stored.value.id });
  await events.commit(
    putBackup(stored, { state: 'DELETED', deletion: now }),
    backupEvent(stored.value, 'DeleteBackup'),
  );
}

/** Schedules today's backup, the expiry of old ones, and tomorrow's run. Skips the backup if no HSM is active. */
export async function backUpDaily(timer: ClusterTimer, due: number, parts: CloudHsm): Promise<void> {
  const stored = await parts.clusters.get(timer, timer.clusterId);
  if (stored?.value.state !== 'ACTIVE' || stored.value.nextBackup !== due) return;
  const { value } = stored;
  const now = parts.clock.now();
  const next = Math.max(due, now) + DAY_MS;
  const serving = value.hsms.some(({ id }) => parts.host.state(id) === 'active');
  await parts.events.commit(
    joinChanges(
      putCluster(stored, { nextBackup: next }),
      parts.timers.dailyBackup(timer, next),
      parts.timers.expireBackups(timer, now),
      serving ? createBackupWithJob(value, now, parts) : {},
    ),
    eventOf(value, 'UpdateCluster'),
  );
}

/** Deletes backups older than the cluster's retention. The newest one is always kept. */
export async function expireBackups(timer: ClusterTimer, now: number, parts: CloudHsm): Promise<void> {
  const cluster = await parts.clusters.get(timer, timer.clusterId);
  if (cluster === undefined) return;
  const oldest = now - cluster.value.retentionDays * DAY_MS;
  const ready = (await parts.backups.ofCluster(timer, timer.clusterId)).filter(
    ({ value }) => value.state === 'READY',
  );
  for (const stored of ready.slice(1))
    if (!stored.value.neverExpires && stored.value.created < oldest) await erase(stored, now, parts);
}

const backupEvent = (backup: BackupRecord, name: ClusterEventName): ClusterEvent => ({
  account: backup.account,
  region: backup.region,
  name,
  resources: [clusterArn(backup, backup.clusterId), backupArn(backup, backup.id)],
  additionalEventData: { backupId: backup.id },
});
