import assert from 'node:assert/strict';
import { readdirSync, readFileSync, renameSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { describe, it } from 'node:test';
import type { Row } from '../../../src/platform/database/contract.ts';
import type { SqliteStore } from '../../../src/platform/database/sqlite/store.ts';
import { isCode, random, row } from './fixtures.ts';
import { temporaryStore } from './temporary.ts';

const marked = (mark: string, size: number): Buffer => Buffer.alloc(mark.length + size, mark);

/** Creates, changes and deletes rows of many sizes, so that SQLite moves them between pages. */
async function churn(
  store: SqliteStore,
  seed: number,
  steps: number,
): Promise<{ live: Set<string>; dead: string[] }> {
  const next = random(seed);
  const rows = new Map<string, { version: number; mark: string }>();
  const dead: string[] = [];
  let marks = 0;
  for (let step = 0; step < steps; step += 1) {
    const ids = [...rows.keys()];
    const id =
      next() < 0.55 || ids.length === 0 ? `k/${next()}` : (ids[Math.floor(next() * ids.length)] ?? '');
    const old = rows.get(id);
    if (old) dead.push(old.mark);
    if (old && next() < 0.5) {
      rows.delete(id);
      await store.commit({ delete: [{ table: 'object', id, version: old.version }] });
      continue;
    }
    const mark = `MARK${String(marks++).padStart(7, '0')};`;
    const content = marked(mark, next() < 0.05 ? next() * 9000 : next() * 400);
    const version = (old?.version ?? 0) + 1;
    const row: Row = { table: 'object', id, version, content, mac: content.subarray(0, 12) };
    await store.commit({
      put: [row],
      batch: { id: 1n, data: content, mac: content },
    });
    await store.dropBatches([1n]);
    rows.set(id, { version, mark });
  }
  return { live: new Set([...rows.values()].map(({ mark }) => mark)), dead };
}

function marksIn(files: readonly string[]): Set<string> {
  const found = new Set<string>();
  for (const name of files)
    for (const [mark] of readFileSync(name, 'latin1').matchAll(/MARK\d{7};/g)) found.add(mark);
  return found;
}
const filesOf = (folder: string) => readdirSync(folder).map((name) => join(folder, name));

describe('erasing all deleted rows', () => {
  it('leaves no deleted or overwritten bytes in any file', async () => {
    const opened = await temporaryStore();
    const { store, file } = opened;
    try {
      const first = await churn(store, 7, 1500);
      const before = marksIn(filesOf(dirname(file)));
      assert(first.dead.some((mark) => before.has(mark)));
      assert.equal(await store.eraseAll(), 'erased');
      assert.deepEqual(marksIn(filesOf(dirname(file))), first.live);
      const rows = await store.scan('object', '', { limit: 10_000 });
      assert.equal(rows.length, first.live.size);
    } finally {
      await opened.destroy();
    }
  });

  it('waits for a read snapshot, which reads old pages', async () => {
    const opened = await temporaryStore();
    const { store, file } = opened;
    try {
      const { live } = await churn(store, 11, 400);
      const readSnapshot = await store.readSnapshot();
      const erasing = store.eraseAll();
      assert((await readSnapshot.next()).length > 0);
      await readSnapshot.close();
      assert.equal(await erasing, 'erased');
      assert.deepEqual(marksIn([file, `${file}-wal`]), live);
    } finally {
      await opened.destroy();
    }
  });

  it('answers reads while it runs, and then the writes, read snapshots and erasures that came meanwhile', async (t) => {
    const { store, file, destroy } = await temporaryStore();
    t.after(destroy);
    await store.commit({ put: [row('a', 1, 'MARK0000001;')] });
    // The erasure cannot end before this reader does.
    using reader = new DatabaseSync(file, { readOnly: true });
    reader.exec('BEGIN; SELECT * FROM row');
    const ended: string[] = [];
    const track = <T>(name: string, work: Promise<T>) => work.finally(() => ended.push(name));
    const erasing = track('erase', store.eraseAll());
    for (let reads = 0; reads < 3; reads += 1) assert.equal((await store.get('key', 'a'))?.version, 1);
    const later = Promise.all([
      track('delete', store.commit({ delete: [{ table: 'key', id: 'a', version: 1 }] })),
      track('readSnapshot', store.readSnapshot()).then(async (readSnapshot) => {
        assert.deepEqual(await readSnapshot.next(), []);
        await readSnapshot.close();
      }),
      track('erase again', store.eraseAll()),
    ]);
    assert.equal((await store.get('key', 'a'))?.version, 1);
    assert.deepEqual(ended, []);
    reader.exec('COMMIT');
    await Promise.all([erasing, later]);
    assert.deepEqual(marksIn(filesOf(dirname(file))), new Set());
  });

  it('fails alone if it cannot open its files', async (t) => {
    const { store, file, destroy } = await temporaryStore();
    t.after(destroy);
    await store.commit({ put: [row('a')] });
    renameSync(dirname(file), `${dirname(file)}.away`);
    const erasing = store.eraseAll().finally(() => renameSync(`${dirname(file)}.away`, dirname(file)));
    await assert.rejects(erasing, isCode('unavailable'));
    await store.commit({ put: [row('b')] });
    assert.equal(await store.eraseAll(), 'erased');
  });

  it('ends before the store closes', async (t) => {
    const { store, destroy } = await temporaryStore();
    t.after(destroy);
    const erasing = store.eraseAll();
    await store.position();
    await store.close();
    assert.equal(await erasing, 'erased');
  });
});

describe('the change feed', () => {
  it('keeps the configured history, and reports positions that are too old', async () => {
    const opened = await temporaryStore({ keepChanges: 100 });
    const { store } = opened;
    try {
      const bytes = Buffer.from('x');
      await Promise.all(
        Array.from({ length: 2050 }, (_, i) =>
          store.commit({ put: [{ table: 'key', id: `k${i}`, version: 1, content: bytes, mac: bytes }] }),
        ),
      );
      await assert.rejects(store.changes('500', 10), isCode('pruned'));
      await assert.rejects(store.changes('0', 10), isCode('pruned'));
      const kept = await store.changes('1950', 10_000);
      assert.equal(kept.length, 100);
      assert.equal(kept.at(-1)?.position, '2050');
    } finally {
      await opened.destroy();
    }
  });
});
