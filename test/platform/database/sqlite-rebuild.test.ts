import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { dirname, join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { type TestContext, test } from 'node:test';
import { databasePath } from '../../../src/base/files/data-files.ts';
import { openDatabase } from '../../../src/platform/database/sqlite/database.ts';
import { newestSchema, pragma, schemaOf } from '../../../src/platform/database/sqlite/migrate.ts';
import { PADDING_BYTES, PAGE_SIZE } from '../../../src/platform/database/sqlite/padding.ts';
import { openSqliteStore } from '../../../src/platform/database/sqlite/store.ts';
import { findStartProblems } from '../../../src/server/supervisor/check.ts';
import { loadSettings } from '../../../src/settings/settings.ts';
import { failingWith, replaceBuiltin } from '../../support/replace-builtin.ts';
import { temporaryFolder } from './temporary.ts';

const DELETED = 'a deleted secret';

/** Returns a store with the wrong page size, a secret, the remains of another, and rows of objects. */
async function alteredStore(t: TestContext, objects = 100): Promise<string> {
  const folder = await temporaryFolder();
  t.after(folder.remove);
  const path = join(folder.path, 'store.db');
  fs.copyFileSync(join(import.meta.dirname, '../../vectors/store/schema-16.db'), path);
  fs.chmodSync(path, 0o600);
  using db = new DatabaseSync(path);
  db.exec(`
    PRAGMA journal_mode = DELETE; PRAGMA page_size = 2048; VACUUM;
    WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${objects})
    INSERT INTO row (tbl, id, version, content, mac) SELECT 'object', 'bucket/' || i, i, randomblob(40), randomblob(33) FROM n;
    INSERT INTO row (tbl, id, version, content, mac) VALUES ('material', 'kept', 1, randomblob(300), randomblob(33));
    PRAGMA secure_delete = OFF;
    INSERT INTO row (tbl, id, version, content, mac) VALUES ('material', 'gone', 1, CAST('${DELETED}' AS BLOB), x'00');
    DELETE FROM row WHERE id = 'gone'`);
  return path;
}

function read(path: string) {
  using db = new DatabaseSync(path, { readOnly: true });
  const rows = db.prepare(
    "SELECT group_concat(concat_ws(' ', tbl, id, version, hex(content), hex(mac)) ORDER BY tbl, id) AS text FROM row",
  );
  return { schema: schemaOf(db), rows: rows.get()?.text };
}

const hasCopy = (path: string): boolean => fs.existsSync(`${path}.new`);

test('a rebuild keeps every row, pads the secrets, erases deleted ones and reports its progress', async (t) => {
  const path = await alteredStore(t, 25_000);
  const { rows } = read(path);
  assert.ok(fs.readFileSync(path).includes(DELETED));
  const reported: number[] = [];
  const open = async () =>
    (await openSqliteStore(path, { onRebuild: (each) => reported.push(each) })).close();
  await open();
  await open();
  assert.deepEqual(reported, [0, 39, 79, 100]);
  assert.deepEqual(fs.readdirSync(dirname(path)), ['store.db']);
  assert.ok(!fs.readFileSync(path).includes(DELETED));
  assert.deepEqual(read(path), { schema: newestSchema(), rows });
  using db = new DatabaseSync(path);
  const padded = db.prepare(
    "SELECT tbl, length(padding) AS bytes FROM row WHERE padding != x'' ORDER BY tbl",
  );
  assert.deepEqual(
    padded.all().map(({ tbl, bytes }) => [tbl, bytes]),
    ['domain', 'material'].map((table) => [table, PADDING_BYTES]),
  );
});

test('a kill during a rebuild leaves the old database, and the next start rebuilds it', async (t) => {
  const path = await alteredStore(t, 15_000);
  const before = read(path);
  const child = join(import.meta.dirname, 'children/killed-rebuild.ts');
  assert.equal(spawnSync(process.execPath, [child, path]).signal, 'SIGKILL');
  assert.ok(hasCopy(path));
  assert.deepEqual(read(path), before);
  openDatabase(path).close();
  assert.ok(!hasCopy(path));
  assert.deepEqual(read(path), { ...before, schema: newestSchema() });
});

test('a rebuild writes no rollback journal, which after a kill would stop every start', async (t) => {
  const path = await alteredStore(t);
  {
    using db = new DatabaseSync(path);
    db.exec('PRAGMA journal_mode = WAL');
  }
  // SQLite sees no journal here, and cannot create one.
  fs.symlinkSync('missing/journal', `${path}-journal`);
  using db = openDatabase(path);
  assert.equal(schemaOf(db), newestSchema());
  assert.equal(db.prepare('PRAGMA journal_mode').get()?.journal_mode, 'wal');
});

test('a rebuild includes the commits that a kill has left in the WAL', async (t) => {
  const source = await alteredStore(t);
  const path = join(dirname(source), 'killed.db');
  using db = new DatabaseSync(source);
  db.exec(
    "PRAGMA journal_mode = WAL; INSERT INTO row (tbl, id, version, content, mac) VALUES ('key', 'late', 1, x'01', x'02')",
  );
  for (const suffix of ['', '-wal']) fs.copyFileSync(source + suffix, path + suffix);
  openDatabase(path).close();
  assert.match(String(read(path).rows), /key late 1 01 02/);
});

test('a rebuild does not begin without space for the copy', async (t) => {
  const path = await alteredStore(t);
  const before = fs.readFileSync(path);
  const space = { ...fs.statfsSync(dirname(path)), bsize: 4096, bavail: 1024 };
  using _disk = replaceBuiltin(fs, 'statfsSync', () => space);
  assert.throws(() => openDatabase(path), { code: 'full', message: /needs 5 MiB.* has 4 MiB free/ });
  assert.deepEqual(fs.readFileSync(path), before);
});

test('`serve --check` names the missing space beforehand, and counts an unfinished copy as free', async (t) => {
  const source = await alteredStore(t);
  const data = dirname(source);
  fs.renameSync(source, databasePath(data));
  const space = { ...fs.statfsSync(data), bsize: 4096, bavail: 1024 };
  using _disk = replaceBuiltin(fs, 'statfsSync', () => space);
  const check = async () =>
    (await findStartProblems(loadSettings({ flags: { data }, env: {}, cwd: data }))).join();
  assert.match(await check(), /needs 5 MiB.* has 4 MiB free/);
  fs.writeFileSync(`${databasePath(data)}.new`, Buffer.alloc(1024 * 1024, 1));
  assert.doesNotMatch(await check(), /MiB free/);
});

test('a rebuild that fails removes its copy', async (t) => {
  const path = await alteredStore(t);
  const before = read(path);
  using _rename = replaceBuiltin(fs, 'renameSync', failingWith('EIO'));
  assert.throws(() => openDatabase(path), { code: 'EIO' });
  assert.ok(!hasCopy(path));
  assert.deepEqual(read(path), before);
});

test('a database is not replaced under a command that reads it', async (t) => {
  const path = await alteredStore(t);
  using reader = new DatabaseSync(path);
  reader.exec('PRAGMA journal_mode = WAL; SELECT * FROM meta');
  await assert.rejects(openSqliteStore(path), { code: 'unavailable', message: /another process/ });
  assert.equal(pragma(reader, 'page_size'), 2048);
});

for (const setting of ['page_size = 8192', 'auto_vacuum = FULL'])
  test(`a database with ${setting}, in which padding would not work, is copied too`, async (t) => {
    const path = await alteredStore(t);
    {
      using db = openDatabase(path);
      db.exec(`PRAGMA journal_mode = DELETE; PRAGMA ${setting}; VACUUM`);
      assert.notDeepEqual([pragma(db, 'page_size'), pragma(db, 'auto_vacuum')], [PAGE_SIZE, 0]);
    }
    const before = read(path);
    using db = openDatabase(path);
    assert.deepEqual([pragma(db, 'page_size'), pragma(db, 'auto_vacuum')], [PAGE_SIZE, 0]);
    assert.deepEqual(read(path), before);
  });
