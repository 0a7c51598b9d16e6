/**
 * Finds which HSMs and backups hold a key material, for the custody report. It implements `HsmFacts` for the
 * HSM clusters of this server, and the collector turns its results into facts for the custody rules.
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

import type { AccountRegion } from '@lockholm/base/ids';
import {
  ageInHours,
  type ClusterRecord,
  clusterTable,
  hsmBackupTable,
  machinesOfClusters,
  remoteCopiesOf,
} from '@lockholm/cloudhsm';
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
} from '@lockholm/custody-rules/names';
import { keyStoreTable } from '@lockholm/kms';
import { namesOfMachines } from '../machines/kinds.ts';
import type { ClusterParts } from './cluster-parts.ts';
import { valuesOf } from './cluster-parts.ts';
import { describeCluster } from './describe-cluster.ts';
import type { Family } from './family.ts';
import { readFamily } from './family.ts';
import { fileName, lastToClose } from './hsm-copies.ts';
import type { HsmCluster, HsmFacts, HsmMaterialName, UnreachableClusters } from './hsm-facts.ts';

/** Implements HsmFacts from the database, and from HSM requests that need no login. */
export class Clusters implements HsmFacts {
  readonly #parts: ClusterParts;
  #unreachable: Promise<UnreachableClusters> | undefined;

  constructor(parts: ClusterParts) {
    this.#parts = parts;
  }

  async clustersWithMaterial(material: HsmMaterialName): Promise<readonly HsmCluster[] | undefined> {
    const family = await readFamily(this.#parts, material, (clusters) =>
      this.#mayHaveUnknownExports(clusters),
    );
    if (family === undefined) return undefined;
    const described = family.candidates.map((row) => describeCluster(this.#parts, family, row));
    const present = described.filter((cluster) => hasCopy(family, cluster));
    const former = described.filter(
      (cluster) => !hasCopy(family, cluster) && family.exposed.some(({ id }) => id === cluster.id),
    );
    return [...present, ...lastToClose(former)];
  }

  /**
   * Whether a key export from one of the clusters may be unrecorded. That is so if receipts of exports may be
   * lost, or if a limit once interrupted their reading and they cannot be read in full now.
   */
  async #mayHaveUnknownExports(family: readonly ClusterRecord[]): Promise<boolean> {
    for (const { id, unheard: mayHaveLostReceipts, wasCutShort: hasHitReadLimit } of family) {
      if (mayHaveLostReceipts) return true;
      if (hasHitReadLimit && (await this.askExports(true)).get(id)?.includes(id)) return true;
    }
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

  hostsForNewHsms(account: string): readonly string[] {
    const reservedFor = (owner: string | undefined) =>
      (this.#parts.hsmHosts ?? []).flatMap((each) => (each.account === owner ? each.host : []));
    return reservedFor(account).length > 0 ? reservedFor(account) : reservedFor(undefined);
  }

  async hours({ account, region }: AccountRegion, clusterId?: string) {
    const all = await valuesOf(this.#parts.rows, clusterTable, `${account}/${region}/`);
    const own = all.filter(({ id }) => clusterId === undefined || id === clusterId);
    const hsms = own.flatMap((cluster) => cluster.hsms);
    const now = this.#parts.now();
    const removed = own.reduce((sum, { meteredHours = 0 }) => sum + meteredHours, 0);
    return { total: hsms.reduce((sum, hsm) => sum + ageInHours(hsm, now), removed), present: hsms.length };
  }

  async names(): Promise<Names> {
    const { rows, otherMachine, hsmHosts = [] } = this.#parts;
    const clusters = await valuesOf(rows, clusterTable);
    const backups = await valuesOf(rows, hsmBackupTable);
    const stores = await valuesOf(rows, keyStoreTable);
    const inSettings = [
      ...(otherMachine === undefined ? [] : [otherMachine]),
      ...hsmHosts.map(({ host }) => host),
    ];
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
}

const clusterSecrets = [storageKeyName, unlockName, administratorName, cryptoUserName];

/** Whether the material may still be obtained from a cluster: from its HSMs, backups, token or exports. */
function hasCopy({ source, material, traits }: Family, cluster: HsmCluster): boolean {
  const { id, device, members, backups, sharing = [] } = cluster;
  if (device !== undefined || members.length > 0 || backups.length > 0 || sharing.length > 0) return true;
  // If an export may be unrecorded, keep the cluster in the result even without HSMs or backups, because an
  // exported key outlasts them.
  return (
    id === source.id &&
    traits.mayHaveUnknownExports === true &&
    traits.extractable &&
    material.erased === undefined
  );
}
