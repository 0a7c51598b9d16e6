/** Lists the HSMs of all accounts for monitoring. */

import { setTimeout as delay } from 'node:timers/promises';
import { ignoreDamage } from '@lockholm/platform/database/damage';
import { type FindingOwner, findingAbout, type OwnerFinding } from '@lockholm/platform/service/problems';
import type { CloudHsm } from '../dependencies.ts';
import { expiryOfCluster } from '../lifecycle/certificates.ts';
import { awaitsUnlockCode, isUsable } from '../lifecycle/describe.ts';
import { hsmProblem } from '../lifecycle/hsm-problem.ts';
import { compareHsms, findKeySource } from '../lifecycle/missing-keys.ts';
import { isZeroizedByOwner } from '../lifecycle/tampering.ts';
import { describeUncopiedSecrets } from '../lifecycle/uncopied-secrets.ts';
import { type ClusterRecord, isReverted, membersOf } from '../model/cluster.ts';

export const deviceStates = ['usable', 'unusable', 'unknown'] as const;

type Cluster = Required<FindingOwner>;

export interface HsmInventory {
  /** `state` is `unknown` while the HSM does not run. */
  readonly hsms: readonly {
    readonly id: string;
    readonly state: string;
    readonly isFaulty: boolean;
    readonly cluster: Cluster;
  }[];
  /**
   * One entry for each cluster that keeps its keys in a hardware HSM (a device). `state` is `unknown` while
   * none of the cluster's HSMs is active.
   */
  readonly devices: readonly {
    readonly id: string;
    readonly state: (typeof deviceStates)[number];
    readonly cluster: Cluster;
  }[];
  /**
   * The active clusters on other machines whose new keys reach no backup, although the server has a backup
   * repository.
   */
  readonly notBackedUp: readonly Cluster[];
  /** The clusters whose secrets a restore from the server's backup would lack. */
  readonly uncopiedSecrets: readonly OwnerFinding[];
  /** The clusters whose HSMs lack a KMS key that can be recovered. */
  readonly lackingKeys: readonly Cluster[];
  /** The clusters whose HSMs lack KMS keys that no backup and no related cluster has. */
  readonly lostKeys: readonly Cluster[];
  /** The clusters with an HSM that was reverted to an earlier state. */
  readonly reverted: readonly Cluster[];
  /**
   * The active clusters. `expires` is when the cluster's or its CA's certificate expires, in ms since the
   * epoch.
   */
  readonly clusters: readonly (Cluster & { readonly expires: number })[];
}

/** Whether any of the KMS keys that a cluster's HSMs lack can be recovered. */
export type Lack = 'recoverable' | 'lost';

interface InventoryParts extends CloudHsm {
  /** The clusters that lacked a key when their last comparison ended, by id. */
  readonly lackingKeys: Map<string, Lack>;
}

/** How long the inventory waits for comparisons. A slower one counts in the next inventory. */
const COMPARISON_MS = 1000;

export async function hsmInventory(parts: InventoryParts): Promise<HsmInventory> {
  const { clusters, host, images } = parts;
  const all = await Array.fromAsync(clusters.intact(), ({ value }) => value);
  const compared = all.map(async (cluster) => {
    const lack = await findLack(cluster, parts);
    if (lack === undefined) parts.lackingKeys.delete(cluster.id);
    else parts.lackingKeys.set(cluster.id, lack);
  });
  await Promise.race([Promise.all(compared), delay(COMPARISON_MS, undefined, { ref: false })]);
  const having = (wanted: Lack) => all.filter(({ id }) => parts.lackingKeys.get(id) === wanted);
  const families = Map.groupBy(all, ({ family }) => family);
  return {
    uncopiedSecrets: (images.repository === undefined ? [] : all).flatMap((cluster) => {
      const detail = describeUncopiedSecrets(cluster, families.get(cluster.family) ?? []);
      return detail === undefined ? [] : { ...findingAbout(cluster, detail), needsOwner: true };
    }),
    lackingKeys: having('recoverable'),
    lostKeys: having('lost'),
    reverted: all.filter(isReverted),
    hsms: all.flatMap((cluster) =>
      membersOf(cluster).map((hsm) => ({
        id: hsm.id,
        cluster,
        state: host.state(hsm.id) ?? 'unknown',
        isFaulty:
          hsm.state === 'ACTIVE' &&
          hsmProblem(cluster, hsm, host) !== undefined &&
          !awaitsUnlockCode(cluster, hsm, host) &&
          !isZeroizedByOwner(cluster, host),
      })),
    ),
    devices: all
      .filter(({ device, state }) => device !== undefined && state === 'ACTIVE')
      .map((cluster) => ({
        id: `${cluster.device} of ${cluster.id}`,
        state: deviceState(cluster, host),
        cluster,
      })),
    notBackedUp: all
      .filter(({ state, elsewhere, device }) => state === 'ACTIVE' && elsewhere && !device)
      // Include clusters that have only lost HSMs, because their keys still need to be restored.
      .filter(({ hsms, lost = [] }) => hsms.length + lost.length > 0)
      .filter((cluster) => images.repository !== undefined && images.whyNotBackedUp(cluster) !== undefined),
    clusters: all
      .filter(({ state }) => state === 'ACTIVE')
      .map((cluster) => ({ ...cluster, expires: expiryOfCluster(cluster) })),
  };
}

async function findLack(cluster: ClusterRecord, parts: CloudHsm): Promise<Lack | undefined> {
  if (cluster.state !== 'ACTIVE') return undefined;
  const { missing } = await compareHsms(cluster, parts);
  if (missing.length === 0) return undefined;
  if ((await findKeySource(cluster, missing, parts)) === undefined) return 'lost';
  // As on AWS, an owner may disconnect a store and delete its HSMs until the keys are needed again.
  if (cluster.hsms.length === 0) {
    const stores = await parts.keyStores.all(cluster).catch(ignoreDamage);
    if (stores?.every(({ value }) => value.clusterId !== cluster.id || value.state === 'DISCONNECTED'))
      return undefined;
  }
  return 'recoverable';
}

function deviceState({ hsms }: ClusterRecord, host: CloudHsm['host']): (typeof deviceStates)[number] {
  const active = hsms.filter((hsm) => isUsable(hsm, host));
  if (active.length === 0) return 'unknown';
  return active.some(({ id }) => host.status(id)?.deviceProblem) ? 'unusable' : 'usable';
}
