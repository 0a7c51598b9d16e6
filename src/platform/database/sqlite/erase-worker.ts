/** The thread of one erasure (erase.ts). Its `workerData` is the path of the database. */
import { dirname, resolve } from 'node:path';
import { parentPort, workerData } from 'node:worker_threads';
import { messageOf } from '../../../core/errors.ts';
import { connect } from './database.ts';
import type { ErasureOutcome } from './erase.ts';

function vacuum(path: string): ErasureOutcome {
  using db = connect(path);
  // SQLite copies the live rows to a temporary database, which gets a nameless file once it outgrows the cache.
  // That file must be on the disk of the store, which is the only one that is meant to have its rows.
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
