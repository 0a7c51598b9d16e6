import assert from 'node:assert/strict';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { openSqliteStore } from '../../../src/platform/database/sqlite/store.ts';
import { waitFor } from '../../support/polling.ts';
import { damageIndexEntry, findPage, overwrite, ROW_INDEX } from '../../support/sqlite-pages.ts';
import { temporaryFolder } from '../audit/sample.ts';
import { row } from './fixtures.ts';

async function setUp(t: TestContext) {
  const path = join(await temporaryFolder(t), 'db');
  const open = async () => {
    const store = await openSqliteStore(path);
    t.after(() => store.close());
    return store;
  };
  const store = await open();
  await store.commit({ put: ['first', 'second', 'third'].map((id) => row(id, 1, id, 'note')) });
  return { path, store, open };
}

test('a damaged index is found, and reported across restarts until the check passes', async (t) => {
  const { path, store, open } = await setUp(t);
  await Promise.all([store.verify(), store.commit({ put: [row('fourth', 1, '', 'note')] }), store.erase()]);
  assert.equal(store.damage(), undefined);
  const intact = findPage(path, ROW_INDEX, 'notesecond');
  damageIndexEntry(path, 'notesecond');

  await assert.rejects(store.verify(), { code: 'corrupt', message: /missing from index/ });
  assert.equal((await store.get('note', 'first'))?.version, 1);
  await store.close();

  const restarted = await open();
  assert.match(restarted.damage() ?? '', /missing from index/);
  overwrite(path, intact.offset, intact.bytes);
  await restarted.verify();
  await restarted.close();
  assert.equal((await open()).damage(), undefined);
});

test('corruption that a query runs into is reported without a check', async (t) => {
  const { path, store } = await setUp(t);
  const { offset, bytes } = findPage(path, 'row', 'second');
  overwrite(path, offset, Buffer.alloc(bytes.length));
  await assert.rejects(store.get('note', 'second'), { code: 'corrupt' });
  assert.match(store.damage() ?? '', /malformed/);
  // The store writes this file in the background, which must not overlap with the removal of the folder.
  await waitFor('the marker of the damage', () => existsSync(`${path}-damaged`));
});

test('a damaged file header leads to the restore command', async (t) => {
  const { path, store, open } = await setUp(t);
  await store.close();
  const intact = readFileSync(path);
  // These are the schema format, the text encoding, a newer and an older schema, and the application id.
  for (const [at, mask] of [
    [47, 8],
    [59, 2],
    [62, 1],
    [63, 8],
    [68, 1],
  ] as const) {
    writeFileSync(path, intact.with(at, intact.readUInt8(at) ^ mask));
    await assert.rejects(open(), /lockholm backup restore/, `byte ${at}`);
  }
});

test('closing during a check leaves no write-ahead log', async (t) => {
  const { path, store } = await setUp(t);
  const check = store.verify();
  await store.position();
  await Promise.allSettled([check, store.close()]);
  assert.equal(existsSync(`${path}-wal`), false);
});
