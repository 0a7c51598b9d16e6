/**
 * The background jobs of KMS keys: automatic rotation, scheduled deletion, and the expiry of imported
 * material and import keys. Each job rereads its database rows, so an action that was cancelled meanwhile is
 * not carried out.
 */

import { assertDefined, parseKeyId } from '@lockholm/base/ids';
import type { RowsChange } from '@lockholm/platform/database/rows-contract';
import { joinChanges } from '@lockholm/platform/database/table';
import type { Kms } from '../dependencies.ts';
import { dropAlias } from '../model/aliases.ts';
import { releaseExternalKey } from '../model/external-key-store.ts';
import { arnOf, currentMaterial, type KeyRecord, keyTable } from '../model/key.ts';
import type { StoredKey } from '../model/key-lookup.ts';
import { putKey, replaceKey } from '../model/key-writes.ts';
import { scheduleDropAdopted } from '../model/migration/adopted.ts';
import { retireKeyId } from '../model/migration/key-ids.ts';
import type { ImportKeyTimer, KeyTimer, MaterialTimer } from '../model/timers.ts';
import { deletionTimer, withScheduledDeletion } from './deletion.ts';
import { isUsableMaterial } from './imported-material.ts';
import { isReplica, regionsOf, relatedArns, relatedKeys, withoutRegion } from './related-keys.ts';
import { dropMaterial, removeMaterial } from './remove-material.ts';
import { rotateMaterial } from './rotation.ts';

const find = async (timer: KeyTimer, kms: Kms): Promise<StoredKey | undefined> =>
  kms.keys.get(timer, assertDefined(parseKeyId(timer.keyId), 'key id'));

/** Rotates the key when it is due; a disabled key waits until it is enabled again. */
export async function rotateWhenDue(timer: KeyTimer, kms: Kms): Promise<void> {
  const stored = await find(timer, kms);
  const event = kms.events.begin();
  if (stored === undefined || stored.value.state !== 'Enabled' || isReplica(stored.value)) return;
  const { rotation } = stored.value;
  if (!rotation.enabled || rotation.next > event.time) return;
  const { key, change } = await rotateMaterial(kms, stored, 'AUTOMATIC', event);
  await kms.events.commit(joinChanges(change, kms.timers.rotateAt(key, key.rotation.next)), {
    ...event,
    account: key.account,
    region: key.region,
    name: 'RotateKey',
    resources: [arnOf(key), ...relatedArns(key)],
    additionalEventData: {
      rotationType: 'AUTOMATIC',
      previousKeyMaterialId: currentMaterial(stored.value).id,
      currentKeyMaterialId: currentMaterial(key).id,
    },
  });
}

/**
 * Schedules a separate job to erase deleted rows, which makes them unrecoverable from the database's files.
 * An erasure waits for any running read snapshot. If the jobs in this file waited for it themselves, a few of
 * them could keep all other jobs from running.
 */
const eraseSoon = (now: number, { rows, timers }: Kms): Promise<void> => rows.commit(timers.eraseAt(now));

/**
 * Destroys a key if its deletion date has passed by `now`, a trusted clock reading. Deletes its encrypted
 * material, import keys, aliases, grants and its own row, but keeps the history of its material (lineage).
 */
export async function destroyWhenDue(timer: KeyTimer, now: number, kms: Kms): Promise<void> {
  const stored = await find(timer, kms);
  const event = kms.events.begin();
  // An earlier run may have been interrupted before it had scheduled the erasure.
  if (stored === undefined) return eraseSoon(now, kms);
  const key = stored.value;
  if (key.state !== 'PendingDeletion') return;
  if ((key.deletionDate ?? Number.POSITIVE_INFINITY) > now) return;
  if (key.inStore !== undefined && !key.isDeletionFinal) {
    await makeDeletionFinal(stored, kms);
    return destroyWhenDue(timer, now, kms);
  }
  const materialChanges = key.materials.map(({ id }) => dropMaterial(kms, stored, id, 'destroyed', event));
  const materials = await Promise.all(materialChanges);
  const importKeys = await kms.importKeys.dropAll(key);
  const aliases = (await kms.aliases.allOfKey(key, key.id)).map((alias) => dropAlias(key, alias));
  const grants = await kms.grants.dropAll(key);
  const dropKey = joinChanges(
    keyTable.delete(stored),
    await releaseExternalKey(kms.rows, key),
    await retireKeyId(kms.rows, key),
    // Replicas share the ciphertexts that were adopted in a migration, so only the last key drops them.
    relatedArns(key).length === 0 ? await scheduleDropAdopted(kms.rows, key, event.time) : {},
    await kms.timers.cancelRotation(kms.rows, key, event.time),
  );
  const related = await detachFromRelatedKeys(key, event.time, kms);
  await kms.events.commit(joinChanges(dropKey, grants, importKeys, related, ...materials, ...aliases), {
    ...event,
    account: key.account,
    region: key.region,
    name: 'DeleteKey',
    resources: [arnOf(key)],
    additionalEventData: { keyMaterialIds: key.materials.map(({ id }) => id) },
  });
  await eraseSoon(now, kms);
}

/**
 * Marks the deletion as final before the HSMs erase the material. HSMs erase at once, even if the commit that
 * deletes the key then fails. A concurrent or later CancelKeyDeletion must therefore fail or conflict.
 */
function makeDeletionFinal(stored: StoredKey, kms: Kms): Promise<void> {
  const key = stored.value;
  return kms.events.commit(putKey(stored, { isDeletionFinal: true }), {
    ...kms.events.begin(),
    account: key.account,
    region: key.region,
    name: 'DeleteKeyStarted',
    resources: [arnOf(key)],
    additionalEventData: {},
  });
}

/**
 * Returns the change that removes a destroyed multi-Region key from the records of its primary key and
 * replicas. This can start the waiting period of a primary key that was pending replica deletion.
 */
async function detachFromRelatedKeys(destroyed: KeyRecord, time: number, kms: Kms): Promise<RowsChange> {
  const changes = (await relatedKeys(destroyed, kms)).map((related) => {
    const regions = withoutRegion(regionsOf(destroyed), destroyed.region);
    const key = { ...related.value, regions };
    const { deletionWindow, rotation } = key;
    if (isReplica(related.value) && !isReplica(key) && rotation.enabled)
      return joinChanges(replaceKey(related, key), kms.timers.rotateAt(key, rotation.next));
    if (deletionWindow === undefined || regions.replicas.length > 0) return replaceKey(related, key);
    const scheduled = withScheduledDeletion(key, deletionWindow, time);
    return joinChanges(replaceKey(related, scheduled), deletionTimer(scheduled, kms.timers));
  });
  return joinChanges(...changes);
}

/**
 * Erases imported material that has expired by `now`, a trusted clock reading. The material has been unusable
 * since its expiry; this makes it unrecoverable.
 */
export async function expireWhenDue(timer: MaterialTimer, now: number, kms: Kms): Promise<void> {
  const stored = await find(timer, kms);
  const material = stored?.value.materials.find(({ id }) => id === timer.materialId);
  const isDue = material?.imported?.present === true && !isUsableMaterial(material, now);
  // The material was already removed, with its key or by an earlier run, or reimported with another expiry.
  if (stored === undefined || material === undefined || !isDue) return eraseSoon(now, kms);
  const event = kms.events.begin();
  const { key, change } = await removeMaterial(kms, stored, material.id, 'expired', event);
  await kms.events.commit(change, {
    ...event,
    account: key.account,
    region: key.region,
    name: 'DeleteExpiredKeyMaterial',
    resources: [arnOf(key)],
    additionalEventData: { keyMaterialId: material.id },
  });
  await eraseSoon(now, kms);
}

/** Erases an import key that expired unused. */
export async function dropImportKeyWhenDue(timer: ImportKeyTimer, now: number, kms: Kms): Promise<void> {
  const key = { ...timer, id: assertDefined(parseKeyId(timer.keyId), 'key id') };
  const change = await kms.importKeys.drop(key, timer.publicKeyHash);
  if (change !== undefined) await kms.rows.commit(change);
  await eraseSoon(now, kms);
}
