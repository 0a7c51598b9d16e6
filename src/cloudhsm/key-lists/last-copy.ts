/**
 * Decides whether a backup may be the last copy of a KMS key, and so must be neither replaced nor expired.
 */
import type { KeyList } from '@lockholm/keys/hsm/protocol/key-list';
import type { KeyStores, NeededKeys, StoreKey } from '@lockholm/kms';
import { ignoreDamage } from '@lockholm/platform/database/damage';
import type { ClusterRecord } from '../model/cluster.ts';
import type { Clusters } from '../model/cluster-lookup.ts';
import { findMissing, mayHaveAny, readNeededKeys } from './compare.ts';

export interface ProtectedKeys {
  /** `isPartial` is also set if a damaged row may belong to a further key of `related`. */
  readonly needed: NeededKeys;
  /** The keys of stores that point to a related cluster. Such a store may have used this cluster before. */
  readonly related: readonly StoreKey[];
}

export async function readProtectedKeys(
  cluster: ClusterRecord,
  { clusters, keyStores }: { readonly clusters: Clusters; readonly keyStores: KeyStores },
): Promise<ProtectedKeys> {
  const related: NeededKeys[] = [];
  for (const { value: store } of (await keyStores.all(cluster).catch(ignoreDamage)) ?? []) {
    if (store.clusterId === cluster.id) continue;
    const other = await clusters.get(cluster, store.clusterId).catch(ignoreDamage);
    if (other?.value.family === cluster.family) related.push(await keyStores.keys.neededBy(store));
  }
  const needed = await readNeededKeys(cluster, keyStores);
  return {
    needed: { ...needed, isPartial: [needed, ...related].some(({ isPartial }) => isPartial) },
    related: related.flatMap(({ keys }) => keys),
  };
}

/** Whether `current` is known to have every key of `saved`. */
export const includesAll = (current: KeyList | undefined, saved: KeyList | undefined): boolean =>
  current !== undefined && saved?.handles.isSubsetOf(current.handles) === true;

/**
 * Whether the backup with the list `saved` has or may have a KMS key that `current` lacks. If a row is
 * damaged, any key may be a KMS key.
 */
export function isLastCopy(
  { needed, related }: ProtectedKeys,
  current: KeyList,
  saved: KeyList | undefined,
): boolean {
  if (needed.isPartial) return !includesAll(current, saved);
  if (mayHaveAny(findMissing(needed, current) ?? [], saved)) return true;
  // A copy of a cluster always lacks the keys that were created later, so a backup without a list does not
  // count.
  return (
    saved !== undefined && mayHaveAny(findMissing({ keys: related, isPartial: false }, current) ?? [], saved)
  );
}
