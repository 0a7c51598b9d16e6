/**
 * A worker that removes from a copy of the store the tables that no backup may contain, and the traces of deleted rows.
 * A vacuum rewrites every page, so that nothing is left of either (docs/decisions/erasing-by-vacuum.md).
 */
import { DatabaseSync } from 'node:sqlite';
import { workerData } from 'node:worker_threads';
import { tablesWithoutBackup } from '../contract.ts';

const db = new DatabaseSync(workerData as string);
db.exec('PRAGMA journal_mode = DELETE; PRAGMA temp_store = MEMORY; PRAGMA trusted_schema = OFF');
const drop = db.prepare('DELETE FROM row WHERE tbl = ?');
for (const table of tablesWithoutBackup) drop.run(table);
db.exec('VACUUM');
db.close();
