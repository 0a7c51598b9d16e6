import { existsSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import { pathToFileURL } from 'node:url';
import { DATABASE_WAIT_MS } from '../store-errors.ts';

/**
 * Opens the database without creating or changing any file. If there is no write-ahead log (WAL), it opens
 * the file as `immutable`, because SQLite would otherwise create a WAL (sqlite.org/uri.html). If there is a
 * WAL, `readonly_shm` keeps SQLite from rebuilding the WAL's index on the disk.
 */
export function openReadOnly(path: string, isLive: boolean): DatabaseSync {
  const location = pathToFileURL(path);
  if (!isLive || !existsSync(`${path}-wal`)) location.searchParams.set('immutable', '1');
  else if (existsSync(`${path}-shm`)) location.searchParams.set('readonly_shm', '1');
  return new DatabaseSync(location, { readOnly: true, timeout: DATABASE_WAIT_MS });
}
