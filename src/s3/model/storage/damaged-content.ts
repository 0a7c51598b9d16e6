/**
 * Helpers for reporting damaged or missing content that a read encounters, so that it is repaired without
 * waiting for the next scrub (the periodic check of all stored data).
 */

import { basename } from 'node:path';
import { isMissingFile } from '@lockholm/base/files/missing-files';
import type { RowRef } from '@lockholm/platform/database/contract';
import type { Stored } from '@lockholm/platform/database/rows-contract';
import type { Content } from '../../envelope/content.ts';
import { AlteredObject, MissingObject } from '../../envelope/object-errors.ts';
import { partTable } from '../multipart/upload-rows.ts';
import { type ObjectRow, objectTable } from '../rows.ts';
import { keyOfVersion, versionsOf, versionTable } from '../versions/version-rows.ts';

/**
 * The number of versions to search for an object's database row that has moved to another table. Damage in
 * older versions is left to the next scrub.
 */
const RECENT_VERSIONS = 100;

/**
 * A failed read: the object's row, and the file that failed. It does not prove damage, because the object may
 * just have been deleted.
 */
export interface FailedRead extends RowRef {
  readonly generation: string;
}

/**
 * Returns the name (generation) of the damaged or missing file that caused an error, or undefined for other
 * errors.
 */
export function blamedGeneration(error: unknown, { generation, parts }: ObjectRow): string | undefined {
  if (error instanceof AlteredObject || error instanceof MissingObject) return error.generation;
  if (!isMissingFile(error)) return undefined;
  const { path = '' } = error as NodeJS.ErrnoException;
  return parts === undefined || path.includes('/packs/') ? generation : basename(path);
}

/** Returns the content, with `onError` called for each failure while it is read. */
export const watchReads = (content: Content, onError: (error: unknown) => void): Content => ({
  manifest: content.manifest,
  partChecksum: (part) => content.partChecksum?.(part),
  close: () => content.close(),
  bytes(range) {
    try {
      return content.bytes(range);
    } catch (error) {
      onError(error);
      throw error;
    }
  },
  async *read(range) {
    try {
      yield* content.read(range);
    } catch (error) {
      onError(error);
      throw error;
    }
  },
});

/**
 * Returns the table and id prefix in which to look for a row that has moved. A row changes tables when its
 * version becomes noncurrent, or current again.
 */
export function placeAfterMove({ table, id }: RowRef) {
  const bucket = id.slice(0, id.indexOf('/'));
  if (table === objectTable.name)
    return {
      table: versionTable,
      prefix: versionsOf(bucket, id.slice(bucket.length + 1)),
      limit: RECENT_VERSIONS,
    };
  if (table === versionTable.name)
    return { table: objectTable, prefix: `${bucket}/${keyOfVersion(bucket, id)}`, limit: 1 };
  return undefined;
}

/** Returns a description of the object or part in a row, for messages to the operator. */
export function describeContent(table: { readonly name: string }, { id, value }: Stored<object>): string {
  if (table.name === partTable.name) return `part ${id} of an unfinished upload`;
  const bucket = id.slice(0, id.indexOf('/'));
  const name = table.name === objectTable.name ? id : `${bucket}/${keyOfVersion(bucket, id)}`;
  return `object ${name}${'version' in value ? ` version ${value.version}` : ''}`;
}
