import assert from 'node:assert/strict';
import fs from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { openDatabase } from '../../../src/platform/database/sqlite/database.ts';
import { failingWith, replaceBuiltin } from '../../support/replace-builtin.ts';
import { temporaryFolder } from './temporary.ts';

test('a start rewrites and syncs the log that it finds before it changes the database, and then empties it', async (t) => {
  const folder = await temporaryFolder();
  t.after(folder.remove);
  const [path, crashed] = [join(folder.path, 'store.db'), join(folder.path, 'crashed.db')];
  using running = openDatabase(path);
  running.exec("INSERT INTO row (tbl, id, version, mac, content) VALUES ('key', 'a', 1, x'', x'')");
  for (const suffix of ['', '-wal']) fs.copyFileSync(path + suffix, crashed + suffix);
  {
    const write = t.mock.fn(fs.writeSync);
    using _write = replaceBuiltin(fs, 'writeSync', write);
    using _sync = replaceBuiltin(fs, 'fsyncSync', failingWith('EIO'));
    assert.throws(() => openDatabase(crashed), { errcode: 1034 });
    assert.equal(write.mock.calls[0]?.result, fs.statSync(`${crashed}-wal`).size);
    assert.equal(fs.statSync(crashed).size, fs.statSync(path).size);
  }
  using db = openDatabase(crashed);
  assert.equal(fs.statSync(`${crashed}-wal`).size, 0);
  assert.equal(db.prepare('SELECT id FROM row').get()?.id, 'a');
});
