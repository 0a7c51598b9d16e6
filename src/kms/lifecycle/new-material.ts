/**
 * Builds the database changes that store newly generated key material and its first lineage (history) record.
 */

import { assertDefined, parseMaterialId } from '@lockholm/base/ids';
import type { RowsChange } from '@lockholm/platform/database/rows-contract';
import { joinChanges } from '@lockholm/platform/database/table';
import { type MaterialRow, materialRowId, materialTable } from '../material/rows.ts';
import type { NewMaterial } from '../model/backend.ts';
import type { KeyRecord } from '../model/key.ts';
import { recordGenerated } from '../model/lineage.ts';

export interface When {
  /** Milliseconds since the epoch. */
  readonly time: number;
  readonly eventId: string;
}

/**
 * Validates the id of new material, and returns it as a `MaterialId`. Throws TypeError if it is malformed.
 */
export const materialIdOf = (made: Pick<NewMaterial, 'materialId'>) =>
  assertDefined(parseMaterialId(made.materialId), 'key material id');

/** Returns the change that stores the encrypted material (its token) and its first lineage record. */
export const putMaterial = (
  key: Pick<KeyRecord, 'account' | 'region' | 'id'>,
  made: NewMaterial,
  when: When,
): RowsChange =>
  joinChanges(
    materialTable.insert(materialRowId(key, made.materialId), storedMaterial(made)),
    recordGenerated(key, made.materialId, made.fingerprint, when),
  );

/** Converts new material to the value of its database row. */
export const storedMaterial = (made: NewMaterial): MaterialRow => ({
  token: Buffer.from(made.token).toString('base64'),
});
