/**
 * Reads the records that decide where a key material is. They cover a "family": an HSM cluster, with all
 * clusters that descend from it through backups.
 */

import {
  type BackupRecord,
  type ClusterRecord,
  clusterTable,
  hasHadHsms,
  hsmBackupTable,
  machinesOf,
} from '@lockholm/cloudhsm';
import { type KeyStoreRecord, keyStoreRowId, keyStoreTable } from '@lockholm/kms';
import type { KnownBackup, Machine } from '../sources.ts';
import { backupExists } from '../sources.ts';
import { claimedMachines } from './claimed-machines.ts';
import type { ClusterParts } from './cluster-parts.ts';
import { asReported, valuesOf } from './cluster-parts.ts';
import type { HostOf } from './hsm-copies.ts';
import type { HsmCluster, HsmMaterialName, HsmSharing } from './hsm-facts.ts';
import { sharingOf } from './hsm-sharing.ts';
import { quorumOfFamily } from './quorum-gaps.ts';

/** What is known about one material in a family of clusters. */
export interface Family {
  readonly material: HsmMaterialName;
  /** The cluster that generated or exported the material. */
  readonly source: ClusterRecord;
  /** All clusters of the family, including deleted ones. */
  readonly clusters: readonly ClusterRecord[];
  /** The source, and the clusters that may have received the material through a backup. */
  readonly candidates: readonly ClusterRecord[];
  /**
   * The source, and the candidates that have had HSMs. Their past exposure still counts, even if they no
   * longer have HSMs or backups.
   */
  readonly exposed: readonly ClusterRecord[];
  /**
   * Whether the material was erased in a PKCS#11 token. A token has the family's only copy, and backups have
   * none. So that erasure removes the material from all clusters.
   */
  readonly isErasedInDevice: boolean;
  /** The HSM backups of all visible clusters. */
  readonly backups: readonly BackupRecord[];
  /** The IDs of the HSM backups that a server backup contains. */
  readonly copiedBackups: ReadonlySet<string>;
  /** The server's backups that exist. */
  readonly serverBackups: readonly KnownBackup[];
  readonly sharing: readonly HsmSharing[];
  /** The custom key store that uses the material. */
  readonly store: KeyStoreRecord | undefined;
  /** The server's machine. */
  readonly machine: Machine;
  /** Maps a machine ID to its name. In a cluster's row, `elsewhere` is the ID of its remote machine. */
  readonly hostOf: HostOf;
  /** The part of a cluster's description that is the same for the whole family. */
  readonly traits: Pick<HsmCluster, 'claimed' | 'extractable' | 'quorum' | 'mayHaveUnknownExports'>;
}

/**
 * Reads the family of the material's cluster. Returns undefined if this server has no such cluster.
 *
 * @param checkExports Resolves with true if exports of these clusters may be missing from the record.
 */
export async function readFamily(
  parts: ClusterParts,
  material: HsmMaterialName,
  checkExports: (clusters: readonly ClusterRecord[]) => Promise<boolean>,
): Promise<Family | undefined> {
  const { rows } = parts;
  const all = await valuesOf(rows, clusterTable);
  const source = all.find(({ id }) => id === material.clusterId);
  if (source === undefined) return undefined;
  const clusters = all.filter(({ family }) => family === source.family);
  const candidates = clusters.filter(
    ({ id, created }) => id === source.id || created >= (material.made ?? 0),
  );

  const backups = await valuesOf(rows, hsmBackupTable);
  const store = await storeOf(parts, material);
  const machine = await parts.machine();
  const copiedBackups = await parts.copied();
  const serverBackups = (await parts.serverBackups()).filter(backupExists);
  const claimed = await claimedMachines(rows, clusters);
  const mayHaveUnknownExports = await checkExports(clusters);

  // A material has a lineage ID (an identifier that all its copies share) if it is in a key store, has left
  // the HSMs, or came from outside. A quorum does not protect such keys.
  const quorum =
    material.lineage === undefined &&
    quorumOfFamily({
      mayHaveUnknownExports,
      clusters: clusters.map((row) => asReported(parts, row)),
      backups: backups.filter(({ family }) => family === source.family),
      serverBackups,
      now: parts.now(),
    });
  return {
    material,
    source,
    clusters,
    candidates,
    exposed: candidates.filter((cluster) => cluster.id === source.id || hasHadHsms(cluster)),
    isErasedInDevice: source.device !== undefined && material.erased !== undefined,
    backups,
    copiedBackups,
    serverBackups,
    sharing: sharingOf(source, all, candidates, backups, material),
    store,
    machine,
    hostOf: hostNames(parts, all, machine),
    traits: {
      claimed,
      extractable: material.storeId === undefined,
      mayHaveUnknownExports,
      ...(quorum && { quorum }),
    },
  };
}

function hostNames(parts: ClusterParts, all: readonly ClusterRecord[], { host }: Machine): HostOf {
  const named = all.flatMap(machinesOf).filter(({ names }) => names.length > 0);
  const latest = new Map(named.map(({ id, names }) => [id, names.at(-1)]));
  return (id) => (id === undefined ? host : (latest.get(id) ?? parts.otherMachine));
}

async function storeOf(parts: ClusterParts, material: HsmMaterialName): Promise<KeyStoreRecord | undefined> {
  if (material.storeId === undefined) return undefined;
  return (await parts.rows.get(keyStoreTable, keyStoreRowId(material, material.storeId)))?.value;
}
