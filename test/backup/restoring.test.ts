/** What a restore refuses, what it takes from a hostile repository, and what it leaves after a failure. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { IDENTITY_FILE, identityText } from '../../src/backup/repository/identity.ts';
import { findIdentityDamage } from '../../src/backup/repository/identity-check.ts';
import { numberedName, pointName } from '../../src/backup/repository/repository.ts';
import { endRestore } from '../../src/backup/restore/finish.ts';
import { type RestoreOptions, restoreBackup } from '../../src/backup/restore/index.ts';
import { lockPartialFolder, partialFolder } from '../../src/backup/restore/partial-folder.ts';
import { readPendingRestore, verifyRestored } from '../../src/backup/restore/pending-restore.ts';
import { TargetBucket } from '../../src/backup/restore/target-bucket.ts';
import { awaitsRestore } from '../../src/backup/restore/target-store.ts';
import { laterCallsPath, pendingRestorePath } from '../../src/base/files/data-files.ts';
import type { Database } from '../../src/platform/database/postgres/database.ts';
import { OLDEST_SCHEMA } from '../../src/platform/database/schema-version.ts';
import { newestSchema } from '../../src/platform/database/sqlite/migrate.ts';
import { defineTable, type FileRef, untypedTable } from '../../src/platform/database/table.ts';
import { MARKER_KEY } from '../../src/s3/index.ts';
import { temporaryFolder } from '../platform/audit/sample.ts';
import { HmacAuthenticator } from '../platform/database/hmac-authenticator.ts';
import { withFaults } from '../support/faults.ts';
import { createVolatileFolder } from '../support/power-cut.ts';
import { folderByHand, type Records } from './made-by-hand.ts';
import { useMemoryBucket } from './memory-bucket.ts';

const GENERATION = 'a'.repeat(32);
const OBJECT = `objects/aa/${GENERATION}`;
const SEGMENT = 'journal/000000000000.log';
const notes = defineTable<FileRef>({ ...untypedTable('note'), files: { of: (ref) => [ref] } });

const whole = (path: string): FileRef => ({ path, range: 'whole', isList: false });
const row = (table: string, id: string, value: object): Records[number] => [
  ['row', table, id, 1, ''],
  JSON.stringify(value),
];
const note = (path: string, more: Partial<FileRef> = {}) =>
  row(notes.name, path, { ...whole(path), ...more });
const answering = (...rows: object[]) => ({ name: 'db', query: async () => rows }) as unknown as Database;

async function backupOf(t: TestContext, ...records: Records) {
  const made = await folderByHand(t);
  await made.point(1, {}, records);
  const data = join(made.folder, 'data');
  const restore = (options: Partial<RestoreOptions> = {}) =>
    restoreBackup({ backup: made.backup, data, tables: [notes], ...options });
  async function refuses(options: Partial<RestoreOptions>, refusal: RegExp | object): Promise<void> {
    const before = await readdir(made.folder);
    await assert.rejects(restore(options), refusal);
    assert.deepEqual(await readdir(made.folder), before);
  }
  return { ...made, data, restore, refuses };
}

test('a target that is in use or cannot be created is refused, and unchanged', async (t) => {
  const { refuses, backup, folder, data } = await backupOf(t);
  await refuses({ data: backup }, /not empty: a backup is restored into a new folder/);
  await refuses({ data: join(folder, 'no/parent') }, /its parent must exist/);
  await refuses({ database: answering({}) }, /database db is not empty/);
  await refuses({ volumeData: backup }, /not empty: volumes are restored into a new folder/);
  await refuses({ volumeData: join(data, 'host') }, /a folder of its own/);
  using _lock = lockPartialFolder(data);
  await refuses({}, /another restore into \S+ is running/);
});

test('a restore records that it may lack declarations, unless it can read the last ones', async (t) => {
  for (const [options, later, mayLack] of [
    [{}, {}, undefined],
    [{ at: 1 }, {}, undefined],
    [{ isCopy: true }, {}, true],
    [{ at: 1 }, { seal: 2 }, true],
  ] as const) {
    const { restore, point } = await backupOf(t);
    await point(2, later);
    assert.equal(
      (await restore(options)).pendingRestore.mayLackFacts,
      mayLack,
      JSON.stringify([options, later]),
    );
  }
});

test('a restore that was killed can be run again', async (t) => {
  const { restore, folder, data } = await backupOf(t);
  await mkdir(join(folder, '.data.restoring'));
  await writeFile(join(folder, '.data.restoring/store.db'), 'half written');
  await writeFile(join(folder, '.data.restoring.lock'), '');
  await restore({});
  assert.ok(await readPendingRestore(data));
});

test('a restore that fails after it has filled the database says so, and can be finished', async (t) => {
  const { restore, data } = await backupOf(t);
  const committed: object[] = [];
  const database = {
    name: 'db',
    query: async () => committed,
    async transaction() {
      committed.push({ id: (await readPendingRestore(partialFolder(data)))?.id });
      await mkdir(join(data, 'obstacle'), { recursive: true });
    },
  } as unknown as Database;
  await assert.rejects(restore({ database }), /may already have the restored rows/);
  await rm(data, { recursive: true });
  await restore({ database });
  assert.deepEqual(committed, [{ id: (await readPendingRestore(data))?.id }]);
});

test('a backup for another seal, or of an unknown schema, is refused', async (t) => {
  const { refuses, point } = await backupOf(t);
  await refuses({ openSeal: () => Promise.reject(new Error('another seal')) }, /another seal/);
  for (const schema of [OLDEST_SCHEMA - 1, newestSchema() + 1]) {
    await point(1, { schema, lockholm: '1.2.3' });
    const message = new RegExp(`Lockholm 1.2.3 has format version ${schema},`);
    await refuses({}, { code: 'unknown-version', message });
  }
});

test('no flipped bit in the identity file looks like an unknown format', async (t) => {
  const { repository, backup } = await backupOf(t);
  const identity = Buffer.from(identityText('repo'));
  for (const [at, byte] of identity.entries())
    for (let bit = 0; bit < 8; bit++) {
      const flipped = identity.with(at, byte ^ (1 << bit));
      await writeFile(join(backup, IDENTITY_FILE), flipped);
      const isEarlierFormat = Buffer.from(identityText('repo', 4)).equals(flipped);
      const expected = isEarlierFormat ? undefined : `${IDENTITY_FILE} is damaged`;
      assert.equal(await findIdentityDamage(repository, 'repo'), expected);
    }
});

test('another format in the identity file is damage only if the newest point is intact', async (t) => {
  const { restore, refuses, repository, backup, point } = await backupOf(t);
  await writeFile(join(backup, IDENTITY_FILE), '{"format":6,"id":"repo"}\n');
  await writeFile(join(backup, pointName(2)), 'an archive with a later layout');
  await refuses({}, { code: 'unknown-version' });
  await assert.rejects(findIdentityDamage(repository, 'repo'), { code: 'unknown-version' });
  await point(2);
  assert.match((await restore()).losses.join(), /^repository.json is damaged$/);
});

test('nodes refuse a backup with anything that needs a disk, except the tiles of the log', async (t) => {
  const { refuses, point } = await backupOf(t);
  const nodes = { database: answering() };
  await point(1, { staleClusters: [{ clusterId: 'cluster-a' }] as never });
  await refuses(nodes, /has HSMs of the server's own machine \(cluster-a\)/);
  for (const [records, refusal] of [
    [[row('volume', 'a', { id: 'vol-a' })], /has volumes or snapshots \(vol-a\)/],
    [[note(OBJECT)], /has objects.*--objects/],
    [[note('tiles/a'), note('unknown/a')], /has the file of note unknown\/a/],
  ] as const) {
    await point(1, {}, records);
    await refuses(nodes, refusal);
  }
});

test('a snapshot that is exchanged during the restore fails it', async (t) => {
  const own = await backupOf(t);
  const other = await backupOf(t, note('notes/forged'));
  const [name] = await own.repository.list('snapshots');
  const chosen = t.mock.fn();
  const holder = (file: string) => (file === name && chosen.mock.callCount() > 0 ? other : own).repository;
  const repository = withFaults(own.repository, {
    size: (file) => holder(file).size(file),
    read: (file, at, size) => holder(file).read(file, at, size),
  });
  await own.refuses({ repository, chosen }, { message: `${name} is damaged` });
});

test('a recovery point cannot write a file outside the journal', async (t) => {
  const { refuses, restore, point, data } = await backupOf(t);
  const paths = ['../outside', 'seal', 'secrets/seal', 'tls/ca.pem'];
  for (const path of paths) {
    await point(1, { segments: [path] });
    await refuses({}, /invalid path/);
  }
  await point(
    1,
    {},
    paths.map((path) => [['range', path, 0], 'planted']),
  );
  await restore();
  for (const path of paths) assert.ok(!existsSync(join(data, path)), path);
});

test('a row cannot plant a seal or a certificate authority', async (t) => {
  const paths = ['seal', 'notes/../seal', 'tls/ca.pem', 'TLS/ca.pem'];
  const { restore, copy, data } = await backupOf(t, ...paths.map((path) => note(path)));
  for (const path of paths) await copy(path);
  assert.equal((await restore()).losses.length, paths.length);
  for (const path of paths) assert.ok(!existsSync(join(data, path)), path);
});

test('a part list is restored only if a row names it, and may only name files in its own folder', async (t) => {
  const { refuses, restore, archive, copy, data } = await backupOf(t, note('notes/list', { isList: true }));
  for (const path of ['notes/list', 'notes/part', 'notes/deleted']) await copy(path);
  const index = numberedName('content', 1, 'a');
  await archive(index, [[['list', 'notes/list', -1, [whole(SEGMENT)]]]]);
  await refuses({}, /the list of note notes\/list is damaged/);
  await archive(index, [
    [['range', 'notes/list', -1]],
    [['list', 'notes/other', -1, [whole('notes/deleted')]]],
    [['list', 'notes/list', -1, [whole('notes/part')]]],
  ]);
  await restore();
  assert.deepEqual(await readdir(join(data, 'notes')), ['list', 'part']);
});

test('only the ranges that rows name are restored, and reading stops once all are found', async (t) => {
  const { restore, archive, repository, data } = await backupOf(
    t,
    note('notes/pack', { range: { at: 0, size: 4 } }),
  );
  await archive(numberedName('ranges', 1, 'a'), [
    [['list', 'notes/pack', 0, []], 'list'],
    [['range', 'notes/pack', 4], 'gone'],
    [['range', 'notes/pack', 0], 'kept'],
  ]);
  const later = await archive(numberedName('ranges', 2, 'a'));
  const size = (name: string) => (name === later.name ? assert.fail('it reads on') : repository.size(name));
  await restore({ repository: withFaults(repository, { size }) });
  assert.equal(await readFile(join(data, 'notes/pack'), 'utf8'), 'kept');
});

for (const [what, later] of Object.entries({
  'need another seal': { seal: 2 },
  'have lost part of the journal': {
    journal: { first: 5, size: 5, lastEvent: '' },
  },
}))
  test(`a rollback does not list the undone calls if the later recovery points ${what}`, async (t) => {
    const { restore, point, data } = await backupOf(t);
    await point(2, later);
    await restore({ at: 1 });
    assert.ok(!existsSync(laterCallsPath(data)));
  });

test('an outage while the undone calls are read fails the rollback', async (t) => {
  const { refuses, repository } = await backupOf(t);
  const chosen = t.mock.fn();
  const size = (name: string) =>
    name === pointName(1) && chosen.mock.callCount() > 0
      ? Promise.reject(new Error('outage'))
      : repository.size(name);
  await refuses({ at: 1, chosen, repository: withFaults(repository, { size }) }, /outage/);
});

test('a prefix that another server owns, or claims concurrently, is refused and left unchanged', async (t) => {
  const { refuses } = await backupOf(t);
  const { settings: objectBucket, objects, faults } = useMemoryBucket(t);
  objects.set('content/theirs', Buffer.from('theirs'));
  await refuses({ objectBucket }, /Choose an unused prefix/);
  assert.deepEqual([...objects.keys()], ['content/theirs']);
  objects.clear();
  faults.before = () => objects.set(MARKER_KEY, Buffer.from('theirs'));
  await refuses({ objectBucket }, /Choose an unused prefix/);
  assert.deepEqual([...objects.keys()], [MARKER_KEY]);
});

test('a failure of the last upload fails the restore, which frees its prefix', async (t) => {
  const { refuses, copy } = await backupOf(t, note(OBJECT));
  await copy(OBJECT);
  const { settings: objectBucket, objects, faults } = useMemoryBucket(t);
  faults.before = (key) => assert.equal(key, MARKER_KEY, 'the store is full');
  await refuses({ objectBucket }, /the store is full/);
  assert.equal(objects.size, 0);
});

test('a failed upload stops the later ones', async (t) => {
  const { settings, faults } = useMemoryBucket(t);
  faults.before = () => assert.fail('the store is full');
  using bucket = new TargetBucket(settings, await temporaryFolder(t));
  await assert.rejects(async () => {
    for (let i = 0; i < 20; i++) await bucket.write(GENERATION, Buffer.from('text'));
  }, /the store is full/);
});

test('a restored folder survives a power cut, and so does the end of its first start', async (t) => {
  const { restore, copy } = await backupOf(t, note('notes/a'));
  await copy('notes/a');
  const { folder, cutPower } = await createVolatileFolder(t);
  const { pendingRestore } = await restore({ data: join(folder, 'data') });
  const left = join(cutPower(), 'data');
  assert.equal(await readFile(join(left, 'notes/a'), 'utf8'), 'notes/a');
  assert.deepEqual(await readPendingRestore(left), pendingRestore);
  await endRestore(pendingRestore, join(folder, 'data'));
  assert.equal(await readPendingRestore(join(cutPower(), 'data')), undefined);
});

test('the first start refuses forged proofs, missing proofs, and the database of another restore', async (t) => {
  const { restore, data } = await backupOf(t);
  const { pendingRestore } = await restore();
  await assert.rejects(verifyRestored(pendingRestore, new HmacAuthenticator()), /changed after it was made/);
  assert.equal(await awaitsRestore(data, answering({ id: pendingRestore.id })), false);
  await assert.rejects(awaitsRestore(data, answering({ id: 'another' })), /restore of another database/);
  for (const text of ['{', JSON.stringify({ ...pendingRestore, proofs: [] })]) {
    await writeFile(pendingRestorePath(data), text);
    await assert.rejects(readPendingRestore(data), /is damaged or from another version/);
  }
});
