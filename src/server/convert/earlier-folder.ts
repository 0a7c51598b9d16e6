/**
 * Refuses folders from before version 0.3.0, without creating or changing a file:
 * docs/internals/decisions/compatibility.md.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { EarlierFormError } from '../../base/earlier-form.ts';
import { lastCommitPath, storePath } from '../../base/files/data-files.ts';
import { openReadOnly } from '../platform/database/sqlite/inspect.ts';
import { isEarlierSchema, schemaOf } from '../platform/database/sqlite/migrate.ts';
import { Reads } from '../platform/database/sqlite/reads.ts';
import { findEarlierRow } from './earlier-rows.ts';

/**
 * Rejects with EarlierFormError if a data folder has a file or a row in an earlier form. A part that is
 * missing or unreadable passes, because the code that opens it explains the failure, and repeats the check.
 */
export async function refuseEarlierFolder(data: string, what = `the data folder ${data}`): Promise<void> {
  await refuseEarlierFiles(data, what);
  const row = await findEarlierRowIn(data).catch(() => undefined);
  if (row !== undefined) throw new EarlierFormError(what, row);
}

/**
 * Like `refuseEarlierFolder`, without the rows. It is for commands that only read the log, which a forged row
 * must not stop.
 */
export async function refuseEarlierFiles(data: string, what = `the data folder ${data}`): Promise<void> {
  if (hasEarlierHistory(data) || (await hasEarlierSchema(data).catch(() => false)))
    throw new EarlierFormError(what);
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
  return await findEarlierRow({ scan: async (table, prefix, options) => reads.scan(table, prefix, options) });
}

/**
 * A node's folder has no schema, but 0.3.0 replaces these files by `history.json`. If they were ignored, the
 * node would forget what it has seen and signed. Hosts still keep a `last-commit`, but they have no front.
 */
const hasEarlierHistory = (data: string): boolean =>
  existsSync(join(data, 'tree-heads.json')) ||
  (existsSync(lastCommitPath(data)) && existsSync(join(data, 'front-lock.db')));
