/** Data that 0.5.0 has not upgraded is refused and unchanged: docs/internals/decisions/compatibility.md. */
import assert from 'node:assert/strict';
import { copyFile, mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { test } from 'node:test';
import { databasePath, journalPath, pendingRestorePath } from '../../../../src/base/files/data-files.ts';
import { refuseOldFolder } from '../../../../src/server/platform/database/old-folder.ts';
import { lockholm } from '../../../support/command-line.ts';
import { temporaryFolder } from '../audit/sample.ts';

/** Returns the name of everything below a folder, with the bytes of each file. */
async function contentsOf(folder: string) {
  const entries = await readdir(folder, { recursive: true, withFileTypes: true });
  const contents = new Map<string, Buffer | undefined>();
  for (const entry of entries) {
    const path = join(entry.parentPath, entry.name);
    contents.set(path, entry.isFile() ? await readFile(path) : undefined);
  }
  return contents;
}

const vectors = join(import.meta.dirname, '../../../vectors');
const REFUSAL = { code: 'earlier-schema' };

test('commands refuse a database of 0.4.0, name the release to run first, and change nothing', async (t) => {
  const folder = await temporaryFolder(t);
  const data = join(folder, 'data');
  await mkdir(journalPath(data), { recursive: true, mode: 0o700 });
  await copyFile(join(vectors, 'unsupported-schema-14.db'), databasePath(data));
  const before = await contentsOf(folder);
  for (const command of [
    'serve --listen 127.0.0.1:0',
    'serve --check',
    'audit repair --yes',
    'audit tail',
    'audit verify',
  ]) {
    const { code, stdout, stderr } = await lockholm([...command.split(' '), '--data', data]);
    assert.equal(code, command === 'serve --check' ? 2 : 1, command);
    assert.match(stdout + stderr, /Run Lockholm 0\.5\.0 \(commit 65b0df3d\) on it first/, command);
    assert.deepEqual(await contentsOf(folder), before, command);
  }
});

test('the schema is read from the write-ahead log of a killed server', async (t) => {
  const [running, killed] = [await temporaryFolder(t), await temporaryFolder(t)];
  using db = new DatabaseSync(databasePath(running));
  db.exec('PRAGMA journal_mode = WAL; PRAGMA user_version = 14');
  for (const suffix of ['', '-wal', '-shm'])
    await copyFile(databasePath(running) + suffix, databasePath(killed) + suffix);
  const before = await contentsOf(killed);
  await assert.rejects(refuseOldFolder(killed), REFUSAL);
  assert.deepEqual(await contentsOf(killed), before);
});

test('a backup of 0.3.0 that 0.5.0 has restored is refused until 0.5.0 has imported its audit log', async (t) => {
  const data = await temporaryFolder(t);
  await copyFile(join(vectors, 'store/schema-15.db'), databasePath(data));
  await writeFile(pendingRestorePath(data), '{}');
  await mkdir(journalPath(data));
  await refuseOldFolder(data);
  await writeFile(join(journalPath(data), '000000000000.log'), '');
  await assert.rejects(refuseOldFolder(data), REFUSAL);
});
