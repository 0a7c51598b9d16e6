/** Backups and folders that earlier versions left. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { dropRemovedFolder } from '../../src/backup/legacy/removed-folder.ts';
import { restoreBackup } from '../../src/backup/restore/restore.ts';
import { DAY_MS } from '../../src/core/clock.ts';
import { openRows } from '../../src/platform/database/rows.ts';
import type { Table } from '../../src/platform/database/table.ts';
import { contentFile, type ObjectRow, objectTable } from '../../src/services/s3/model/rows.ts';
import { setUp, unpackVector } from './fixture.ts';

async function oldBackup(t: TestContext, table: Table<object> = objectTable) {
  const path = await unpackVector(t, 'manifest');
  const options = { backup: path('backup'), data: path('data'), objects: path('objects'), tables: [table] };
  return { path, restore: () => restoreBackup(options) };
}

test('a backup with a changed, truncated, missing or foreign file is refused', async (t) => {
  const { path, restore } = await oldBackup(t);
  for (const name of [
    'store.db',
    'manifest.mac',
    'journal/000000000000.log',
    'journal/000000000000.bodies',
  ]) {
    const file = path(`backup/${name}`);
    const bytes = await readFile(file);
    for (const damaged of [bytes.with(20, ~bytes.readUInt8(20)), bytes.subarray(0, 20), undefined]) {
      await (damaged ? writeFile(file, damaged) : rm(file));
      await assert.rejects(restore(), { code: 'damaged', message: new RegExp(name) });
    }
    await writeFile(file, bytes);
  }
  await writeFile(path('backup/journal/note'), '');
  await assert.rejects(restore(), { code: 'damaged', message: /journal\/note/ });
  assert.ok(!existsSync(path('data')));
});

test('a manifest that is too new, cut short or has hostile names is refused', async (t) => {
  const { path, restore } = await oldBackup(t);
  const manifest = await readFile(path('backup/manifest.json'), 'utf8');
  for (const [text, message] of [
    [manifest.replace('"format":2', '"format":3'), /has format 3/],
    [manifest.slice(0, 50), /is not JSON/],
    [manifest.replace('"node-', '"\\u001b[2J'), /is incomplete/],
    [manifest.replace('"store.db"', '"../seal"'), /is incomplete/],
  ] as const) {
    await writeFile(path('backup/manifest.json'), text);
    await assert.rejects(restore(), message);
  }
});

test('a restore overwrites nothing, and names the objects that the copy lacks', async (t) => {
  const { path, restore } = await oldBackup(t);
  await mkdir(path('data/mine'), { recursive: true });
  await assert.rejects(restore(), { code: 'target' });
  assert.deepEqual(await readdir(path('data')), ['mine']);
  for (const name of ['data/mine', 'objects/removed']) await rm(path(name), { recursive: true });
  assert.deepEqual((await restore()).losses, ['the content of object files/large is missing']);
});

test('parts that cannot be checked are not reported as restored', async (t) => {
  const files = { of: (row: ObjectRow) => [{ ...contentFile(row), isList: true }] };
  const { restore } = await oldBackup(t, { ...objectTable, files });
  assert.match((await restore()).losses.join(), /2 not checked.*lockholm storage check/);
});

test('objects/removed is deleted after a complete snapshot, or seven days after it was found', async (t) => {
  const { store, source } = await setUp(t);
  const rows = await openRows(store, source.authenticator);
  const folder = join(source.data, 'objects/removed');
  const isKept = async (day: number, hasSnapshot: boolean) => {
    await mkdir(join(folder, '1'), { recursive: true });
    await dropRemovedFolder(source.data, rows, day * DAY_MS, hasSnapshot);
    return existsSync(folder);
  };
  assert.equal(await isKept(100, true), false);
  assert.equal(await isKept(100, false), true);
  assert.equal(await isKept(106, false), true);
  assert.equal(await isKept(107, false), false);
});
