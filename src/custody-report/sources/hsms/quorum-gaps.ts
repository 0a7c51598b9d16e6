/**
 * Finds the "gaps" in an HSM cluster's quorum of administrators: the ways in which one person could obtain
 * keys without approval. The custody report credits a quorum only if it has no gap.
 *
 * A quorum stops exports through the HSMs. It does not protect their files: the unlock code and any backup
 * yield every key, and a backup from before the quorum restores to HSMs without a quorum. All clusters that
 * descend from one another through backups (a "family") have the same keys, so one gap in any of them is
 * enough.
 *
 * The administrator who activated a cluster has seen its unlock code. So the code counts as known until the
 * owner states, with the quorum's approval, that it was replaced with one that only a separate holder (the
 * "holder") has. An administrator is assumed to be able to decrypt every backup from before that statement.
 * Those are the "earlier" backups.
 */

import { IN_RECOVERY_FOLDER } from '@lockholm/base/aws/secrets-tag';
import { DAY_MS } from '@lockholm/base/clock';
import { type BackupRecord, type ClusterRecord, PENDING_DAYS, remoteCopiesOf } from '@lockholm/cloudhsm';
import type { KnownBackup } from '../sources.ts';
import { oldestImageIn } from './hsm-copies.ts';
import type { EarlierBackup, FamilyQuorum, QuorumGap } from './hsm-facts.ts';

const HOUR_MS = 3_600_000;

interface Family {
  readonly clusters: readonly ClusterRecord[];
  /** The backups of these clusters, in all Regions, including deleted ones. */
  readonly backups: readonly BackupRecord[];
  /** The server's backups that exist. */
  readonly serverBackups: readonly KnownBackup[];
  readonly mayHaveUnknownExports: boolean;
  /** Milliseconds since the epoch. */
  readonly now: number;
}

export function quorumOfFamily(family: Family): FamilyQuorum {
  const { clusters, now } = family;
  const running = clusters.filter(hasHsms);
  const sizes = (running.length > 0 ? running : clusters).flatMap(({ quorum }) => quorum?.size ?? []);
  const earlier = clusters.flatMap((cluster) =>
    family.backups
      .filter((backup) => backup.clusterId === cluster.id && isEarlier(backup, holderSince(cluster, family)))
      .map((backup) => ({ backup, until: endOf(backup, cluster) })),
  );
  // Until the owner has made that statement, each new backup counts as an "earlier" backup too.
  const future = running
    .filter((cluster) => holderSince(cluster, family) === Infinity)
    .map((cluster) => ({ backup: cluster, until: expiryOf(now, cluster) }));
  const latest = (some: readonly { readonly until: number | undefined }[]) =>
    Math.max(0, ...some.map(({ until }) => until ?? now + PENDING_DAYS * DAY_MS));
  const gaps = clusters.flatMap((cluster) =>
    gapsOf(cluster, family).map((kind) => ({ kind, cluster: cluster.id, region: cluster.region })),
  );
  const backups = earlier.flatMap(({ backup, until }) => describeIfPresent(backup, until));
  const serverBackups = family.serverBackups.filter(
    (copy) =>
      earlier.some(({ backup }) => hasFile(copy, backup)) ||
      clusters.some((cluster) => hasEarlierImage(copy, cluster, holderSince(cluster, family))),
  );
  return {
    size: sizes.length === 0 ? 1 : Math.min(...sizes),
    gaps,
    backups,
    serverBackups: serverBackups.map(({ id }) => id),
    lastKept: latest([...earlier, ...future]),
    lastCopied: Math.max(
      latest([...earlier, ...future].filter(({ backup }) => backup.elsewhere === undefined)),
      ...clusters.map((cluster) => Math.min(holderSince(cluster, family), cluster.deleted ?? now)),
    ),
  };
}

const hasHsms = ({ hsms }: ClusterRecord): boolean => hsms.length > 0;

/**
 * Returns the time since which only the designated holder has the cluster's unlock code, or Infinity if
 * others may have it. A restored cluster has the code of its source, so the code counts as known if it was
 * saved on a machine, or in the recovery folder, for any cluster of the family.
 */
function holderSince({ quorum, start }: ClusterRecord, { clusters }: Family): number {
  const since = start === 'manual' ? quorum?.holderSince : undefined;
  const saved = clusters.flatMap(({ secretsOn }) => [
    secretsOn?.server ?? 0,
    secretsOn?.hsms ?? 0,
    secretsOn?.[IN_RECOVERY_FOLDER] ?? 0,
  ]);
  return since !== undefined && since > Math.max(...saved) ? since : Infinity;
}

function gapsOf(cluster: ClusterRecord, family: Family): readonly QuorumGap['kind'][] {
  const { quorum, hsms, lost = [] } = cluster;
  const since = holderSince(cluster, family);
  const isRunning = hasHsms(cluster);
  // An HSM that left the cluster without being erased still has the quorum and the unlock code of that time.
  const left = [...lost, ...hsms.filter(({ deleted }) => deleted !== undefined)];
  const found: Readonly<Record<Exclude<QuorumGap['kind'], 'declared holder'>, boolean>> = {
    automatic: isRunning && cluster.start === 'automatic',
    'no quorum': isRunning && !quorum,
    'given password': isRunning && quorum?.hasGivenPasswords === true,
    'unlock code': isRunning && since === Infinity,
    device: cluster.device !== undefined,
    shared:
      cluster.sourceAccount !== undefined ||
      family.backups.some(
        ({ clusterId, restoredBy = [] }) => clusterId === cluster.id && restoredBy.length > 0,
      ),
    'lost HSM': left.some(({ deleted, markedLost }) => (deleted ?? markedLost ?? 0) <= since),
    'unknown exports': family.mayHaveUnknownExports && cluster === family.clusters[0],
    'no HSMs': !family.clusters.some(hasHsms),
  };
  return (Object.keys(found) as (keyof typeof found)[]).filter((kind) => found[kind]);
}

const isEarlier = ({ created, content }: BackupRecord, since: number): boolean =>
  created <= since || content?.hostOpens === true;

/**
 * Returns when a backup is erased at the latest. The daily job erases a backup up to a day after its
 * retention has passed, and may run late.
 */
const expiryOf = (created: number, { retentionDays }: ClusterRecord): number =>
  created + (retentionDays + 1) * DAY_MS + HOUR_MS;

/**
 * Returns when a backup is erased, or undefined if it does not expire. Copies in other Regions never expire.
 * If the cluster has no HSMs, its newest backup stays, so none of its backups is assumed to expire.
 */
function endOf(backup: BackupRecord, cluster: ClusterRecord): number | undefined {
  if (backup.state === 'DELETED' || backup.state === 'PENDING_DELETION') return backup.deletion;
  const expires = !backup.neverExpires && backup.source === undefined && hasHsms(cluster);
  return expires ? expiryOf(backup.created, cluster) : undefined;
}

function describeIfPresent(backup: BackupRecord, until: number | undefined): readonly EarlierBackup[] {
  const { id, region, state } = backup;
  const isLeftOnMachine = state === 'DELETED' && remoteCopiesOf(backup).length > 0;
  const isDeleted = state === 'DELETED' || state === 'PENDING_DELETION';
  return state === 'DELETED' && !isLeftOnMachine ? [] : [{ id, region, until, isDeleted, isLeftOnMachine }];
}

/**
 * Whether a server backup may contain an HSM backup's file, because the file was on the server's machine at
 * the time.
 */
const hasFile = ({ created, completed = Infinity }: KnownBackup, backup: BackupRecord): boolean =>
  backup.elsewhere === undefined && backup.created <= completed && (backup.deletion ?? Infinity) >= created;

const hasEarlierImage = (
  backup: KnownBackup,
  { id, deleted = Infinity }: ClusterRecord,
  since: number,
): boolean =>
  // Ignore clusters that were deleted before the backup's oldest data. A backup repository's record still
  // names a cluster after all copies of its files ("images") have been pruned.
  backup.created <= deleted &&
  ((Object.hasOwn(backup.hsmImages ?? {}, id) && oldestImageIn(backup, id) <= since) ||
    (backup.remoteImages ?? []).some((images) => images.clusterId === id && images.since < since));
