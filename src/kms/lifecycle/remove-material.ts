/**
 * Removes key material from its backend (the engine or an HSM cluster) and from the database. The caller must
 * then run or schedule `kms.erase`, which makes the deleted rows unrecoverable.
 */

import type { MaterialId } from '@lockholm/base/ids';
import type { RowsChange } from '@lockholm/platform/database/rows-contract';
import { joinChanges } from '@lockholm/platform/database/table';
import type { Kms } from '../dependencies.ts';
import { materialRowId, materialTable } from '../material/rows.ts';
import type { KeyRecord } from '../model/key.ts';
import type { StoredKey } from '../model/key-lookup.ts';
import { replaceKey } from '../model/key-writes.ts';
import { recordDestroyed } from '../model/lineage.ts';
import { withoutMaterial } from './imported-material.ts';
import type { When } from './new-material.ts';
import { relatedKeys, replaceWithRelatedKeys } from './related-keys.ts';

const RETRY_MS = 60_000;

/**
 * Removes the material from its backend at once, and returns the change that deletes its encrypted copy from
 * the database and records the removal in its history.
 */
export async function dropMaterial(
  kms: Kms,
  key: StoredKey,
  id: MaterialId,
  why: 'deleted' | 'expired' | 'destroyed',
  when: When,
): Promise<RowsChange> {
  const handle = await kms.materials.find(key.value, id);
  const erasure = handle && (await kms.backend.destroy(handle));
  const stored = await kms.rows.get(materialTable, materialRowId(key.value, id));
  const deletion = stored === undefined ? {} : materialTable.delete(stored);
  // If no HSM could erase the key, a job retries later.
  const isLeft = handle?.backend === 'hsm' && erasure === undefined;
  const retry = isLeft ? kms.timers.dropOrphanAt(handle.store, key.value.id, when.time + RETRY_MS) : {};
  const expiry = await kms.timers.cancelExpiry(kms.rows, key.value, id, when.time);
  return joinChanges(deletion, retry, expiry, await recordDestroyed(kms.rows, key, id, why, when, erasure));
}

/**
 * Like `dropMaterial`, for imported material of a key that continues to exist. The change also updates the
 * key.
 */
export async function removeMaterial(
  kms: Kms,
  stored: StoredKey,
  id: MaterialId,
  why: 'deleted' | 'expired',
  when: When,
): Promise<{ readonly key: KeyRecord; readonly change: RowsChange }> {
  const key = withoutMaterial(stored.value, id, why);
  const dropped = await dropMaterial(kms, stored, id, why, when);
  if (hasMaterial(key, id)) return { key, change: joinChanges(replaceKey(stored, key), dropped) };
  // The material was still pending rotation, so the key no longer lists it. Remove it from the replicas too.
  const holding = (await relatedKeys(key, kms)).filter(({ value }) => hasMaterial(value, id, true));
  const relatedChanges = await Promise.all(holding.map((each) => dropMaterial(kms, each, id, why, when)));
  return {
    key,
    change: joinChanges(await replaceWithRelatedKeys(stored, key, kms), dropped, ...relatedChanges),
  };
}

const hasMaterial = ({ materials }: KeyRecord, id: MaterialId, isPresent = false): boolean =>
  materials.some((each) => each.id === id && (!isPresent || each.imported?.present === true));
