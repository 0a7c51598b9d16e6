/** Reconciles the index with the files in the data folder, once after each start. */

import { existsSync } from 'node:fs';
import type { Rows } from '../../../../platform/database/rows-contract.ts';
import { scanAll } from '../../../../platform/database/scan-all.ts';
import type { ObjectFiles } from '../../content/files.ts';
import type { PackSizes, Packs } from '../../content/packs.ts';
import { partTable, uploadTable } from '../multipart/upload-rows.ts';
import { dropParts, uploadOf } from '../multipart/uploads.ts';
import { type ObjectRow, objectRowId, objectTable } from '../rows.ts';
import { isObject, placeOfVersion, versionTable } from '../versions/version-rows.ts';
import type { ContentRows, NamedContent } from './content-rows.ts';

/** The files and packs that existed before the first write. */
export interface Found {
  readonly files: Set<string>;
  readonly packs: PackSizes;
}

export interface SweepResult {
  /** The number of unreferenced files removed. A crash during a write or deletion leaves such files. */
  readonly removed: number;
  /** Unreferenced bytes in packs. */
  readonly gone: number;
  /** Objects whose content is missing, as `<bucket>/<key>`. */
  readonly missing: readonly string[];
}

/**
 * Makes `dropParts` delete rows only, for callers that have removed the content already or may not remove any
 * yet.
 */
export const KEEP_CONTENT = { release: () => ({}), remove: () => undefined };

/** Returns the part files of a multipart object. Rejects if its part list cannot be read. */
export type PartFilesOf = (content: NamedContent) => Promise<readonly string[]>;

/**
 * Removes unreferenced files, and reports missing content. If any row
 * cannot be read, it rejects and removes nothing.
 */
export async function sweep(
  found: Found,
  rows: Rows,
  content: ContentRows,
  files: ObjectFiles,
  packs: Packs,
  partFilesOf: PartFilesOf,
): Promise<SweepResult> {
  const missing = new Set<string>();
  let gone = [...found.packs.values()].reduce((sum, { allocated }) => sum + allocated, 0);
  const hasFile = (name: string): boolean => found.files.delete(name) || existsSync(files.path(name));
  const isThere = ({ generation, place }: ObjectRow): boolean => {
    if (place === undefined) return hasFile(generation);
    const pack = found.packs.get(place.pack);
    if (pack !== undefined) gone -= place.size;
    if (pack !== undefined && place.at + place.size > pack.size) return false;
    return existsSync(packs.path(place));
  };
  /** If a part list is unreadable, any file might belong to it, so none is removed. */
  let unlisted = false;
  const hasParts = async (row: NamedContent): Promise<boolean> => {
    if (row.value.parts === undefined) return true;
    try {
      return (await partFilesOf(row)).map(hasFile).every(Boolean);
    } catch {
      unlisted = true;
      return false;
    }
  };
  // Scan uploads before objects, so that an upload completed in the meantime is found as one or the other.
  const finished = await keepUploads(found.files, rows);
  for await (const row of content.all()) {
    const own = isThere(row.value);
    const parts = await hasParts(row);
    if (own && parts) continue;
    // It may have been overwritten or deleted since its row was read.
    if (await isStillReferenced(row, rows)) missing.add(nameOf(row));
  }
  const left = unlisted ? [] : [...found.files];
  files.remove(left);
  for (const upload of finished) await dropParts(upload, { rows, content: KEEP_CONTENT });
  return { removed: left.length, gone: Math.max(0, gone), missing: [...missing] };
}

/** Formats the name of an object for the operator: `<bucket>/<key>`, and its version if it has one. */
export const nameOf = ({ bucket, key, value: { version } }: NamedContent): string =>
  `${bucket}/${key}${version === undefined ? '' : ` version ${version}`}`;

/** Whether a row still refers to the content. */
export async function isStillReferenced({ bucket, key, value }: NamedContent, rows: Rows): Promise<boolean> {
  const now = await Promise.all([
    rows.get(objectTable, objectRowId(bucket, key)),
    rows.get(versionTable, placeOfVersion(bucket, key, value)),
  ]);
  return now.some((row) => row !== undefined && isObject(row) && row.value.generation === value.generation);
}

/** Returns the completed and aborted uploads that still have part rows. */
export const endedUploads = (rows: Rows): Promise<ReadonlySet<string>> => keepUploads(new Set(), rows);

/**
 * Removes the parts of active uploads from the set `files`. Returns the finished uploads that still have part
 * rows.
 */
async function keepUploads(files: Set<string>, rows: Rows): Promise<ReadonlySet<string>> {
  const finished = new Set<string>();
  for await (const part of scanAll(rows, partTable, '')) {
    const upload = uploadOf(part);
    if (finished.has(upload)) continue;
    if ((await rows.get(uploadTable, upload)) === undefined) finished.add(upload);
    else files.delete(part.value.generation);
  }
  return finished;
}
