/**
 * Measures the integrity check of a SQLite store, and how long commits and erasures wait while it runs.
 * Usage: npm run bench -- integrity [--objects N] [--rounds N]
 *
 * The rows are inserted directly. They have the size of objects' rows, and ids in scattered order, which is
 * the worst case for the check. The file is in the page cache. A million rows need about 1 GB of temporary
 * disk space.
 */
import { statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { printTable } from '../src/cli/terminal/output.ts';
import { openDatabase } from '../src/platform/database/sqlite/database.ts';
import { openSqliteStore } from '../src/platform/database/sqlite/store.ts';
import { createTemporaryFolder } from '../tools/bootstrap/temporary-folder.ts';
import { scatteredName } from './copied-objects.ts';

const { values } = parseArgs({
  options: { objects: { type: 'string', default: '1000000' }, rounds: { type: 'string', default: '3' } },
});
const ROW = { table: 'object', version: 1, mac: Buffer.alloc(33, 1), content: Buffer.alloc(500, 1) };
/** The erasure is requested this long after the check, so that it has to wait for nearly all of it. */
const ERASURE_DELAY_MS = 20;

let rows = 0;
const nextId = (): string => `bucket/${scatteredName(rows++)}`;

function fill(path: string, objects: number): void {
  using db = openDatabase(path);
  db.exec('PRAGMA journal_mode = DELETE; PRAGMA cache_size = -262144; BEGIN');
  const insert = db.prepare('INSERT INTO row (tbl, id, version, mac, content) VALUES (?, ?, 1, ?, ?)');
  while (rows < objects) insert.run(ROW.table, nextId(), ROW.mac, ROW.content);
  db.exec('COMMIT');
}

async function millisecondsOf(work: () => Promise<unknown>): Promise<number> {
  const began = performance.now();
  await work();
  return Math.round(performance.now() - began);
}

/** Returns the longest commit and the duration of one erasure, while one client writes without a pause. */
async function measureWaits(work: Promise<void>): Promise<readonly number[]> {
  const erasure = delay(ERASURE_DELAY_MS).then(() => millisecondsOf(() => store.erase()));
  let isRunning = true;
  const ended = Promise.all([work, erasure]).finally(() => {
    isRunning = false;
  });
  let longest = 0;
  while (isRunning)
    longest = Math.max(
      longest,
      await millisecondsOf(() => store.commit({ put: [{ ...ROW, id: nextId() }] })),
    );
  await ended;
  return [longest, await erasure];
}

using folder = createTemporaryFolder(join(tmpdir(), 'lockholm-bench-'));
const path = join(folder.path, 'lockholm.db');
fill(path, Number(values.objects));
console.log(`${rows} objects, ${Math.round(statSync(path).size / 2 ** 20)} MiB. Times are in milliseconds.`);
const store = await openSqliteStore(path);
const results: number[][] = [];
for (let round = 0; round < Number(values.rounds); round++) {
  const before = process.cpuUsage();
  const checkMs = await millisecondsOf(store.verify);
  const { user, system } = process.cpuUsage(before);
  const withCheck = await measureWaits(store.verify());
  const without = await measureWaits(delay(checkMs));
  results.push([checkMs, Math.round((user + system) / 1000), ...withCheck, ...without]);
}
await store.close();
printTable(
  ['check', 'its CPU', 'longest write', 'erasure', 'longest write, no check', 'erasure, no check'],
  results.map((result) => result.map(String)),
);
