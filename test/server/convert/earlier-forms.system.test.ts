/**
 * Data from before version 0.3.0 gets one sentence and is left as it is:
 * docs/internals/decisions/compatibility.md.
 */
import assert from 'node:assert/strict';
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { EarlierFormError, earlierFormMessage } from '../../../src/base/earlier-form.ts';
import { storePath } from '../../../src/base/files/data-files.ts';
import { refuseEarlierFiles, refuseEarlierFolder } from '../../../src/server/convert/earlier-folder.ts';
import { openSqliteStore } from '../../../src/server/platform/database/sqlite/store.ts';
import { lockholm } from '../../support/command-line.ts';
import { unpackVector } from '../../support/unpack-vector.ts';
import { temporaryFolder } from '../platform/audit/sample.ts';
import { row } from '../platform/database/fixtures.ts';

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

async function expectRefusal(folder: string, what: string, args: readonly string[]): Promise<void> {
  const before = await contentsOf(folder);
  const { code, stdout, stderr } = await lockholm(args);
  assert.deepEqual(
    [code, stdout, stderr],
    [1, '', `lockholm: ${earlierFormMessage(what)}\n`],
    args.join(' '),
  );
  assert.deepEqual(await contentsOf(folder), before, args.join(' '));
}

for (const [name, origin] of Object.entries({
  upgraded: 'of commit 3af76ff0',
  killed: 'of a killed server, with its earlier schema only in the log of SQLite,',
}))
  test(`a folder ${origin} is refused and unchanged`, async (t) => {
    const data = (await unpackVector(t, 'earlier-forms'))(name);
    for (const command of ['serve --listen 127.0.0.1:0', 'audit repair --yes', 'audit tail', 'audit verify'])
      await expectRefusal(data, `the data folder ${data}`, [...command.split(' '), '--data', data]);
  });

test('a backup of commit 3af76ff0, or an older one, is not restored', async (t) => {
  const path = await unpackVector(t, 'earlier-forms');
  for (const backup of [path('upgraded-backup'), path('backup')])
    await expectRefusal(path(''), `the backup ${backup}`, [
      'backup',
      'restore',
      backup,
      '--data',
      path('new'),
      '--json',
    ]);
  await expectRefusal(path(''), `the backup ${path('backup')}`, ['backup', 'verify', path('backup')]);
});

test('the store itself refuses an earlier schema', async (t) => {
  const data = (await unpackVector(t, 'earlier-forms'))('upgraded');
  await assert.rejects(openSqliteStore(storePath(data)), { code: 'earlier-schema' });
});

test('the folder of a node that 0.3.0 has not converted is refused, and that of a host is not', async (t) => {
  const check = async (...files: readonly string[]) => {
    const data = await temporaryFolder(t);
    for (const file of files) await writeFile(join(data, file), '');
    await refuseEarlierFolder(data);
  };
  await assert.rejects(check('tree-heads.json'), EarlierFormError);
  await assert.rejects(check('last-commit', 'front-lock.db'), EarlierFormError);
  await check('last-commit', 'lock.db');
});

test('a row that 0.3.0 has not converted is named, and does not stop the commands that read the log', async (t) => {
  for (const table of ['last-usage', 'row-states']) {
    const data = await temporaryFolder(t);
    const store = await openSqliteStore(storePath(data));
    await store.commit({ put: [row('left', 1, '{}', table)] });
    await store.close();
    await assert.rejects(refuseEarlierFolder(data), new RegExp(`its row ${table} left was forged`));
    await refuseEarlierFiles(data);
  }
});
