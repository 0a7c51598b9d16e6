/** A worker thread that runs one `VACUUM` (erase.ts). Its `workerData` is the path of the database. */
import { dirname, resolve } from 'node:path';
import { parentPort, workerData } from 'node:worker_threads';
import { messageOf } from '@lockholm/base/errors';
import { freeSpace } from '@lockholm/base/files/disk-space';
import { connect } from './database.ts';
import type { ErasureOutcome } from './erase.ts';
import { SQLITE_FULL } from './failures.ts';

/** Disk space that is left for the audit log, which keeps growing during a vacuum. */
const SPARE_BYTES = 4 * 1024 * 1024;

function vacuum(path: string): ErasureOutcome {
  using db = connect(path);
  // Check the space first. A vacuum that fills the disk would leave none for audit events.
  const pragma = (name: string) => Number(db.prepare(`PRAGMA ${name}`).get()?.[name]);
  const needed = 2 * (pragma('page_count') - pragma('freelist_count')) * pragma('page_size') + SPARE_BYTES;
  if (freeSpace(path).bytes < needed)
    return { message: `an erasure needs ${needed} free bytes`, errcode: SQLITE_FULL };
  // A vacuum reads each page only once, so a large cache would waste memory. Its temporary copy inherits this
  // setting.
  db.exec('PRAGMA cache_size = -2048');
  // SQLite copies the live rows to a temporary database, which spills into an unnamed file once it outgrows
  // the cache. That file must be on the database's disk, because no other disk is meant to hold these rows.
  const folder = dirname(resolve(path)).replaceAll("'", "''");
  db.exec(`PRAGMA temp_store_directory = '${folder}'; PRAGMA temp_store = FILE; VACUUM`);
  return { isBlocked: db.prepare('PRAGMA wal_checkpoint(TRUNCATE)').get()?.busy !== 0 };
}

try {
  parentPort?.postMessage(vacuum(workerData));
} catch (error) {
  const { errcode } = error as { readonly errcode?: unknown };
  parentPort?.postMessage({ message: messageOf(error), errcode } satisfies ErasureOutcome);
}
