/**
 * Describes one HSM cluster as a holder of one key material. Times are milliseconds since the epoch. If a
 * time or the state of an HSM is unknown, the copy counts.
 */

import { IN_RECOVERY_FOLDER, type SecretsLocation, secretsTagCommand } from '@lockholm/base/aws/secrets-tag';
import {
  type BackupRecord,
  type ClusterRecord,
  type HsmRecord,
  hasHadHsms,
  locationOf,
  machinesOf,
} from '@lockholm/cloudhsm';
import type { HsmState } from '@lockholm/keys/hsm/protocol/values';
import { holdsCredential, isConnected, type KeyStoreRecord } from '@lockholm/kms';
import { hsmHostUser } from '../machines/kinds.ts';
import type { ClusterParts } from './cluster-parts.ts';
import { asReported } from './cluster-parts.ts';
import type { Family } from './family.ts';
import {
  filesHistory,
  filesOf,
  imagesIn,
  missedErasure,
  remoteImagesIn,
  untilAutoUnlockBackupsExpire,
} from './hsm-copies.ts';
import type { HsmBackup, HsmCluster, HsmMaterialName, HsmMember, SavedSecrets } from './hsm-facts.ts';
import { mayHold } from './hsm-sharing.ts';

/** Describes where one cluster of the family has the material, and until when the material was exposed. */
export function describeCluster(parts: ClusterParts, family: Family, row: ClusterRecord): HsmCluster {
  const { material, store, hostOf } = family;
  const cluster = asReported(parts, row);
  const copies = findCopies(parts, family, cluster);
  const { members, isErased } = copies;
  const described: HsmCluster = {
    ...family.traits,
    id: cluster.id,
    mode: cluster.start,
    members,
    hasFirstKey: members.length > 0 && (cluster.clusterKeys?.length ?? 1) === 1,
    sharing: cluster.id === family.source.id ? family.sharing : [],
    savedSecrets: savedSecretsOf(family, cluster),
    ...(family.clusters.some(({ secretsOn }) => secretsOn?.[IN_RECOVERY_FOLDER] !== undefined) && {
      inRecoveryFolderSince: Math.min(...family.clusters.map(({ created }) => created)),
    }),
    backups: backupFilesOf(family, cluster, copies),
    isRemoteAtLocalAddress: machinesOf(cluster).some(({ id }) => parts.isOtherHere(id)),
    open: openPeriod(parts, family, cluster, copies),
    files: filesHistory(cluster, erasedFromHsms(material, cluster, copies), copies.backups),
    store: store?.clusterId === cluster.id ? storeFacts(store, cluster) : undefined,
  };
  if (cluster.device === undefined) return described;
  return { ...described, device: { name: cluster.device, host: hostOf(cluster.elsewhere), isErased } };
}

/** The HSMs and backups of one cluster that may have the material. */
interface Copies {
  /** Whether the cluster has erased the material. HSMs that had left it by then are still in `members`. */
  readonly isErased: boolean;
  readonly members: readonly HsmMember[];
  /** Includes deleted backups. */
  readonly backups: readonly BackupRecord[];
}

function findCopies(parts: ClusterParts, family: Family, cluster: ClusterRecord): Copies {
  const { material, source, isErasedInDevice } = family;
  if (isErasedInDevice) return { isErased: true, members: [], backups: [] };
  const isErased = cluster.id === source.id && material.erased !== undefined;
  const members = [...cluster.hsms, ...(cluster.lost ?? [])]
    .filter((hsm) => !isErased || missedErasure(hsm, material))
    .flatMap((hsm) => describeMember(parts, family, cluster, hsm) ?? []);
  const backups = backupsOf(family, cluster).filter((backup) => mayHold(backup, material));
  return { isErased, members, backups };
}

const backupsOf = ({ backups }: Family, { id }: ClusterRecord): readonly BackupRecord[] =>
  backups.filter(({ clusterId }) => clusterId === id);

/** States in which an HSM's process has no key of the cluster in its memory. */
const CLOSED: readonly (HsmState | undefined)[] = [
  'uninitialized',
  'initialized',
  'locked',
  'halted',
  'zeroized',
];

/**
 * Describes an HSM, or returns undefined if it is zeroized. Local HSMs run as the server's user and keep
 * files in its data folder.
 */
function describeMember(
  parts: ClusterParts,
  { machine, hostOf }: Family,
  cluster: ClusterRecord,
  hsm: HsmRecord,
): HsmMember | undefined {
  const state = parts.stateOf(hsm.id);
  if (state === 'zeroized') return undefined;
  const host = hostOf(locationOf(cluster, hsm).machine);
  return {
    id: hsm.id,
    host,
    user: cluster.elsewhere ? hsmHostUser(host ?? '') : machine.user,
    isUnlocked: !CLOSED.includes(state),
    ...(hsm.deletedIn === 'automatic' && { sealOpens: true }),
    ...(hsm.markedLost !== undefined && { wasMarkedLost: true }),
  };
}

/** Returns the files of the cluster's backups, and its images in the server's backups. */
function backupFilesOf(family: Family, cluster: ClusterRecord, { backups }: Copies): readonly HsmBackup[] {
  const { material, copiedBackups, serverBackups, machine, hostOf } = family;
  if (family.isErasedInDevice) return [];
  return [
    ...backups.flatMap((backup) => filesOf(backup, cluster, copiedBackups.has(backup.id), hostOf)),
    ...serverBackups.flatMap((backup) => imagesIn(backup, cluster, material, machine)),
    ...serverBackups.flatMap((backup) => remoteImagesIn(backup, cluster, material, hostOf)),
  ];
}

/** Returns when the material was erased from the cluster's last HSM, or undefined if one may have it. */
function erasedFromHsms(
  material: HsmMaterialName,
  cluster: ClusterRecord,
  { members, isErased }: Copies,
): number | undefined {
  if (members.length > 0) return undefined;
  return isErased ? material.erased : cluster.deleted;
}

/** Returns when and where the material was in an HSM's memory, or accessible with a seal. */
function openPeriod(
  parts: ClusterParts,
  family: Family,
  cluster: ClusterRecord,
  { members, isErased, backups }: Copies,
): HsmCluster['open'] {
  const { material, exposed, machine } = family;
  const firstCreated = Math.min(...exposed.map(({ created }) => created));
  const isGone = isErased && members.length === 0;
  const closed = isGone ? material.erased : closedSince(parts, cluster, members, backupsOf(family, cluster));
  return {
    machines: exposed.flatMap((each) =>
      each.elsewhere === undefined ? [[machine.host]] : machinesOf(each).map(({ names }) => names),
    ),
    from: Math.max(firstCreated, material.made ?? 0),
    to: untilAutoUnlockBackupsExpire(closed, backups),
  };
}

/**
 * Returns the time since which all HSMs have been locked, or undefined if an HSM is unlocked or the seal
 * can unlock it. For a cluster without HSMs, it returns the time of its deletion or last backup.
 */
function closedSince(
  parts: ClusterParts,
  cluster: ClusterRecord,
  members: readonly HsmMember[],
  backups: readonly BackupRecord[],
) {
  // A PKCS#11 token stays usable with its PIN while the HSMs are locked, and after they are deleted.
  if (cluster.device !== undefined) return undefined;
  if (members.length === 0)
    return cluster.deleted ?? backups.map(({ created }) => created).sort((a, b) => b - a)[0];
  if (cluster.start === 'automatic' || members.some(({ isUnlocked }) => isUnlocked)) return undefined;
  return Math.max(...cluster.hsms.map(({ lockedSince }) => lockedSince ?? parts.now()));
}

/**
 * Returns the machines on which the cluster's secrets (its unlock code and password) were saved, as its tag
 * records. A restored cluster has the secrets of its source, so the tags of the whole family count.
 */
function savedSecretsOf(
  { clusters: family, hostOf }: Family,
  cluster: ClusterRecord,
): readonly SavedSecrets[] {
  const lastTaggedAt = (on: SecretsLocation) =>
    Math.max(...family.flatMap(({ secretsOn }) => secretsOn?.[on] ?? []));
  const live = family.find(({ state }) => !state.startsWith('DELETE'));
  // The tag does not record which machine of the HSMs has the secrets, so all of them count.
  const ofHsms = family
    .filter((each) => each.id === cluster.id || hasHadHsms(each))
    .flatMap((each) => (each.elsewhere === undefined ? [undefined] : machinesOf(each).map(({ id }) => id)));
  const hosts = { server: [hostOf(undefined)], hsms: [...new Set(ofHsms.map(hostOf))] };
  return (['server', 'hsms'] as const)
    .filter((on) => Number.isFinite(lastTaggedAt(on)))
    .flatMap((on) => hosts[on].map((host) => ({ on, host })))
    .map(({ on, host }) => ({
      host,
      from: Math.min(...family.map(({ created }) => created)),
      to: lastTaggedAt('elsewhere') > lastTaggedAt(on) ? lastTaggedAt('elsewhere') : undefined,
      removal: live && secretsTagCommand(live.id, 'elsewhere', live.region),
    }));
}

/** Whether every HSM has discarded the key store's password. An HSM that was not reached still accepts it. */
const isDiscarded = ({ credential }: KeyStoreRecord): boolean =>
  credential.state === 'discarded' && credential.notReached.length === 0;

const storeFacts = (store: KeyStoreRecord, { hsms, lost = [] }: ClusterRecord): HsmCluster['store'] => ({
  id: store.id,
  isConnected: isConnected(store),
  canConnect: holdsCredential(store),
  // An HSM that was deleted but not erased is no longer a member, and still accepts the password.
  passwordDiscarded:
    isDiscarded(store) && lost.length === 0 && hsms.every(({ deleted }) => deleted === undefined),
  passwordSince: store.credential.since,
});
