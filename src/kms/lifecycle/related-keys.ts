/**
 * Keeps the related keys of a multi-Region key, that is, its primary key and replicas, consistent (KMS
 * developer guide, "Multi-Region keys in AWS KMS").
 *
 * The primary key and each replica have their own database row, which repeats the shared properties: Regions,
 * key material and rotation. A change to any of these commits the rows of all related keys together, so that
 * they never differ.
 */

import { keyArn, type Region } from '@lockholm/base/ids';
import type { RowsChange } from '@lockholm/platform/database/rows-contract';
import { joinChanges } from '@lockholm/platform/database/table';
import type { Kms } from '../dependencies.ts';
import type { KeyFacts, KeyRecord, Material, RelatedRegions } from '../model/key.ts';
import type { StoredKey } from '../model/key-lookup.ts';
import { replaceKey } from '../model/key-writes.ts';

type Placed = Pick<KeyFacts, 'region' | 'regions'>;

/** Returns the Regions of related keys. A key without related keys is the primary key. */
export const regionsOf = ({ region, regions }: Placed): RelatedRegions =>
  regions ?? { primary: region, replicas: [] };

/** Returns whether the primary key is in another Region. It is false for single-Region keys. */
export const isReplica = (key: Placed): boolean => regionsOf(key).primary !== key.region;

/** Returns the Regions of the related keys, excluding the key's own. */
const relatedRegions = (key: Placed): readonly Region[] =>
  allRegions(regionsOf(key)).filter((region) => region !== key.region);

/** Returns the ARNs of the related keys, excluding the key's own. */
export const relatedArns = (key: KeyRecord): readonly string[] =>
  relatedRegions(key).map((region) => keyArn({ account: key.account, region }, key.id));

/** Loads the related keys, excluding the key itself and any replica that is not stored yet. */
export async function relatedKeys(
  key: KeyRecord,
  { keys }: Pick<Kms, 'keys'>,
): Promise<readonly StoredKey[]> {
  const others = relatedRegions(key).map((region) => keys.get({ account: key.account, region }, key.id));
  const found = await Promise.all(others);
  return found.filter((each) => each !== undefined);
}

const allRegions = ({ primary, replicas }: RelatedRegions): readonly Region[] => [primary, ...replicas];

/** Returns the change that updates a key and copies the shared properties to its related keys. */
export async function replaceWithRelatedKeys(
  stored: StoredKey,
  changed: Partial<KeyFacts>,
  kms: Pick<Kms, 'keys'>,
): Promise<RowsChange> {
  const key = { ...stored.value, ...changed };
  const related = await relatedKeys(key, kms);
  return joinChanges(
    replaceKey(stored, key),
    ...related.map((each) =>
      replaceKey(each, { ...each.value, ...withSharedFields(each.value.materials, key) }),
    ),
  );
}

/**
 * Returns the properties that a related key shares with `key`. Each key tracks its imports separately, so
 * their status comes from `own`, the related key's materials.
 */
export const withSharedFields = (own: readonly Material[], key: KeyRecord) => ({
  ...(key.regions !== undefined && { regions: key.regions }),
  rotation: key.rotation,
  onDemandRotations: key.onDemandRotations,
  materials: key.materials.map((material): Material => {
    if (material.imported === undefined) return material;
    return {
      ...material,
      imported: own.find(({ id }) => id === material.id)?.imported ?? { present: false },
    };
  }),
});

/** Returns the Regions with one more replica, keeping the replicas sorted. */
export const withReplica = (regions: RelatedRegions, replica: Region): RelatedRegions => ({
  ...regions,
  replicas: [...regions.replicas, replica].sort(),
});

/** Returns the Regions with a new primary. The previous primary becomes a replica. */
export const withPrimary = (regions: RelatedRegions, primary: Region): RelatedRegions => ({
  primary,
  replicas: allRegions(regions)
    .filter((region) => region !== primary)
    .sort(),
});

/**
 * Returns the Regions after the key in `gone` was destroyed. If it was the primary key, the first replica is
 * promoted; that can happen only in a database that was restored from a backup.
 */
export function withoutRegion({ primary, replicas }: RelatedRegions, gone: Region): RelatedRegions {
  const [first = primary, ...others] = replicas;
  if (gone === primary) return { primary: first, replicas: others };
  return { primary, replicas: replicas.filter((region) => region !== gone) };
}
