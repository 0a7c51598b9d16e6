/**
 * Lets ListObjectVersions list versions whose database rows are damaged. Each damaged row is replaced by a
 * placeholder, which has the form of a delete marker and a version id that sorts in the row's position. A
 * request for that version id reads the damaged row, and so fails.
 */

import type { ScanOptions } from '@lockholm/platform/database/contract';
import { type DamagedRow, isDamaged } from '@lockholm/platform/database/damage';
import type { Rows, Stored } from '@lockholm/platform/database/rows-contract';
import { getPastDamage } from '@lockholm/platform/database/scan-all';
import type { Table } from '@lockholm/platform/database/table';
import { objectTable, type StoredBucket, type VersionRows } from '../rows.ts';
import { LAST_ORDER, type MarkerRow, orderOfRowId, type StoredVersion, versionIdAt } from './version-rows.ts';

/** Whether the row is the placeholder for a damaged row. */
export const isPlaceholder = ({ mac }: StoredVersion): boolean => mac === '';

/** Returns a view of the database with placeholders for damaged rows. It MUST be used only for listings. */
export function withPlaceholders(rows: Rows, bucket: StoredBucket): VersionRows {
  const currentOrder = bucket.value.versioning === undefined ? undefined : LAST_ORDER;
  function shown<T>({ name }: Table<T>, row: Stored<T> | DamagedRow): Stored<T> {
    if (!isDamaged(row)) return row;
    const order = name === objectTable.name ? currentOrder : orderOfRowId(row.id);
    const version = order === undefined ? {} : { version: versionIdAt(order) };
    const value: MarkerRow = { marker: true, modified: 0, ...version };
    return { id: row.id, version: 0, mac: '', value: value as T };
  }
  async function get<T>(table: Table<T>, id: string): Promise<Stored<T> | undefined> {
    const row = await getPastDamage(rows, table, id);
    return row && shown(table, row);
  }
  return {
    get,
    peek: (table, id) => rows.peek(table, id),
    getTogether: (refs) => rows.getTogether(refs),
    scan: async <T>(table: Table<T>, ...range: [prefix: string, options: ScanOptions]) =>
      (await rows.scanPastDamage(table, ...range)).map((row) => shown(table, row)),
  };
}
