/** Detects a server's data folder that a development version wrote, without changing any file. */
import { readFileSync } from 'node:fs';
import { databasePath } from '@lockholm/base/files/data-files';
import { refuseDevelopmentFolder } from '@lockholm/base/files/data-folder';
import { developmentSchemaError, isDevelopmentSchema } from './schema-version.ts';
import { schemaOf } from './sqlite/migrate.ts';
import { openReadOnly } from './sqlite/read-only.ts';

const WAL_HEADER_SIZE = 32;
const PAGE_SIZE_AT = 8;
const FRAME_HEADER_SIZE = 24;
const USER_VERSION_AT = 60;

/**
 * Like `refuseDevelopmentFolder`, but also throws StoreError `development` if only the database is from a
 * development version, because someone has copied it there. A missing or unreadable database passes, because
 * the code that opens it reports the cause and checks the schema again.
 */
export function refuseDevelopmentServer(data: string): void {
  refuseDevelopmentFolder(data);
  if (isDevelopmentSchema(readSchema(databasePath(data))))
    throw developmentSchemaError(`the data folder ${data}`);
}

/** Returns the schema, or 0 if it cannot be read. */
function readSchema(path: string): number {
  try {
    using db = openReadOnly(path, false);
    return schemaOf(db) || findSchemaInWal(readFileSync(`${path}-wal`));
  } catch {
    return 0;
  }
}

/**
 * Returns the first schema in a write-ahead log (WAL), or 0. Until its first checkpoint, a database has its
 * schema only there. SQLite cannot be asked, because it would create the WAL's index if that file is missing.
 * The layout is in sqlite.org/fileformat2.html, sections 1.3 and 4.1.
 */
function findSchemaInWal(wal: Buffer): number {
  const frameSize = FRAME_HEADER_SIZE + wal.readUInt32BE(PAGE_SIZE_AT);
  for (let at = WAL_HEADER_SIZE; at + frameSize <= wal.length; at += frameSize) {
    const isFirstPage = wal.readUInt32BE(at) === 1;
    const schema = isFirstPage ? wal.readUInt32BE(at + FRAME_HEADER_SIZE + USER_VERSION_AT) : 0;
    if (schema > 0) return schema;
  }
  return 0;
}
