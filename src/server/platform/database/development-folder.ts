/** Detects a server's data folder that a development version wrote, without changing any file. */
import { databasePath } from '../../../base/files/data-files.ts';
import { refuseDevelopmentFolder } from '../../../base/files/data-folder.ts';
import { openReadOnly } from './sqlite/inspect.ts';
import { developmentSchemaError, isDevelopmentSchema, schemaOf } from './sqlite/migrate.ts';

/**
 * Like `refuseDevelopmentFolder`, but also throws StoreError `development` if only the database is from a
 * development version, because someone has copied it there. A missing or unreadable database passes, because
 * the code that opens it reports the cause and checks the schema again.
 */
export function refuseDevelopmentServer(data: string): void {
  refuseDevelopmentFolder(data);
  if (isDevelopmentSchema(readSchema(data, false) || readSchema(data, true)))
    throw developmentSchemaError(`the data folder ${data}`);
}

/**
 * Returns the schema, or 0 if it cannot be read. A new database has its schema only in the write-ahead log.
 * That log is read only `withLog`, because SQLite creates the log's index if the index is missing.
 */
function readSchema(data: string, withLog: boolean): number {
  try {
    using db = openReadOnly(databasePath(data), withLog);
    return schemaOf(db);
  } catch {
    return 0;
  }
}
