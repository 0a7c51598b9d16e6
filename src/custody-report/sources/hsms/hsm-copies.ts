/**
 * Finds the copies of an HSM cluster's keys outside its HSMs, for the custody report: the files of the
 * cluster's backups, and its images (copies of the HSMs' files) in backups of the server. An unlock code
 * protects each copy. If the cluster was in automatic unlock mode, the machine's seal decrypts
 * the copy too.
 *
 * In this file, *the material* is the key material that the report is evaluating.
 */

import { type BackupRecord, type ClusterRecord, type HsmRecord, remoteCopiesOf } from '@lockholm/cloudhsm';
import type { KnownBackup, Machine } from '../sources.ts';
import type { HsmCluster, HsmMaterialName } from './hsm-facts.ts';

/**
 * Returns the name of the machine with this ID, or undefined if it is unknown. An undefined ID means the
 * server's machine.
 */
export type HostOf = (machine: string | undefined) => string | undefined;

/**
 * Returns the earliest time at which a server backup's images of a local cluster can have been made. That is
 * before the backup's oldest recovery point if the image was kept, as it is for a cluster without HSMs.
 */
export function oldestImageIn({ created, keptImages }: KnownBackup, clusterId: string): number {
  const { since = created, until = Infinity } = keptImages?.[clusterId] ?? {};
  return created < until ? Math.min(since, created) : created;
}

/**
 * If a server backup has images of the cluster that may hold the material, returns them as one HSM backup.
 */
export function imagesIn(
  backup: KnownBackup,
  cluster: ClusterRecord,
  { made = 0, erased = Infinity }: HsmMaterialName,
  { host }: Machine,
) {
  const { id, completed = Infinity, hsmImages } = backup;
  const sealOpens = hsmImages?.[cluster.id];
  if (sealOpens === undefined || made > completed || erased < oldestImageIn(backup, cluster.id)) return [];
  return [{ id: `${cluster.id} in ${id}`, until: undefined, host, sealOpens }];
}

/**
 * Like `imagesIn`, for a cluster on other machines. If such a machine writes its images to a folder and not
 * to the server's backup, they are on that machine.
 */
export function remoteImagesIn(
  { id, completed = Infinity, remoteImages = [] }: KnownBackup,
  cluster: ClusterRecord,
  { made = 0, erased = Infinity }: HsmMaterialName,
  hostOf: HostOf,
) {
  return remoteImages
    .filter(({ clusterId, since }) => clusterId === cluster.id && made <= completed && erased >= since)
    .map(({ machine, target, hostOpens }) => ({
      id: `${cluster.id} from ${machine} in ${target === 'folder' ? 'its backup folder' : id}`,
      until: undefined,
      host: hostOf(target === 'folder' ? machine : undefined),
      sealOpens: hostOpens,
      madeOn: { host: hostOf(machine), hasRecoveryKey: target === 'recovery-key' },
    }));
}

/**
 * Returns the name of a backup's file on one machine. The file on the cluster's first machine is named by the
 * backup ID alone. `elsewhere` is the ID of that machine, or undefined for the server's machine.
 */
export const fileName = ({ id, elsewhere }: BackupRecord, machine: string | undefined): string =>
  machine === elsewhere ? id : `${id} on ${machine}`;

/**
 * Returns the files of an HSM backup. If `isCopied` is set, a server backup has a copy, which outlasts a
 * deletion.
 */
export function filesOf(backup: BackupRecord, { start }: ClusterRecord, isCopied: boolean, hostOf: HostOf) {
  const { state, deletion, content, elsewhere } = backup;
  const isHere = elsewhere === undefined && (state !== 'DELETED' || isCopied);
  return [...(isHere ? [undefined] : []), ...remoteCopiesOf(backup)].map((machine) => ({
    id: fileName(backup, machine),
    until: state === 'PENDING_DELETION' && !isCopied ? deletion : undefined,
    host: hostOf(machine),
    // A pending backup gets the cluster's current mode. If an older backup has no recorded mode, assume the
    // worst.
    sealOpens: content === undefined ? start === 'automatic' : content.hostOpens,
  }));
}

/** Returns the latest of these times. Undefined stands for a period that has not ended. */
const latest = (times: readonly (number | undefined)[]): number | undefined =>
  times.includes(undefined) ? undefined : times.reduce((last: number, each = 0) => Math.max(last, each), 0);

const erasureOf = (backup: BackupRecord): number | undefined =>
  backup.state === 'DELETED' && remoteCopiesOf(backup).length === 0 ? backup.deletion : undefined;

const isAutoUnlock = ({ content }: BackupRecord): boolean => content?.hostOpens === true;

/**
 * Returns when the material stopped being accessible on the machine of its HSMs. `closed` is when it stopped
 * being accessible in the HSMs themselves. Backups from automatic unlock mode can make the result later,
 * because the machine's seal decrypts them for as long as they exist. Times are milliseconds since the epoch,
 * and undefined means that the material is still accessible.
 */
export const untilAutoUnlockBackupsExpire = (
  closed: number | undefined,
  backups: readonly BackupRecord[],
): number | undefined => latest([closed, ...backups.filter(isAutoUnlock).map(erasureOf)]);

/**
 * Returns the last time at which a file of the cluster had the material, and whether a seal could decrypt the
 * cluster's files. `erased` is when the material was erased from the last HSM, or undefined if an HSM still
 * has it.
 */
export const filesHistory = (
  { id, start, wasAutoUnlock }: ClusterRecord,
  erased: number | undefined,
  backups: readonly BackupRecord[],
): NonNullable<HsmCluster['files']> => ({
  clusters: [id],
  to: latest([erased, ...backups.map(erasureOf)]),
  wasAutoUnlock: start === 'automatic' || wasAutoUnlock === true || backups.some(isAutoUnlock),
});

/**
 * Merges clusters that no longer have the material into one entry, marked `hasNoCopy`. The entry describes
 * the cluster that was the last to have the material unlocked, together with the files of all the clusters.
 * The merge omits no machine that has had the material, because all these clusters have the same list of
 * machines (`open.machines`).
 */
export function lastToClose(clusters: readonly HsmCluster[]): readonly HsmCluster[] {
  const closed = ({ open }: HsmCluster) => open?.to ?? Number.MAX_SAFE_INTEGER;
  const last = clusters.toSorted((a, b) => closed(a) - closed(b)).at(-1);
  const files = {
    clusters: clusters.map(({ id }) => id),
    to: latest(clusters.map((each) => each.files?.to)),
    wasAutoUnlock: clusters.some((each) => each.files?.wasAutoUnlock),
  };
  return last ? [{ ...last, files, hasNoCopy: true }] : [];
}

/**
 * Whether an HSM was deleted before the material was erased. Such an HSM had already left the cluster, so the
 * erasure did not reach it.
 */
export const missedErasure = ({ deleted }: HsmRecord, { erased = 0 }: HsmMaterialName): boolean =>
  deleted !== undefined && deleted <= erased;
