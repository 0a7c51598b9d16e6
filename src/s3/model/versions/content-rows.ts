/**
 * Scans the database rows that refer to object content. Garbage collection uses them to decide what to keep.
 */

import type { CountedSnapshot } from '@lockholm/platform/database/deletion-guard';
import type { Stored } from '@lockholm/platform/database/rows-contract';
import type { Table } from '@lockholm/platform/database/table';
import { type ObjectRow, objectTable } from '../rows.ts';
import { contentTables, isObject, keyOfVersion, type VersionRow } from './version-rows.ts';

export interface NamedContent {
  readonly bucket: string;
  readonly key: string;
  readonly value: ObjectRow;
}

export interface ContentRow extends NamedContent, Stored<ObjectRow> {
  readonly table: Table<VersionRow>;
}

/** Yields all objects and older versions, without delete markers. */
export async function* scanContent(snapshot: CountedSnapshot): AsyncGenerator<ContentRow> {
  for (const table of contentTables)
    for await (const row of snapshot.scan(table)) {
      if (!isObject(row)) continue;
      const bucket = row.id.slice(0, row.id.indexOf('/'));
      const key = table === objectTable ? row.id.slice(bucket.length + 1) : keyOfVersion(bucket, row.id);
      yield { ...row, table, bucket, key };
    }
}
