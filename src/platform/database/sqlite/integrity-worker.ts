/**
 * A worker thread that runs one integrity check (integrity.ts). Its `workerData` is the path of the database.
 */
import { DatabaseSync } from 'node:sqlite';
import { parentPort, workerData } from 'node:worker_threads';
import { messageOf } from '@lockholm/base/errors';
import { BUSY_MS } from './database.ts';
import { diagnose } from './failures.ts';
import type { Failure } from './messages.ts';

/** Returns the first fault in the database, or undefined if there is none. */
function check(path: string): Failure | undefined {
  try {
    using db = new DatabaseSync(path, { readOnly: true, timeout: BUSY_MS });
    // Use a large cache, because the check looks up every row in the index, in an order that is usually
    // random.
    db.exec('PRAGMA cache_size = -32768; PRAGMA cell_size_check = ON; PRAGMA trusted_schema = OFF');
    const result = String(db.prepare('PRAGMA integrity_check(1)').get()?.integrity_check);
    if (result === 'ok') return undefined;
    return { code: 'corrupt', message: result.replace('*** in database main ***\n', '') };
  } catch (error) {
    return { code: diagnose(error, path).error.code, message: messageOf(error) };
  }
}

parentPort?.postMessage(check(workerData));
