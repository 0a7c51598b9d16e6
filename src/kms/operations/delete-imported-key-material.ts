import { type MaterialId, parseMaterialId } from '@lockholm/base/ids';
import { errorOrigin } from '@lockholm/base/wire/process-log';
import { joinChanges } from '@lockholm/platform/database/table';
import { jobTable } from '@lockholm/platform/jobs/job-record';
import type { Kms } from '../dependencies.ts';
import { notFound } from '../errors.ts';
import { removeMaterial } from '../lifecycle/remove-material.ts';
import { arnOf, currentMaterialIfAny, type KeyRecord } from '../model/key.ts';
import type { StoredKey } from '../model/key-lookup.ts';
import { onKey } from '../operation.ts';

/**
 * The call erases the deleted material from the database's files at once. In case the process dies first, a
 * timer repeats the erasure after this delay.
 */
const ERASE_LATER_MS = 30_000;

/**
 * Deletes imported key material and erases it from the database. If the material is not present, the call
 * succeeds without effect. Source: KMS API reference, "DeleteImportedKeyMaterial".
 */
export const deleteImportedKeyMaterial = onKey('DeleteImportedKeyMaterial', {
  key: 'KeyId',
  forms: 'id-or-arn',
  origins: ['EXTERNAL'],
  state: 'any',
  readOnly: false,
  audit: ['KeyId', 'KeyMaterialId'],
  async run(input, call, stored, kms) {
    const KeyId = arnOf(stored.value);
    const id = materialNamed(stored.value, input.KeyMaterialId);
    if (id === undefined) return { KeyId };
    call.record.responseElements = { keyId: KeyId, keyMaterialId: id };
    const response = { KeyId, KeyMaterialId: id };
    if (!isStored(stored, id)) return response;
    const handle = await kms.materials.find(stored.value, id);
    const { change } = await removeMaterial(kms, stored, id, 'deleted', call);
    const later = kms.timers.eraseAt(call.time + ERASE_LATER_MS);
    call.record.additionalEventData = { keyMaterialId: id };
    await call.commit(joinChanges(change, later));
    const warn = (event: string) => (error: unknown) =>
      kms.warn(event, { key: KeyId, ...errorOrigin(error) });
    // Evict the material from the engine's cache a second time. `removeMaterial` has done so, but a
    // concurrent use may have put it back before the commit.
    if (handle !== undefined) await kms.backend.destroy(handle).catch(warn('key-material-not-evicted'));
    await eraseNow(kms, later).catch(warn('key-material-erasure-postponed'));
    return response;
  },
});

/** Returns the id of the named material, or of the current one by default. Throws NotFoundException. */
function materialNamed(key: KeyRecord, named: string | undefined): MaterialId | undefined {
  if (named === undefined) return currentMaterialIfAny(key)?.id;
  const id = parseMaterialId(named);
  const found = key.materials.find((material) => material.id === id);
  if (found === undefined) throw notFound(`Key material ${named} is not associated with ${arnOf(key)}.`);
  return found.id;
}

const isStored = ({ value }: StoredKey, id: MaterialId): boolean =>
  value.materials.find((material) => material.id === id)?.imported?.present === true;

/**
 * Erases deleted rows now, and then removes the fallback timer. If the erasure fails, the timer retries it.
 */
async function eraseNow(kms: Kms, { put = [] }: ReturnType<Kms['timers']['eraseAt']>): Promise<void> {
  await kms.erase();
  const timers = await Promise.all(put.map(({ id }) => kms.rows.get(jobTable, id)));
  await kms.rows.commit(joinChanges(timers.filter((timer) => timer !== undefined).map(jobTable.delete)));
}
