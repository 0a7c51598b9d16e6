/** A routine erasure rests on where SQLite puts the bytes of a row, so these tests search the files. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { type TestContext, test } from 'node:test';
import { allTables } from '../../../src/operator/subsystems.ts';
import type { Row, Store } from '../../../src/platform/database/contract.ts';
import { openStoreLoader } from '../../../src/platform/database/sqlite/loader.ts';
import { PADDED_TABLES } from '../../../src/platform/database/sqlite/padded-tables.ts';
import { PADDING_BYTES, PAGE_SIZE } from '../../../src/platform/database/sqlite/padding.ts';
import { isCode, objectRows, random, row } from './fixtures.ts';
import { temporaryFolder, temporaryStore } from './temporary.ts';

async function open(t: TestContext) {
  const opened = await temporaryStore();
  t.after(opened.destroy);
  return opened;
}

const MARK = /MARK\d{7};/g;

function marksBeside(file: string): Set<string> {
  const texts = readdirSync(dirname(file)).map((name) => readFileSync(join(dirname(file), name), 'latin1'));
  return new Set(texts.flatMap((text) => text.match(MARK) ?? []));
}

/**
 * Creates, replaces and deletes rows of many sizes, so that SQLite moves them between pages. Each content has
 * a mark of its own at both ends. Returns the marks of the rows that are left, and the number of the others.
 */
async function churn(store: Store, table: string) {
  const next = random(7);
  const live = new Map<string, { version: number; mark: string }>();
  let marks = 0;
  for (let round = 0; round < 40; round += 1) {
    const chosen = [...live].filter(() => next() < 0.2);
    const deleted = chosen.filter(() => next() < 0.6);
    for (const [id] of deleted) live.delete(id);
    const replaced = chosen.map(([id]) => id).filter((id) => live.has(id));
    const put = [...replaced, ...Array.from({ length: 100 }, () => String(next()))].map((id): Row => {
      const mark = `MARK${String(marks++).padStart(7, '0')};`;
      const version = (live.get(id)?.version ?? 0) + 1;
      live.set(id, { version, mark });
      return row(id, version, mark + '.'.repeat(next() * (next() < 0.05 ? 9000 : 600)) + mark, table);
    });
    await store.commit({ put, delete: deleted.map(([id, { version }]) => ({ table, id, version })) });
  }
  return { live: new Set(live.values().map(({ mark }) => mark)), dead: marks - live.size };
}

test('an erasure leaves none of thousands of deleted secrets in any file', async (t) => {
  const { store, file } = await open(t);
  const { live, dead } = await churn(store, 'material');
  assert.ok(dead > 4000);
  assert.ok(marksBeside(file).size > live.size);
  assert.equal(await store.erase(), 'erased');
  assert.deepEqual(marksBeside(file), live);
});

test('without padding, some of them stay until all rows are erased', async (t) => {
  const { store, file } = await open(t);
  const { live, dead } = await churn(store, 'object');
  await store.erase();
  const left = marksBeside(file).difference(live).size;
  t.diagnostic(`${left} of ${dead} stayed`);
  assert.ok(left > 0);
  await store.eraseAll();
  assert.deepEqual(marksBeside(file), live);
});

test('every table with a secret is padded, except those of objects', () => {
  const withSecret = allTables.filter(({ secret, token }) => secret !== 'none' || token !== 'none');
  const unpadded = withSecret.map(({ name }) => name).filter((name) => !PADDED_TABLES.has(name));
  assert.deepEqual(unpadded.sort(), ['object', 'object-version', 'upload'], 'run npm run generate');
});

test('a restore pads the secrets too', async (t) => {
  const { path, remove } = await temporaryFolder();
  t.after(remove);
  using loader = openStoreLoader(join(path, 'store.db'));
  for (const table of ['material', 'object']) loader.put(row('a', 1, 'content', table));
  loader.finish('2');
  using db = new DatabaseSync(join(path, 'store.db'));
  const lengths = db.prepare('SELECT length(padding) AS bytes FROM row ORDER BY tbl').all();
  assert.deepEqual(
    lengths.map(({ bytes }) => bytes),
    [PADDING_BYTES, 0],
  );
});

const onLinux = { skip: process.platform !== 'linux' && 'needs Linux' };

/** Returns the bytes that all threads of this process have read and written (proc_pid_io(5)). */
function countBytes(): number {
  const counts = readFileSync('/proc/self/io', 'utf8').matchAll(/^[rw]char: (\d+)$/gm);
  return counts.reduce((sum, [, bytes]) => sum + Number(bytes), 0);
}

test('deleting and erasing a secret moves few bytes, however many objects there are', onLinux, async (t) => {
  const { store } = await open(t);
  for (const thousands of [1, 10]) {
    for (let i = 0; i < thousands; i += 1) await store.commit({ put: objectRows(1000, 1046) });
    await store.commit({ put: [row('a', 1, 'secret', 'material')] });
    await store.erase();
    const before = countBytes();
    await store.commit({ delete: [{ table: 'material', id: 'a', version: 1 }] });
    await store.erase();
    const bytes = countBytes() - before;
    t.diagnostic(`${bytes} bytes`);
    assert.ok(bytes < 64 * PAGE_SIZE, `${bytes} bytes`);
  }
});

test('the row of an object takes at most twice its size', async (t) => {
  for (const size of [700, 1046, 1400, 2200, 4200]) {
    const { store, file } = await open(t);
    await store.commit({ put: objectRows(1000, size) });
    await store.erase();
    using db = new DatabaseSync(file, { readOnly: true });
    // The change feed keeps only the last commits, so it does not grow with the objects.
    const feed = db.prepare("SELECT sum(pgsize) AS bytes FROM dbstat WHERE name = 'change'").get()?.bytes;
    const each = (statSync(file).size - Number(feed)) / 1000;
    t.diagnostic(`a row of ${size} bytes takes ${each}`);
    assert.ok(each <= 2 * size, `a row of ${size} bytes takes ${each}`);
  }
});

test('changes continue while an erasure waits for a read snapshot or for another process', async (t) => {
  const { store, file } = await open(t);
  await store.commit({ put: [row('a', 1, 'MARK0000001;', 'material')] });
  const readSnapshot = await store.readSnapshot();
  using reader = new DatabaseSync(file, { readOnly: true });
  reader.exec('BEGIN; SELECT * FROM row');
  await store.commit({ delete: [{ table: 'material', id: 'a', version: 1 }] });
  const erasing = store.erase();
  await store.commit({ put: [row('beside the cut')] });
  await readSnapshot.close();
  for (const id of ['b', 'c']) await store.commit({ put: [row(id)] });
  assert.equal(await Promise.race([erasing, 'waiting']), 'waiting');
  await assert.rejects(erasing, isCode('unavailable'));
  reader.exec('COMMIT');
  assert.equal(await store.erase(), 'erased');
  assert.deepEqual(marksBeside(file), new Set());
});
