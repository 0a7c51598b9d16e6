/**
 * Decides whether a KMS key can be used now. Every view of a key gets its answer from here. The answer
 * ignores policies, which differ by caller.
 */

import type { Cluster } from '@lockholm/base/aws/shapes/cloudhsmv2';
import type { KeyUsability } from '@lockholm/base/aws/shapes/lockholm';
import {
  commandIn,
  type Fault,
  missingKeyFault,
  noClusterFault,
  storeFault,
  unusable,
} from '@lockholm/base/aws/usability';
import { describeCluster } from '@lockholm/cloudhsm';
import {
  arnOf,
  describeStore,
  type KeyRecord,
  type KeyState,
  readKey,
  type StoredKey,
  stateOf,
} from '@lockholm/kms';
import { ignoreDamage } from '@lockholm/platform/database/damage';
import type { Parts } from '../operation.ts';

type UsabilityParts = Pick<Parts, 'kms' | 'cloudHsm' | 'clock'>;

const enableCommand = ({ region, id }: KeyRecord): string => commandIn(region, 'key enable', id);

const pendingDeletion = (key: KeyRecord): Fault =>
  unusable(
    'pending deletion',
    'The key is scheduled for deletion. To keep the key and its data, cancel the deletion and enable the key.',
    enableCommand(key),
  );

const faultsByState: Readonly<Record<KeyState, (key: KeyRecord) => Fault | undefined>> = {
  Enabled: () => undefined,
  Disabled: (key) =>
    unusable('disabled', 'KMS refuses to use the key until you enable it.', enableCommand(key)),
  PendingDeletion: pendingDeletion,
  PendingReplicaDeletion: pendingDeletion,
  PendingImport: () =>
    unusable(
      'pending import',
      'The key’s material was never imported, has expired or was deleted. Import it.',
    ),
  Unavailable: () =>
    unusable(
      'key store not connected',
      'KMS cannot use the key until an administrator connects its key store.',
    ),
};

/** Returns the fault of a key whose external key was disabled or missing when this node last used it. */
function refusalFault(key: KeyRecord, { kms }: UsabilityParts): Fault | undefined {
  const refusal = kms.proxies.outcomes.latestRefusal(arnOf(key));
  if (refusal === undefined) return undefined;
  return unusable(
    'refused by the proxy',
    `The latest use of this key failed. ${refusal} The next successful use clears this state.`,
  );
}

const STORE_ADVICE = 'Ask an administrator of the key’s custom key store.';

/**
 * Returns a function that gives the usability of keys, and checks each key store only once. The advice about
 * a store names its HSMs and addresses, so it is withheld unless `mayInspectStores` resolves with true.
 */
export function usabilityCheck(parts: UsabilityParts, mayInspectStores: () => Promise<boolean>) {
  const stores = new Map<string, ReturnType<typeof checkStore>>();

  async function checkStore(store: NonNullable<StoredKey['store']>): Promise<StoreState> {
    const found = await findStoreFault(store, parts).catch(ignoreDamage);
    const { fault, ...ofCluster } = found ?? {
      fault: unusable('damaged records', 'Tell the server’s operator.'),
    };
    if (fault?.kind !== 'unusable') return { ...ofCluster, fault: undefined };
    return { fault: (await mayInspectStores()) ? fault : unusable(fault.reason, STORE_ADVICE) };
  }

  async function faultOf(key: StoredKey): Promise<Fault | undefined> {
    const { value, store } = key;
    const state = stateOf(key, parts.clock.now());
    const own = faultsByState[state](value);
    if (store === undefined || (own && state !== 'Unavailable')) return own;
    const { fault, missing, cluster } = await stores.getOrInsertComputed(store.id, () => checkStore(store));
    if (cluster === undefined || !missing?.has(value.id)) return fault ?? own ?? refusalFault(value, parts);
    const lacked = missingKeyFault(cluster, store.region);
    return (await mayInspectStores()) ? lacked : unusable(lacked.reason, STORE_ADVICE);
  }

  return async (key: StoredKey): Promise<KeyUsability> => {
    const fault = await faultOf(key);
    if (fault === undefined) return { IsUsable: true };
    return { IsUsable: false, Reason: fault.reason, Advice: fault.advice, Command: fault.command };
  };
}

/** The fault of a key store, its cluster, and the ids of the keys that the HSMs lack. */
interface StoreState {
  readonly fault: Fault | undefined;
  readonly cluster?: Cluster;
  readonly missing?: ReadonlySet<string | undefined>;
}

async function findStoreFault(
  store: NonNullable<StoredKey['store']>,
  { kms, cloudHsm }: UsabilityParts,
): Promise<StoreState> {
  const entry = await describeStore(store, kms);
  if (store.type !== 'AWS_CLOUDHSM') return { fault: storeFault(entry, undefined, store.region) };
  // KMS finds no cluster during a restore drill, or if the cluster was deleted.
  const cluster =
    (await kms.clusters.find(store, store.clusterId)) &&
    (await cloudHsm.clusters.get(store, store.clusterId));
  if (cluster === undefined) return { fault: noClusterFault };
  const described = describeCluster(cluster.value, cloudHsm.host);
  return {
    fault: storeFault(entry, described, store.region),
    cluster: described,
    missing: new Set(entry.MissingKeys?.map(({ KeyId }) => KeyId)),
  };
}

/** Returns why a key cannot be used, for the custody report. Undefined if it can, or does not exist. */
export async function findUnusableReason(parts: UsabilityParts, arn: string): Promise<string | undefined> {
  const key = await readKey(parts.kms.rows, arn);
  return key && (await usabilityCheck(parts, async () => false)(await parts.kms.keys.withStore(key))).Reason;
}
