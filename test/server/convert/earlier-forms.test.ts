/** Data from before commit 3af76ff0 gets one sentence and is left as it is: docs/internals/decisions/compatibility.md. */
import assert from 'node:assert/strict';
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { EarlierFormError, earlierFormMessage } from '../../../src/base/earlier-form.ts';
import { journalPath, storePath } from '../../../src/base/files/data-files.ts';
import { FIRST_ACCOUNT } from '../../../src/base/ids.ts';
import { ArchiveWriter } from '../../../src/server/backup/repository/archive.ts';
import { folderRepository } from '../../../src/server/backup/repository/folder.ts';
import { pointName } from '../../../src/server/backup/repository/repository.ts';
import { planRestore } from '../../../src/server/backup/restore/plan.ts';
import { restoreBackup } from '../../../src/server/backup/restore/restore.ts';
import { refuseEarlierFiles, refuseEarlierFolder } from '../../../src/server/convert/earlier-folder.ts';
import { markSearched, newStoreMark, refuseEarlierRows } from '../../../src/server/convert/earlier-rows.ts';
import { allTables } from '../../../src/server/operator/subsystems.ts';
import { openRows } from '../../../src/server/platform/database/rows.ts';
import { openSqliteStore } from '../../../src/server/platform/database/sqlite/store.ts';
import { lockholm } from '../../support/command-line.ts';
import { unpackVector } from '../../support/unpack-vector.ts';
import { hex, readVectors } from '../../support/vectors.ts';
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

/** Only this row shows that the upgraded folder is older than its schema. */
const EARLIER_ROW = 'object files/small';

async function expectRefusal(folder: string, what: string, args: readonly string[]): Promise<void> {
  const row = what.includes('/upgraded') ? EARLIER_ROW : undefined;
  const before = await contentsOf(folder);
  const { code, stdout, stderr } = await lockholm(args);
  assert.deepEqual(
    [code, stdout, stderr],
    [1, '', `lockholm: ${earlierFormMessage(what, row)}\n`],
    args.join(' '),
  );
  assert.deepEqual(await contentsOf(folder), before, args.join(' '));
}

for (const [name, history] of Object.entries({
  stopped: 'after a stop',
  killed: 'after a kill, with its schema only in the log of SQLite',
  upgraded: 'that commit 3af76ff0 upgraded',
}))
  test(`a folder of commit 0e84af8 ${history} is refused and unchanged`, async (t) => {
    const data = (await unpackVector(t, 'earlier-forms'))(name);
    const readers = name === 'upgraded' ? [] : ['audit tail', 'audit verify'];
    for (const command of ['serve --listen 127.0.0.1:0', 'audit repair --yes', ...readers])
      await expectRefusal(data, `the data folder ${data}`, [...command.split(' '), '--data', data]);
  });

test('a backup of commit 0e84af8, or of a folder that it began, is not restored', async (t) => {
  const path = await unpackVector(t, 'earlier-forms');
  for (const backup of [path('backup'), path('upgraded-backup')])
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

test('a point of an earlier schema is not restored', async (t) => {
  const path = await unpackVector(t, 'backup-repository');
  const repository = folderRepository(path('backup'));
  const { summary, hash } = (await planRestore(repository)).target;
  const point = { ...summary, number: summary.number + 1, previous: hash, hasChanges: true, schema: 8 };
  await new ArchiveWriter(repository, pointName(point.number)).publish(point, {
    authenticate: async () => [Buffer.alloc(33)],
  });
  await assert.rejects(
    restoreBackup({ backup: path('backup'), data: path('new'), tables: [] }),
    EarlierFormError,
  );
});

test('the store itself refuses an earlier schema', async (t) => {
  const data = (await unpackVector(t, 'earlier-forms'))('stopped');
  await assert.rejects(openSqliteStore(storePath(data)), { code: 'earlier-schema' });
});

test('a folder whose journal begins with a segment of version 1 is refused', async (t) => {
  const { versions } = readVectors<{ versions: Record<string, Record<string, string>> }>('journal-segments');
  const check = async (version: number) => {
    const data = await temporaryFolder(t);
    await mkdir(journalPath(data));
    for (const [name, bytes] of Object.entries(versions[version] ?? {}))
      await writeFile(join(journalPath(data), name), hex(bytes));
    await refuseEarlierFolder(data);
  };
  await assert.rejects(check(1), EarlierFormError);
  await check(2);
});

test('a folder that still keeps the content of deleted objects is refused', async (t) => {
  const data = await temporaryFolder(t);
  await mkdir(join(data, 'objects', 'removed'), { recursive: true });
  await assert.rejects(refuseEarlierFolder(data), EarlierFormError);
});

const MARK = ['setting', 'policy-enforcement', { since: 0 }] as const;
const object = { generation: '', gmac: '', earlier: [] };
const hsmBackup = { hostOpens: false, changes: {} };

/** The table and id of a row, its current form, and an earlier one. */
const forms: readonly (readonly [string, string, object, object])[] = [
  ['row-states', 'root', { digest: '' }, {}],
  ['bucket', 'a', { hasDefaultEncryption: false }, {}],
  ['object', 'a', object, { ...object, gmac: undefined }],
  ['object', 'b', object, { ...object, earlier: undefined }],
  ['object-version', 'a', { modified: 0 }, { generation: '' }],
  ['upload-part', 'a', { gmac: '' }, {}],
  ['volume', 'a', {}, { attachment: {} }],
  ['key', 'a', { inStore: { heldSince: 0 } }, { inStore: {} }],
  ['key', 'b', { manager: 'CUSTOMER', policy: '"auto-ebs-1"' }, { manager: 'AWS', policy: '"auto-ebs-1"' }],
  ['lineage', 'a', { arrival: {} }, { arrival: { from: {} } }],
  ['lineage', 'b', { clusterId: '', handle: 1 }, { clusterId: '' }],
  ['export-receipt', 'a', { from: { handle: 1 } }, { from: {} }],
  ['hsm-backup', 'a', { content: hsmBackup }, { content: { ...hsmBackup, hostOpens: undefined } }],
  ['hsm-backup', 'b', {}, { content: { ...hsmBackup, changes: undefined } }],
  ['backup', 'a', { holds: {} }, { holds: { hsmBackups: [] } }],
  ['journal-segment', 'a', { version: 2 }, { version: 1 }],
  ['declaration', 'a', { event: '' }, {}],
];

async function storeWith(
  t: Parameters<typeof temporaryFolder>[0],
  ...rows: (readonly [string, string, object])[]
) {
  const store = await openSqliteStore(storePath(await temporaryFolder(t)));
  t.after(() => store.close());
  await store.commit({ put: rows.map(([table, id, value]) => row(id, 1, JSON.stringify(value), table)) });
  return store;
}

test('each earlier form of a row is refused, and its current form is not', async (t) => {
  for (const [table, id, current, earlier] of forms) {
    assert.ok(
      allTables.some(({ name }) => name === table),
      table,
    );
    await refuseEarlierRows(await storeWith(t, MARK, [table, id, current]), table);
    await assert.rejects(
      refuseEarlierRows(await storeWith(t, MARK, [table, id, earlier]), table),
      EarlierFormError,
      table,
    );
  }
});

test('a store whose root users were exempt from policies is refused', async (t) => {
  const account = ['account', FIRST_ACCOUNT, {}] as const;
  await assert.rejects(refuseEarlierRows(await storeWith(t, account), ''), EarlierFormError);
  await refuseEarlierRows(await storeWith(t, account, MARK), '');
});

test('a first account that another node is committing is not mistaken for an earlier form', async (t) => {
  const store = await storeWith(t);
  const put = [row(FIRST_ACCOUNT, 1, '{}', 'account'), row(MARK[1], 1, '{}', 'setting')];
  const get: typeof store.get = async (table, id) => {
    const found = await store.get(table, id);
    if (put.length > 0) await store.commit({ put: put.splice(0) });
    return found;
  };
  await refuseEarlierRows({ get, scan: (...range) => store.scan(...range) }, '');
});

test('a removed row is named as possible tampering, and does not stop the commands that read the log', async (t) => {
  const data = await temporaryFolder(t);
  await mkdir(journalPath(data));
  const store = await openSqliteStore(storePath(data));
  await store.commit({ put: [row(FIRST_ACCOUNT, 1, '{}', 'account')] });
  await store.close();
  await assert.rejects(refuseEarlierFolder(data), /its row setting policy-enforcement was tampered with/);
  await refuseEarlierFiles(data);
});

test('a store that is new, or was searched once, is not searched again', async (t) => {
  const authenticator = { authenticate: async () => [Buffer.alloc(33)], verify: async () => [true] };
  const [searched, begun] = [await storeWith(t, MARK), await storeWith(t)];
  await markSearched(await openRows(searched, authenticator));
  await (await openRows(begun, authenticator)).commit(newStoreMark(0));
  for (const store of [searched, begun])
    await refuseEarlierRows(
      { get: (table, id) => store.get(table, id), scan: () => assert.fail('searched') },
      '',
    );
});
