/**
 * Replays changes of imported key material in a restored store. Material that was deleted or expired after the backup
 * is deleted again. Material that was imported again gets the expiry of that import.
 */

import { joinChanges } from '../../platform/database/table.ts';
import { replaceKey } from '../../services/kms/change.ts';
import type { ImportedMaterial, Material } from '../../services/kms/key.ts';
import type { StoredKey } from '../../services/kms/kms.ts';
import { removeMaterial } from '../../services/kms/remove-material.ts';
import { withMaterial } from '../../services/kms/rules/imported-material.ts';
import { encodeServerEvent } from '../server-event.ts';
import { commitReplayed, findKey, type ReplayParts } from './replay-key.ts';
import type { Desired, DesiredMaterial, ReplayState } from './replay-state.ts';

/** Returns how many materials were deleted and changed. The caller erases the deleted rows, once for all keys. */
export async function replayMaterials({ materials }: ReplayState, parts: ReplayParts) {
  let [materialsDeleted, materialsChanged] = [0, 0];
  for (const [arn, replay] of materials) {
    for (const [id, desired] of replay) {
      const stored = await findKey(arn, parts.kms);
      const material = stored?.value.materials.find((each) => each.id === id);
      // Skip keys that no longer exist, material that the backup does not have, and changes that were replayed before.
      if (stored === undefined || material?.imported?.present !== true) continue;
      if (desired.gone !== false) {
        await remove(arn, stored, material, desired.gone, desired.by, parts);
        materialsDeleted += 1;
      } else if ((material.imported.validTo ?? null) !== desired.validTo) {
        await setExpiry(arn, stored, material, desired, parts);
        materialsChanged += 1;
      }
    }
  }
  return { materialsDeleted, materialsChanged };
}

const REPEATED = 'KeyMaterialRepeated';

async function remove(
  arn: string,
  stored: StoredKey,
  { id }: Material,
  gone: 'deleted' | 'expired',
  by: string,
  parts: ReplayParts,
): Promise<void> {
  const facts = { keyMaterialId: id, importState: 'PENDING_IMPORT', reason: gone, event: by };
  const event = encodeServerEvent(parts, REPEATED, facts, [arn]);
  const when = { time: parts.clock.now(), eventId: event.id };
  const { change } = await removeMaterial(parts.kms, stored, id, gone, when);
  await commitReplayed(parts, event, change);
}

async function setExpiry(
  arn: string,
  stored: StoredKey,
  { id, imported }: Material,
  { validTo, by }: Desired<Extract<DesiredMaterial, { gone: false }>>,
  parts: ReplayParts,
): Promise<void> {
  const expires = validTo === null ? null : new Date(validTo).toISOString();
  const facts = { keyMaterialId: id, importState: 'IMPORTED', validTo: expires, event: by };
  const { validTo: _, ...kept } = imported ?? { present: true };
  const dated: ImportedMaterial = validTo === null ? kept : { ...kept, validTo };
  const key = withMaterial(stored.value, id, dated, parts.clock.now());
  const timer = validTo === null ? {} : parts.kms.timers.expireAt(key, id, validTo);
  const change = joinChanges(replaceKey(stored, key), timer);
  await commitReplayed(parts, encodeServerEvent(parts, REPEATED, facts, [arn]), change);
}
