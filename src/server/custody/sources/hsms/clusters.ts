/**
 * Finds which HSMs and backups hold a key material, for the custody report. It implements `HsmFacts` for the
 * HSM clusters of this server, and hsm.ts turns its results into facts for the custody rules.
 *
 * The cluster that generated a key is not the only place that has it. The key is also in the cluster's
 * backups, in clusters that were restored from those, in backups of the server, and in HSMs that were lost
 * before they could erase it. If one of these were missed, the report could call a key destroyed while it can
 * still be recovered.
 *
 * So `clustersWithMaterial` examines the whole family: the first cluster, and all that descend from it
 * through backups. It compares the times at which the material was generated and erased with those of each
 * cluster and backup. If a time or the state of an HSM is unknown, the copy counts.
 */

import { type SecretsLocation, secretsTagCommand } from '../../../../base/aws/secrets-tag.ts';
import type { AccountRegion } from '../../../../base/ids.ts';
import {
  administratorName,
  cryptoUserName,
  deviceName,
  devicePinName,
  hsmBackupName,
  hsmName,
  hsmStoreName,
  kmsUserName,
  type Names,
  storageKeyName,
  unlockName,
} from '../../../../custody/names.ts';
import type { HsmState } from '../../../../keys/hsm/protocol/values.ts';
import type { Rows } from '../../../platform/database/rows-contract.ts';
import { scanAll } from '../../../platform/database/scan-all.ts';
import type { Table } from '../../../platform/database/table.ts';
import {
  ageInHours,
  type BackupRecord,
  type ClusterRecord,
  clusterTable,
  type HsmRecord,
  hasHadHsms,
  hsmBackupTable,
  locationOf,
  machinesOf,
  machinesOfClusters,
  remoteCopiesOf,
} from '../../../services/cloudhsm/index.ts';
import {
  holdsCredential,
  isConnected,
  type KeyStoreRecord,
  keyStoreRowId,
  keyStoreTable,
} from '../../../services/kms/index.ts';
import { hsmHostUser, namesOfMachines } from '../machines/kinds.ts';
import type { KnownBackup, Machine } from '../sources.ts';
import { backupExists } from '../sources.ts';
import { claimedMachines } from './claimed-machines.ts';
import {
  fileName,
  filesHistory,
  filesOf,
  type HostOf,
  imagesIn,
  lastToClose,
  missedErasure,
  remoteImagesIn,
  untilAutoUnlockBackupsExpire,
} from './hsm-copies.ts';
import type {
  HsmCluster,
  HsmFacts,
  HsmMaterialName,
  HsmMember,
  SavedSecrets,
  UnreachableClusters,
} from './hsm-facts.ts';
import { mayHold, sharingOf } from './hsm-sharing.ts';
import { quorumOfFamily } from './quorum-gaps.ts';

export interface ClusterParts {
  readonly rows: Rows;
  readonly now: () => number;
  /** Returns the state that an HSM last reported, or undefined if it is unknown. */
  readonly stateOf: (hsmId: string) => HsmState | undefined;
  readonly isAutoUnlock: (hsmId: string) => boolean;
  /**
   * Returns the pending change to the cluster's database row if an HSM reports a weaker quorum of
   * administrators than the row has.
   */
  readonly weakenQuorum?: (cluster: ClusterRecord) => Pick<ClusterRecord, 'quorum'> | undefined;
  readonly machine: () => Promise<Machine>;
  /** Returns the ids of the HSM backups that a server backup contains, even if the originals were deleted. */
  readonly copied: () => Promise<ReadonlySet<string>>;
  readonly serverBackups: () => Promise<readonly KnownBackup[]>;
  /**
   * The name in the setting `hsm-host`, if it is set. It is used for a machine whose name is not recorded.
   */
  readonly otherMachine: string | undefined;
  /** The names in the setting `hsm-hosts`. */
  readonly moreMachines?: readonly string[];
  /** Whether the HSM host with this machine id was reached at a local address. */
  readonly isOtherHere: (machine: string) => boolean;
  /**
   * Polls the HSMs for their state, and records their key exports. Resolves with false if the exports could
   * not be read.
   */
  readonly recordExports: (cluster: ClusterRecord) => Promise<boolean>;
}

/** States in which an HSM's process has no key of the cluster in its memory. */
const CLOSED: readonly (HsmState | undefined)[] = [
  'uninitialized',
  'initialized',
  'locked',
  'halted',
  'zeroized',
];

/** Implements HsmFacts from the database, and from HSM requests that need no login. */
export class Clusters implements HsmFacts {
  readonly #parts: ClusterParts;
  #unreachable: Promise<UnreachableClusters> | undefined;

  constructor(parts: ClusterParts) {
    this.#parts = parts;
  }

  async clustersWithMaterial(material: HsmMaterialName): Promise<readonly HsmCluster[] | undefined> {
    const { rows } = this.#parts;
    const all = await valuesOf(rows, clusterTable);
    const own = all.find(({ id }) => id === material.clusterId);
    if (own === undefined) return undefined;
    // A PKCS#11 token has the family's only copy, and backups have none. So an erasure in the token removes
    // the material from all clusters.
    const isErasedInDevice = own.device !== undefined && material.erased !== undefined;
    const backups = await valuesOf(rows, hsmBackupTable);
    // A cluster of the same family may have received the material through a backup.
    const family = all.filter(
      ({ id, family: name, created }) =>
        id === own.id || (name === own.family && created >= (material.made ?? 0)),
    );
    const store = await this.#storeOf(material);
    const machine = await this.#parts.machine();
    const copied = await this.#parts.copied();
    const serverBackups = (await this.#parts.serverBackups()).filter(backupExists);
    // Maps a machine ID to its name. In a cluster's row, `elsewhere` is the ID of its remote machine, if any.
    const hostOf = this.#hostNames(all, machine);
    // Past exposure still counts, even if the cluster no longer has HSMs or backups.
    const clustersWithHsms = family.filter((each) => each.id === own.id || hasHadHsms(each));
    const pastMachines = clustersWithHsms.flatMap((each) =>
      each.elsewhere === undefined ? [[machine.host]] : machinesOf(each).map(({ names }) => names),
    );
    const sharing = sharingOf(own, all, family, backups, material);
    const related = all.filter((each) => each.family === own.family);
    const claimed = await claimedMachines(rows, related);
    const mayHaveUnknownExports = await this.#mayHaveUnknownExports(related);
    // A material has a lineage ID (an identifier that all its copies share) if it is in a key store, has left
    // the HSMs, or came from outside. A quorum does not protect such keys.
    const quorum =
      material.lineage === undefined &&
      quorumOfFamily({
        mayHaveUnknownExports,
        clusters: related.map((row) => this.#asReported(row)),
        backups: backups.filter((backup) => backup.family === own.family),
        serverBackups,
        now: this.#parts.now(),
      });
    // If an export may be unrecorded, keep the cluster in the result even without HSMs or backups, because an
    // exported key outlasts them.
    const mayBeOutside =
      mayHaveUnknownExports && material.storeId === undefined && material.erased === undefined;
    const found = family.map((row): HsmCluster => {
      const cluster = this.#asReported(row);
      const isErased = isErasedInDevice || (cluster.id === own.id && material.erased !== undefined);
      const holders = [...cluster.hsms, ...(cluster.lost ?? [])].filter(
        (hsm) => !isErased || (!isErasedInDevice && missedErasure(hsm, material)),
      );
      const members = this.#members(cluster, holders, machine, hostOf);
      const ownBackups = backups.filter((backup) => backup.clusterId === cluster.id);
      const withMaterial = isErasedInDevice ? [] : ownBackups.filter((backup) => mayHold(backup, material));
      const erased = members.length > 0 ? undefined : isErased ? material.erased : cluster.deleted;
      return {
        id: cluster.id,
        mode: cluster.start,
        ...(cluster.device !== undefined && {
          device: { name: cluster.device, host: hostOf(cluster.elsewhere), isErased },
        }),
        members,
        ...(claimed.length > 0 && { claimed }),
        hasFirstKey: members.length > 0 && (cluster.clusterKeys?.length ?? 1) === 1,
        sharing: cluster.id === own.id ? sharing : [],
        savedSecrets: this.#savedSecrets(cluster, all, hostOf),
        backups: withMaterial
          .flatMap((backup) => filesOf(backup, cluster, copied.has(backup.id), hostOf))
          .concat(serverBackups.flatMap((backup) => imagesIn(backup, cluster, material, machine)))
          .concat(serverBackups.flatMap((backup) => remoteImagesIn(backup, cluster, material, hostOf)))
          .filter(() => !isErasedInDevice),
        isRemoteAtLocalAddress: machinesOf(cluster).some(({ id }) => this.#parts.isOtherHere(id)),
        open: {
          machines: pastMachines,
          from: Math.max(Math.min(...clustersWithHsms.map(({ created }) => created)), material.made ?? 0),
          to: untilAutoUnlockBackupsExpire(
            isErased && members.length === 0 ? erased : this.#closedSince(cluster, members, ownBackups),
            withMaterial,
          ),
        },
        files: filesHistory(cluster, erased, withMaterial),
        extractable: material.storeId === undefined,
        ...(quorum && { quorum }),
        mayHaveUnknownExports,
        store: store?.clusterId === cluster.id ? storeFacts(store, cluster) : undefined,
      };
    });
    const hasCopy = ({ id, members, backups: files, device, sharing: shares = [] }: HsmCluster) =>
      device !== undefined ||
      members.length + files.length + shares.length > 0 ||
      (mayBeOutside && id === own.id);
    const former = found.filter(
      (each) => !hasCopy(each) && clustersWithHsms.some(({ id }) => id === each.id),
    );
    return [...found.filter(hasCopy), ...lastToClose(former)];
  }

  async #mayHaveUnknownExports(family: readonly ClusterRecord[]): Promise<boolean> {
    for (const { id, unheard, wasCutShort } of family)
      if (unheard || (wasCutShort && (await this.askExports(true)).get(id)?.includes(id))) return true;
    return false;
  }

  askExports(again: boolean): Promise<UnreachableClusters> {
    if (!again || this.#unreachable === undefined) this.#unreachable = this.#askExports();
    return this.#unreachable;
  }

  async #askExports(): Promise<UnreachableClusters> {
    const all = await valuesOf(this.#parts.rows, clusterTable);
    // Exports from an HSM are recorded before the HSM is removed.
    const running = all.filter(({ state, hsms }) => state === 'ACTIVE' && hsms.length > 0);
    const exportsRecorded = await Promise.all(running.map((cluster) => this.#parts.recordExports(cluster)));
    const unreachable = running.filter((_, index) => !exportsRecorded[index]);
    return new Map(
      all.map(({ id, family }) => [
        id,
        unreachable.filter((each) => each.family === family).map((each) => each.id),
      ]),
    );
  }

  async ownerOf(clusterId: string) {
    const all = await valuesOf(this.#parts.rows, clusterTable);
    return all.find(({ id }) => id === clusterId)?.account;
  }

  async localDevices(account: string) {
    const own = await valuesOf(this.#parts.rows, clusterTable, `${account}/`);
    return own.flatMap(({ device, elsewhere }) => (elsewhere === undefined ? (device ?? []) : []));
  }

  async hours({ account, region }: AccountRegion) {
    const own = await valuesOf(this.#parts.rows, clusterTable, `${account}/${region}/`);
    const hsms = own.flatMap((cluster) => cluster.hsms);
    const now = this.#parts.now();
    const removed = own.reduce((sum, { meteredHours = 0 }) => sum + meteredHours, 0);
    return { total: hsms.reduce((sum, hsm) => sum + ageInHours(hsm, now), removed), present: hsms.length };
  }

  async names(): Promise<Names> {
    const { rows, otherMachine, moreMachines = [] } = this.#parts;
    const clusters = await valuesOf(rows, clusterTable);
    const backups = await valuesOf(rows, hsmBackupTable);
    const stores = await valuesOf(rows, keyStoreTable);
    const inSettings = [...(otherMachine === undefined ? [] : [otherMachine]), ...moreMachines];
    const machines = namesOfMachines([
      { kind: 'hsm-host', names: inSettings },
      ...machinesOfClusters(clusters),
    ]);
    const hsms = clusters.flatMap((cluster) =>
      [...cluster.hsms, ...(cluster.lost ?? [])].map(({ id }) => hsmName(id)),
    );
    const devices = [...new Set(clusters.flatMap(({ device }) => device ?? []))];
    return {
      ...machines,
      processes: [...hsms, ...machines.processes],
      places: [
        ...hsms.map(hsmStoreName),
        ...backups
          .flatMap((backup) => [backup.id, ...remoteCopiesOf(backup).map((id) => fileName(backup, id))])
          .filter((name, index, all) => all.indexOf(name) === index)
          .map(hsmBackupName),
        ...machines.places,
        ...devices.map(deviceName),
      ],
      secrets: [
        ...clusters.flatMap(({ id }) => clusterSecrets.map((name) => name(id))),
        ...stores.map(({ id }) => kmsUserName(id)),
        ...machines.secrets,
        ...devices.map(devicePinName),
      ],
    };
  }

  /**
   * Returns the cluster's database row, updated with what the HSMs report now: automatic unlock, or a weaker
   * quorum. The row itself is updated slightly later.
   */
  #asReported(row: ClusterRecord): ClusterRecord {
    const cluster = { ...row, ...this.#parts.weakenQuorum?.(row) };
    const isAutoUnlock = cluster.hsms.some(({ id }) => this.#parts.isAutoUnlock(id));
    return isAutoUnlock ? { ...cluster, start: 'automatic' } : cluster;
  }

  #hostNames(all: readonly ClusterRecord[], { host }: Machine): HostOf {
    const named = all.flatMap(machinesOf).filter(({ names }) => names.length > 0);
    const latest = new Map(named.map(({ id, names }) => [id, names.at(-1)]));
    return (id) => (id === undefined ? host : (latest.get(id) ?? this.#parts.otherMachine));
  }

  /**
   * Returns the machines on which the cluster's secrets (its unlock code and password) were saved, as its tag
   * records. A restored cluster has the secrets of its source, so the tags of the whole family count.
   */
  #savedSecrets(
    cluster: ClusterRecord,
    all: readonly ClusterRecord[],
    hostOf: HostOf,
  ): readonly SavedSecrets[] {
    const family = all.filter((each) => each.family === cluster.family);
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

  /**
   * Returns the HSMs that are not zeroized. Local HSMs run as the server's user and keep files in its data
   * folder.
   */
  #members(
    cluster: ClusterRecord,
    hsms: readonly HsmRecord[],
    machine: Machine,
    hostOf: HostOf,
  ): readonly HsmMember[] {
    return hsms.flatMap((hsm) => {
      const state = this.#parts.stateOf(hsm.id);
      if (state === 'zeroized') return [];
      const host = hostOf(locationOf(cluster, hsm).machine);
      const user = cluster.elsewhere ? hsmHostUser(host ?? '') : machine.user;
      return [
        {
          id: hsm.id,
          host,
          user,
          isUnlocked: !CLOSED.includes(state),
          ...(hsm.deletedIn === 'automatic' && { sealOpens: true }),
          ...(hsm.markedLost !== undefined && { wasMarkedLost: true }),
        },
      ];
    });
  }

  /**
   * Returns the time since which all HSMs have been locked, or undefined if an HSM is unlocked or the seal
   * can unlock it. For a cluster without HSMs, it returns the time of its deletion or last backup.
   */
  #closedSince(cluster: ClusterRecord, members: readonly HsmMember[], backups: readonly BackupRecord[]) {
    // A PKCS#11 token stays usable with its PIN while the HSMs are locked, and after they are deleted.
    if (cluster.device !== undefined) return undefined;
    if (members.length === 0)
      return cluster.deleted ?? backups.map(({ created }) => created).sort((a, b) => b - a)[0];
    if (cluster.start === 'automatic' || members.some(({ isUnlocked }) => isUnlocked)) return undefined;
    return Math.max(...cluster.hsms.map(({ lockedSince }) => lockedSince ?? this.#parts.now()));
  }

  async #storeOf(material: HsmMaterialName): Promise<KeyStoreRecord | undefined> {
    if (material.storeId === undefined) return undefined;
    return (await this.#parts.rows.get(keyStoreTable, keyStoreRowId(material, material.storeId)))?.value;
  }
}

const clusterSecrets = [storageKeyName, unlockName, administratorName, cryptoUserName];

const valuesOf = <T>(rows: Rows, table: Table<T>, prefix = ''): Promise<readonly T[]> =>
  Array.fromAsync(scanAll(rows, table, prefix), ({ value }) => value);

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
