import { createHash } from 'node:crypto';
import type { ImportKeyMaterialRequest } from '@lockholm/base/aws/shapes/kms';
import type { MaterialId } from '@lockholm/base/ids';
import type { RowsChange } from '@lockholm/platform/database/rows-contract';
import { joinChanges } from '@lockholm/platform/database/table';
import type { Kms } from '../dependencies.ts';
import { invalidState } from '../errors.ts';
import { isPermanent, withMaterial } from '../lifecycle/imported-material.ts';
import { materialIdOf, storedMaterial } from '../lifecycle/new-material.ts';
import { replaceWithRelatedKeys } from '../lifecycle/related-keys.ts';
import { materialRowId, materialTable } from '../material/rows.ts';
import type { ImportKey, NewMaterial } from '../model/backend.ts';
import { findExportReceipt } from '../model/export-receipts.ts';
import { arnOf, type ImportedMaterial, type KeyRecord } from '../model/key.ts';
import { replaceKey } from '../model/key-writes.ts';
import { type ImportRecord, recordImported } from '../model/lineage.ts';
import { onKey } from '../operation.ts';
import { expectedMaterial, importMaterial, requireValidTo } from './shared/import-validation.ts';

/**
 * Imports wrapped key material (BYOK). The wrapped bytes are never stored. A successful import uses up the
 * wrapping key pair from GetParametersForImport (the import key). A failed import changes nothing. Source:
 * KMS API reference, "ImportKeyMaterial".
 */
export const importKeyMaterial = onKey('ImportKeyMaterial', {
  key: 'KeyId',
  forms: 'id-or-arn',
  origins: ['EXTERNAL'],
  state: 'notPendingDeletion',
  readOnly: false,
  conditions: { 'kms:ExpirationModel': 'ExpirationModel', 'kms:ValidTo': 'ValidTo' },
  audit: ['KeyId', 'ValidTo', 'ExpirationModel', 'ImportType', 'KeyMaterialDescription', 'KeyMaterialId'],
  async run(input, call, stored, kms) {
    const key = stored.value;
    const validTo = requireValidTo(input, call.time);
    const expected = expectedMaterial(input, key);
    const { importKey, spend } = await kms.importKeys.find(key, input.ImportToken, call.time);
    const wrapped = input.EncryptedKeyMaterial;
    const made = await importMaterial(key, importKey, wrapped, expected, kms.imports);
    const id = materialIdOf(made);
    requireOnePending(key, id);
    const changed = withMaterial(key, id, importedFacts(input, key, id, validTo), call.time);
    const arrival = await importProvenance(wrapped, importKey, key, kms);
    const response = { KeyId: arnOf(key), KeyMaterialId: id };
    call.record.responseElements = { keyId: response.KeyId, keyMaterialId: id };
    call.record.additionalEventData = {
      keyMaterialId: id,
      keyState: changed.state,
      wrappedKeyMaterialSha256: arrival.record.wrappedHash,
      wrappingKeySha256: arrival.record.publicKeyHash,
      validTo: validTo === undefined ? null : new Date(validTo).toISOString(),
    };
    const isNew = !expected.existing;
    await call.commit(
      joinChanges(
        isNew ? await replaceWithRelatedKeys(stored, changed, kms) : replaceKey(stored, changed),
        await putImported(key, made, kms),
        spend,
        await recordImported(kms.rows, stored, made, arrival.record, arrival.holders, call),
        await kms.timers.cancelExpiry(kms.rows, key, id, call.time),
        validTo === undefined ? {} : kms.timers.expireAt(key, id, validTo),
        kms.timers.eraseAt(call.time),
      ),
    );
    return response;
  },
});

/**
 * Throws if new material is imported while another material is pending rotation. The message is AWS's, as
 * other projects report it.
 */
function requireOnePending(key: KeyRecord, id: MaterialId): void {
  const pending = key.materials.find((material) => !isPermanent(material));
  const isNew = key.materials.every((material) => material.id !== id);
  if (pending !== undefined && isNew)
    throw invalidState(
      `New key material (id: ${id}) cannot be imported into KMS key ${arnOf(key)}, because another key material ` +
        `(id: ${pending.id}) is pending rotation.`,
    );
}

/**
 * Returns the record of an imported material. A reimport keeps the previous description unless it supplies a
 * new one.
 */
function importedFacts(
  input: ImportKeyMaterialRequest,
  key: KeyRecord,
  id: MaterialId,
  validTo: number | undefined,
): ImportedMaterial {
  const before = key.materials.find((material) => material.id === id)?.imported?.description;
  const description = input.KeyMaterialDescription ?? before;
  return {
    present: true,
    ...(validTo === undefined ? {} : { validTo }),
    ...(description === undefined ? {} : { description }),
  };
}

/**
 * Describes where the material came from, for its history. If an HSM of this server exported the same wrapped
 * bytes, the result has its signed receipt and the places that hold the key.
 */
async function importProvenance(wrapped: Uint8Array, importKey: ImportKey, key: KeyRecord, kms: Kms) {
  const wrappedHash = createHash('sha256').update(wrapped).digest('hex');
  const { publicKeyHash, algorithm } = importKey;
  const receipt = await findExportReceipt(kms.rows, key.account, wrappedHash, publicKeyHash);
  const record: ImportRecord = {
    wrappingAlgorithm: algorithm,
    wrappedHash,
    publicKeyHash,
    receipt: receipt?.signed ?? null,
    ...(receipt === undefined ? {} : { from: receipt.from }),
  };
  return { record, holders: receipt?.holders };
}

/**
 * Returns the change that stores the encrypted material, replacing any copy that is left from an earlier
 * import.
 */
async function putImported(key: KeyRecord, made: NewMaterial, kms: Kms): Promise<RowsChange> {
  const id = materialRowId(key, made.materialId);
  return materialTable.upsert(id, await kms.rows.get(materialTable, id), storedMaterial(made));
}
