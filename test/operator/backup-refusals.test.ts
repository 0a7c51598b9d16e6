import assert from 'node:assert/strict';
import { cp, mkdir, readdir, readFile, rm, truncate, writeFile } from 'node:fs/promises';
import { describe, it } from 'node:test';
import { checkBackup } from '../../src/operator/backup/check.ts';
import { restoreBackup } from '../../src/operator/backup/restore.ts';
import {
  clock,
  filesIn,
  folder,
  lose,
  node,
  path,
  replaceEngines,
  restore,
  start,
  startNodeForEachTest,
} from './backup-fixture.ts';
import { backUp, call, createKey } from './node.ts';

describe('backups', () => {
  startNodeForEachTest();

  it('are refused when anything in them was changed', async () => {
    await createKey(node);
    await backUp(node, path('backup'));
    const files = (await filesIn(path('backup'))).filter((file) => !file.endsWith('manifest.mac'));
    assert.ok(files.length > 3);
    for (const file of files) {
      const content = await readFile(file);
      const middle = Math.floor(content.length / 2);
      const changed = Buffer.from(content);
      changed[middle] = (changed[middle] ?? 0) ^ 1;
      await writeFile(file, changed);
      await assert.rejects(checkBackup(path('backup')), { name: 'BackupError', code: 'damaged' }, file);
      await truncate(file, middle);
      await assert.rejects(checkBackup(path('backup')), { code: 'damaged' }, file);
      await rm(file);
      await assert.rejects(restore(), { code: 'damaged' }, file);
      await writeFile(file, content);
    }
    await writeFile(path('backup/journal/note'), 'a file more');
    await assert.rejects(checkBackup(path('backup')), { code: 'damaged', message: /journal\/note/ });
    assert.equal((await readdir(folder.path)).includes('restored'), false);
  });

  it('are refused by the first start when files and manifest were changed together', async () => {
    await backUp(node, path('backup'));
    const manifest = await readFile(path('backup/manifest.json'), 'utf8');
    await writeFile(
      path('backup/manifest.json'),
      manifest.replace('"lockholm":"0.0.0"', '"lockholm":"0.0.1"'),
    );
    await checkBackup(path('backup'));
    await lose();
    await restore();
    await assert.rejects(start('restored'), { name: 'BackupError', code: 'damaged', message: /was changed/ });
  });

  it('are refused by the first start if their database was replaced by an older one', async () => {
    await node.store.backup(path('older.db'));
    await node.domain.rotate();
    await backUp(node, path('backup'));
    await lose();
    await restore();
    await cp(path('older.db'), path('restored/lockholm.db'));
    await assert.rejects(start('restored'), {
      name: 'BackupError',
      code: 'damaged',
      message: /later database/,
    });
  });

  it('are refused if they come from a newer Lockholm, or have control characters in names', async () => {
    await backUp(node, path('backup'));
    const manifest = await readFile(path('backup/manifest.json'), 'utf8');
    await writeFile(path('backup/manifest.json'), manifest.replace('"format":2', '"format":3'));
    await assert.rejects(restore(), { code: 'newer' });
    await writeFile(path('backup/manifest.json'), manifest.replace('"node-1"', '"\\u001b[2J"'));
    await assert.rejects(restore(), { code: 'damaged', message: /manifest.json is incomplete/ });
  });

  it('are restored into an empty folder, and never over anything', async () => {
    await backUp(node, path('backup'));
    await mkdir(path('restored'));
    await writeFile(path('restored/mine'), 'x');
    await assert.rejects(restore(), { code: 'target' });
    assert.deepEqual(await readdir(path('restored')), ['mine']);
    await rm(path('restored/mine'));
    await restore();
    assert.ok((await readdir(path('restored'))).includes('restore.json'));
    await assert.rejects(restore(), { code: 'target' });
  });

  it('refuse a journal from another server, or one that ends before the backup', async () => {
    await backUp(node, path('backup'));
    await cp(path('data/journal'), path('journal'), { recursive: true });
    await createKey(node);
    await call(node, 'CreateKey', {});
    await backUp(node, path('later'));
    const other = restoreBackup({
      backup: path('later'),
      data: path('restored'),
      journal: path('journal'),
      clock,
    });
    await assert.rejects(other, { code: 'mismatch', message: /without --journal/ });
    await assert.rejects(restore(path('nothing')), { code: 'mismatch' });
    await lose();
    await rm(path('data'), { recursive: true });
    await replaceEngines();
    const stranger = await start('data');
    for (let i = 0; i < 10; i++) await call(stranger, 'CreateKey', {});
    await assert.rejects(restore(path('data/journal')), { code: 'mismatch', message: /not from the server/ });
  });
});
