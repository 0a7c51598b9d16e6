/** Detects a data folder that the previous release has not upgraded, without changing any file. */
import { existsSync } from 'node:fs';
import { databasePath, journalPath, pendingRestorePath } from '../../../base/files/data-files.ts';
import { listIfExists } from '../../../base/files/missing-files.ts';
import { oldDataError } from './old-data.ts';
import { openReadOnly } from './sqlite/inspect.ts';
import { isEarlierSchema, schemaOf } from './sqlite/migrate.ts';

/**
 * Rejects with StoreError `earlier-schema` if the folder is too old. A missing or unreadable database passes,
 * because the code that opens it reports the cause and checks the schema again.
 */
export async function refuseOldFolder(data: string): Promise<void> {
  if (hasOldSchema(data) || (await hasOldRestoredLog(data))) throw oldDataError(`the data folder ${data}`);
}

function hasOldSchema(data: string): boolean {
  try {
    using db = openReadOnly(databasePath(data), true);
    return isEarlierSchema(schemaOf(db));
  } catch {
    return false;
  }
}

/**
 * Returns whether 0.5.0 has restored a backup of version 0.3.0 into this folder, but has not yet run a server
 * on it. The database then has a supported schema, but the audit log is still in `.log` files, which this
 * version would ignore.
 */
async function hasOldRestoredLog(data: string): Promise<boolean> {
  if (!existsSync(pendingRestorePath(data))) return false;
  return (await listIfExists(journalPath(data))).some((name) => /^\d{12}\.log$/.test(name));
}
