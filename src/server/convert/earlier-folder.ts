/** Refuses folders from before commit 3af76ff0, without creating or changing a file: docs/internals/decisions/compatibility.md. */
import { existsSync } from 'node:fs';
import { open, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { EarlierFormError } from '../../base/earlier-form.ts';
import { journalPath, objectsPath, storePath } from '../../base/files/data-files.ts';
import { openReadOnly } from '../platform/database/sqlite/inspect.ts';
import { isEarlierSchema, schemaOf } from '../platform/database/sqlite/migrate.ts';
import { Reads } from '../platform/database/sqlite/reads.ts';
import { findEarlierRow } from './earlier-rows.ts';
import { HEADER_SIZE, isEarlierSegment, segmentPath, segmentsAmong } from './segments/segment-file.ts';

/**
 * Rejects with EarlierFormError if a data folder has a file or a row in an earlier form. A part that is
 * missing or unreadable passes, because the code that opens it explains the failure, and repeats the check.
 */
export async function refuseEarlierFolder(data: string, what = `the data folder ${data}`): Promise<void> {
  await refuseEarlierFiles(data, what);
  const row = await findEarlierRowIn(data).catch(() => undefined);
  if (row !== undefined) throw new EarlierFormError(what, row);
}

/** Like `refuseEarlierFolder`, without the rows. It is for commands that only read the log, which a forged row must not stop. */
export async function refuseEarlierFiles(data: string, what = `the data folder ${data}`): Promise<void> {
  for (const check of [hasEarlierSchema, hasEarlierJournal, hasRemovedObjects])
    if (await check(data).catch(() => false)) throw new EarlierFormError(what);
}

/** Throws EarlierFormError for a backup from before repositories existed. */
export function refuseEarlierBackup(folder: string): void {
  if (existsSync(join(folder, 'manifest.json'))) throw new EarlierFormError(`the backup ${folder}`);
}

async function hasEarlierSchema(data: string): Promise<boolean> {
  using db = openReadOnly(storePath(data), true);
  return isEarlierSchema(schemaOf(db));
}

async function findEarlierRowIn(data: string): Promise<string | undefined> {
  using db = openReadOnly(storePath(data), true);
  const reads = new Reads(db);
  return await findEarlierRow({
    get: async (table, id) => reads.get(table, id),
    scan: async (table, prefix, options) => reads.scan(table, prefix, options),
  });
}

/** Nothing deletes this folder any more, so the content of deleted objects would stay in it. */
const hasRemovedObjects = async (data: string): Promise<boolean> =>
  existsSync(join(objectsPath(data), 'removed'));

/** No segment has a lower version than the one before it, so the oldest decides. */
async function hasEarlierJournal(data: string): Promise<boolean> {
  const [first] = segmentsAmong(await readdir(journalPath(data)));
  if (first === undefined) return false;
  await using file = await open(segmentPath(journalPath(data), first, 'log'));
  return isEarlierSegment((await file.read(Buffer.alloc(HEADER_SIZE), 0, HEADER_SIZE, 0)).buffer);
}
