/**
 * The background jobs that create, copy, expire and destroy backups of HSM clusters. Each job receives a
 * `timer`, which identifies its backup or cluster. The job rereads that database row, and does nothing if the
 * work is already done or was cancelled.
 */

import { DAY_MS } from '@lockholm/base/clock';
import { assertDefined } from '@lockholm/base/ids';
import { MIB } from '@lockholm/base/lru-cache';
import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import { KeyList } from '@lockholm/keys/hsm/protocol/key-list';
import { ignoreDamage } from '@lockholm/platform/database/damage';
import { joinChanges } from '@lockholm/platform/database/table';
import type { CloudHsm } from '../dependencies.ts';
import { changesOf } from '../images/change-counts.ts';
import { mayBeReverted } from '../images/reverts.ts';
import { joinLists, listHsmKeys } from '../key-lists/compare.ts';
import { isLastCopy, readProtectedKeys } from '../key-lists/last-copy.ts';
import type { ListOwner } from '../key-lists/stored-lists.ts';
import type { ClusterEvent, ClusterEventName } from '../model/audit-events.ts';
import {
  type BackupRecord,
  type BackupSource,
  chargedBytesOf,
  describeMade,
  hsmBackupTable,
  putBackup,
  remoteCopiesOf,
  type StoredBackup,
} from '../model/backup.ts';
import { type ClusterRecord, locationOf, putCluster } from '../model/cluster.ts';
import { backupArn, clusterArn } from '../model/ids.ts';
import type { BackupTimer, ClusterTimer } from '../model/timers.ts';
import { compareBackups, listBackups } from './hsm-backups.ts';
import { compareHsms, findKeySource } from './missing-keys.ts';
import { createBackupWithJob } from './new-backup.ts';
import { eventOf } from './progress.ts';
import { limitOf } from './run-request.ts';

/**
 * Creates a backup. Each machine with an active HSM writes a file of its own, so that no backup is ever sent
 * between machines. `leaving` is the HSM about to be erased, which may have changes that the others lack
 * after a network partition. Rejects, so that the job is retried, if no machine wrote a file or if `leaving`
 * is active and failed to write one.
 */
export async function makeBackup(timer: BackupTimer, parts: CloudHsm, leaving?: string): Promise<void> {
  const stored = await parts.backups.get(timer, timer.backupId);
  if (stored?.value.state !== 'CREATE_IN_PROGRESS') return;
  if (stored.value.source !== undefined) return copyFiles(stored, stored.value.source, parts);
  const cluster = (await parts.clusters.get(timer, stored.value.clusterId))?.value;
  if (cluster === undefined || cluster.hsms.length === 0) return cancelBackup(stored, parts);
  const sources = sourcesOf(cluster, leaving, parts);
  const listed = remoteCopiesOf(stored.value);
  const unlisted = [...sources.keys()]
    .flatMap((machine) => machine ?? [])
    .filter((id) => !listed.includes(id));
  // Record each remote machine before it writes a file, so that the file can always be found and erased.
  if (unlisted.length > 0) {
    await parts.rows.commit(putBackup(stored, { machines: [...listed, ...unlisted] }));
    return makeBackup(timer, parts, leaving);
  }
  const { backupId } = timer;
  // Count the HSMs' changes to users and keys first, so that the backup includes all that were counted.
  const changes = await changesOf(cluster.hsms, parts.host);
  const hsmIds = [...sources.values()];
  const isReverted = await mayBeReverted(cluster, parts);
  // A host's backup folder has one file for each cluster, which may be the last copy of a key.
  const keepsFolder =
    cluster.elsewhere !== undefined && (isReverted || (await mayHaveLastCopy(cluster, parts)));
  const results = await Promise.allSettled(
    hsmIds.map(async (hsmId) =>
      describeMade(await parts.host.call('backupWithKeys', { hsmId, backupId, keepsFolder })),
    ),
  );
  const files = results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []));
  // The row describes the file of `leaving`, or else the first file that was written.
  const index = hsmIds.includes(leaving ?? '')
    ? hsmIds.indexOf(leaving ?? '')
    : results.findIndex(({ status }) => status === 'fulfilled');
  const result = results.at(index);
  if (result === undefined)
    throw new HsmError('state', `no HSM of cluster ${cluster.id} is active, so none can be backed up`);
  if (result.status === 'rejected') throw result.reason;
  const content = {
    size: result.value.content.size,
    sha256: result.value.content.sha256,
    keys: Math.max(...files.map((file) => file.content.keys)),
    hostOpens: files.some((file) => file.content.hostOpens),
  };
  const list = commonKeys(files.map((file) => file.list));
  const completed = parts.clock.now();
  await parts.lists.add(stored.value, list, 'backup', completed);
  const recorded = { ...content, keyList: list.id, changes, completed, ...(isReverted && { isReverted }) };
  await parts.events.commit(putBackup(stored, { state: 'READY', content: recorded }), {
    ...backupEvent(stored.value, 'CreateBackup'),
    additionalEventData: { backupId, hsmId: hsmIds[index] ?? '', ...content, files: files.length },
  });
}

/** Whether any backup may be the last copy of a KMS key. That is so unless the HSMs show otherwise. */
async function mayHaveLastCopy(cluster: ClusterRecord, parts: CloudHsm): Promise<boolean> {
  const keys = await readProtectedKeys(cluster, parts);
  const list = joinLists(cluster, await listHsmKeys(cluster, parts.host));
  if (list === undefined || (parts.images.isUnread && isLastCopy(keys, list, undefined))) return true;
  for await (const backup of compareBackups(await listBackups(cluster, parts), keys.needed, parts))
    if (isLastCopy(keys, list, backup.list)) return true;
  return false;
}

/** Returns the keys that all files of a backup have, because a restore may use any of them. */
function commonKeys(lists: readonly KeyList[]): KeyList {
  return KeyList.of(lists.map(({ handles }) => handles).reduce((common, each) => common.intersection(each)));
}

/**
 * Creates a copy of a backup: each machine copies its own file of the source backup. The copy's row has
 * listed all these machines since its creation. Rejects if no machine succeeded, so that the job is retried.
 */
async function copyFiles(stored: StoredBackup, source: BackupSource, parts: CloudHsm): Promise<void> {
  const { account, id: backupId, elsewhere } = stored.value;
  const original = (await parts.backups.get({ account, region: source.region }, source.backupId))?.value;
  // True if all machines that have the source's file were marked as lost.
  const isLost =
    elsewhere !== undefined && remoteCopiesOf(stored.value).every((id) => parts.host.markedLost.has(id));
  if (original?.content === undefined || original.state === 'DELETED' || isLost)
    return erase(stored, parts.clock.now(), parts);
  const machines = [...(elsewhere === undefined ? [undefined] : []), ...remoteCopiesOf(stored.value)];
  const request = { backupId, sourceId: source.backupId };
  const results = await Promise.allSettled(
    machines.map((machine) => parts.host.callAt({ account, machine }, 'copyBackup', request)),
  );
  // The server's own file is required, because backups of the server include it.
  const required = elsewhere === undefined ? results.slice(0, 1) : results;
  if (!required.some(({ status }) => status === 'fulfilled'))
    throw new HsmError('unavailable', `no machine could copy the file of ${source.backupId}`);
  await parts.events.commit(putBackup(stored, { state: 'READY', content: original.content }), {
    ...backupEvent(stored.value, 'CreateBackup'),
    additionalEventData: { backupId, sourceBackup: source.backupId, sourceRegion: source.region },
  });
}

/** Returns the id of one active HSM for each machine that has any. */
function sourcesOf(
  cluster: ClusterRecord,
  preferred: string | undefined,
  { host }: CloudHsm,
): ReadonlyMap<string | undefined, string> {
  const sources = new Map<string | undefined, string>();
  for (const hsm of cluster.hsms) {
    const { machine } = locationOf(cluster, hsm);
    if (host.state(hsm.id) === 'active' && (hsm.id === preferred || !sources.has(machine)))
      sources.set(machine, hsm.id);
  }
  return sources;
}

/** Marks the backup as deleted, because no HSM is left to create it from. */
async function cancelBackup(stored: StoredBackup, parts: CloudHsm): Promise<void> {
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
  await beginErasure(stored, now, parts);
  await removeUnusedLists(stored.value, now, parts);
}

/**
 * Marks the backup as being erased, and then erases it. Because the mark is committed first, a concurrent
 * call that would keep the backup either commits before the mark or is refused.
 */
async function beginErasure(stored: StoredBackup, now: number, parts: CloudHsm): Promise<void> {
  await parts.rows.commit(putBackup(stored, { state: 'PENDING_DELETION', deletion: now, isErasing: true }));
  const condemned = await parts.backups.get(stored.value, stored.value.id);
  await erase(assertDefined(condemned, 'backup'), now, parts);
}

/**
 * Erases the backup's files and marks it DELETED. An unreachable machine stays listed in the row until
 * `eraseLeftBackups` has erased its file.
 */
async function erase(stored: StoredBackup, now: number, parts: CloudHsm): Promise<void> {
  const { account, id: backupId, elsewhere } = stored.value;
  if (elsewhere === undefined)
    await parts.host.callAt({ account, machine: undefined }, 'removeBackup', { backupId });
  const machines = await eraseRemoteCopies(stored.value, parts);
  await parts.events.commit(
    putBackup(stored, { state: 'DELETED', deletion: now, machines }),
    backupEvent(stored.value, 'DeleteBackup'),
  );
}

/** Erases the files of deleted backups on the machines that are connected again. */
export async function eraseLeftBackups(parts: CloudHsm, account = ''): Promise<void> {
  for await (const stored of parts.backups.everywhere(account)) {
    if (stored.value.state !== 'DELETED') continue;
    const machines = await eraseRemoteCopies(stored.value, parts);
    if (machines.length < remoteCopiesOf(stored.value).length)
      await parts.rows.commit(putBackup(stored, { machines }));
  }
}

/** Erases the backup's files on remote machines. Returns the machines on which that failed. */
async function eraseRemoteCopies(backup: BackupRecord, { host }: CloudHsm): Promise<readonly string[]> {
  const left: string[] = [];
  for (const machine of remoteCopiesOf(backup)) {
    try {
      await host.callAt({ account: backup.account, machine }, 'removeBackup', { backupId: backup.id });
    } catch (error) {
      if (!(error instanceof HsmError)) throw error;
      left.push(machine);
    }
  }
  return left;
}

/**
 * Schedules today's backup, the expiry of old ones, and tomorrow's run. Skips the backup if no HSM is active.
 * The runs of a deleted cluster continue until none of its backups can expire.
 */
export async function backUpDaily(timer: ClusterTimer, due: number, parts: CloudHsm): Promise<void> {
  const stored = await parts.clusters.get(timer, timer.clusterId);
  if (stored?.value.nextBackup !== due) return;
  const { value } = stored;
  if (value.state !== 'ACTIVE' && expirable(await parts.backups.ofCluster(value, value.id)).length === 0)
    return;
  const now = parts.clock.now();
  const next = Math.max(due, now) + DAY_MS;
  const serving = value.hsms.some(({ id }) => parts.host.state(id) === 'active');
  await parts.events.commit(
    joinChanges(
      putCluster(stored, { nextBackup: next }),
      parts.timers.dailyBackup(timer, next),
      parts.timers.expireBackups(timer, now),
      serving && (await hasSpaceForBackup(value, now, parts)) ? createBackupWithJob(value, now, parts) : {},
    ),
    eventOf(value, 'UpdateCluster'),
  );
}

/**
 * Returns whether today's backup may be made. At its storage limit, an account may add only about 1 MiB of
 * daily backups a day, so a larger cluster is backed up less often.
 */
async function hasSpaceForBackup(cluster: ClusterRecord, now: number, parts: CloudHsm): Promise<boolean> {
  if (!(await limitOf(cluster, parts))?.isReached) return true;
  const backups = await parts.backups.ofCluster(cluster, cluster.id);
  // A backup that awaits its deletion still has its file.
  const last = backups.find(({ value }) => value.content !== undefined && value.state !== 'DELETED')?.value;
  return last === undefined || now - last.created >= Math.floor(chargedBytesOf(last) / MIB) * DAY_MS;
}

/**
 * After this time, the expiry job stops and schedules a successor, so that other jobs can run. A tenant's
 * machine can be slow on purpose.
 */
const EXPIRY_TURN_MS = 60_000;

/** Returns the backups that expire when they are old enough. The newest one is always kept. */
const expirable = (newestFirst: readonly StoredBackup[]): readonly StoredBackup[] =>
  newestFirst
    .filter(({ value }) => value.state === 'READY')
    .slice(1)
    .filter(({ value }) => !value.neverExpires);

/**
 * Returns the backups that are older than the cluster's retention, and cannot be the last copy of a KMS key.
 * None expires while the cluster has no HSMs, or while they are reverted or lack a recoverable key. If the
 * HSMs are not checked, a backup stays while it may have a key that the newest backup lacks. No backup
 * expires if the newest backup's key list is damaged.
 */
async function findExpired(
  cluster: ClusterRecord,
  backups: readonly StoredBackup[],
  now: number,
  parts: CloudHsm,
): Promise<readonly StoredBackup[]> {
  const oldest = now - cluster.retentionDays * DAY_MS;
  const old = expirable(backups).filter(({ value }) => value.created < oldest);
  if (old.length === 0 || cluster.state !== 'ACTIVE') return old;
  if (cluster.hsms.length === 0 || (await mayBeReverted(cluster, parts))) return [];
  const keys = await readProtectedKeys(cluster, parts);
  const { list, missing } = await compareHsms(cluster, parts);
  if ((await findKeySource(cluster, missing, parts)) !== undefined) return [];
  const listOf = ({ value }: StoredBackup) => parts.lists.read(value, value.content);
  const newest = backups.find(({ value }) => value.state === 'READY');
  const current = list ?? (newest && (await listOf(newest)));
  if (current === undefined) return newest?.value.content?.keyList === undefined ? old : [];
  const expired: StoredBackup[] = [];
  for (const backup of old) if (!isLastCopy(keys, current, await listOf(backup))) expired.push(backup);
  return expired;
}

/** Deletes the backups that have expired. */
export async function expireBackups(timer: ClusterTimer, now: number, parts: CloudHsm): Promise<void> {
  const cluster = await parts.clusters.get(timer, timer.clusterId);
  if (cluster === undefined) return;
  const backups = await parts.backups.ofCluster(timer, timer.clusterId);
  const expired = await findExpired(cluster.value, backups, now, parts);
  const interrupted = backups.filter(({ value }) => value.isErasing && value.state !== 'DELETED');
  const deadline = performance.now() + EXPIRY_TURN_MS;
  for (const stored of [...interrupted, ...expired]) {
    if (performance.now() > deadline) return parts.rows.commit(parts.timers.expireBackups(timer, now));
    await beginErasure(stored, now, parts);
  }
  await removeOldRecords(withoutEvidence(backups), now, parts);
  await removeUnusedLists(timer, now, parts);
}

/** Removes the cluster's key lists that no backup uses, in any Region. A damaged row may use any list. */
async function removeUnusedLists(owner: ListOwner, now: number, parts: CloudHsm): Promise<void> {
  const findUsed = async () => {
    const image = parts.images.newestOf(owner.clusterId);
    const used = image ? [image.content] : [];
    for await (const { value } of parts.backups.everywhere(owner.account))
      if (value.clusterId === owner.clusterId && value.state !== 'DELETED' && value.content)
        used.push(value.content);
    return used;
  };
  const used = await findUsed().catch(ignoreDamage);
  if (used !== undefined && !parts.images.isUnread) await parts.lists.removeUnused(owner, used, now);
}

/**
 * Omits the two backup records that the custody report always needs. The newest record shows until when the
 * cluster had HSMs. The newest backup that the server's seal could decrypt shows that the seal could
 * once decrypt the cluster's keys.
 */
function withoutEvidence(newestFirst: readonly StoredBackup[]): readonly StoredBackup[] {
  const underSeal = newestFirst.find(
    ({ value }) => value.start === 'automatic' && value.elsewhere === undefined,
  );
  return newestFirst.slice(1).filter((stored) => stored !== underSeal);
}

/** A destroyed backup is still listed for this long. */
const RECORD_DAYS = 30;
/** The most records that one commit removes. A longer backlog takes several days. */
const RECORDS_AT_ONCE = 100;

/**
 * Removes the records of destroyed backups, which would otherwise grow by one record per cluster and day.
 * The custody report needs a record while a copy may exist: on another machine, in a backup of the server, or
 * in the cluster of an account that restored it.
 */
async function removeOldRecords(
  backups: readonly StoredBackup[],
  now: number,
  parts: CloudHsm,
): Promise<void> {
  const periods = await parts.serverBackups.keptPeriods();
  const isObsolete = ({ value }: StoredBackup): boolean => {
    const { state, created, deletion = now, elsewhere, restoredBy = [] } = value;
    if (state !== 'DELETED' || now - deletion < RECORD_DAYS * DAY_MS) return false;
    const isInServerBackup =
      elsewhere === undefined &&
      periods.some((period) => created <= (period.completed ?? Infinity) && deletion >= period.created);
    return !isInServerBackup && remoteCopiesOf(value).length === 0 && restoredBy.length === 0;
  };
  const obsolete = backups.filter(isObsolete).slice(0, RECORDS_AT_ONCE);
  if (obsolete.length > 0)
    await parts.rows.commit(joinChanges(...obsolete.map((stored) => hsmBackupTable.delete(stored))));
}

const backupEvent = (backup: BackupRecord, name: ClusterEventName): ClusterEvent => ({
  account: backup.account,
  region: backup.region,
  name,
  resources: [...(backup.source ? [] : [clusterArn(backup, backup.clusterId)]), backupArn(backup, backup.id)],
  additionalEventData: { backupId: backup.id },
});
