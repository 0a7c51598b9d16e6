/** Interrupts writing and pruning at every step, with a table that the backup code has never heard of. */
import assert from 'node:assert/strict';
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { DAY_MS } from '../../src/core/clock.ts';
import { checkJournal } from '../../src/operator/backup/legacy/journal-files.ts';
import { getBackup } from '../../src/operator/backup/record.ts';
import type { RepositoryAccess } from '../../src/operator/backup/repository/access.ts';
import { writeCopy } from '../../src/operator/backup/repository/copies.ts';
import { folderRepository, initRepository } from '../../src/operator/backup/repository/folder.ts';
import { restoreBackup } from '../../src/operator/backup/restore/restore.ts';
import { verifyRepository } from '../../src/operator/backup/verify.ts';
import { CommitTracker } from '../../src/operator/backup/write/commit-tracker.ts';
import { PointWriter } from '../../src/operator/backup/write/point-writer.ts';
import { listSnapshots, Pruner } from '../../src/operator/backup/write/prune.ts';
import { openSession, readHead } from '../../src/operator/backup/write/session.ts';
import type { BackupSource } from '../../src/operator/backup/write/source.ts';
import type { PipelineCall } from '../../src/platform/api/call.ts';
import { openJournal } from '../../src/platform/audit/journal/journal.ts';
import { openRows } from '../../src/platform/database/rows.ts';
import { openSqliteStore } from '../../src/platform/database/sqlite/store.ts';
import { defineTable, untypedTable } from '../../src/platform/database/table.ts';
import { event, NODE, temporaryFolder } from '../audit/sample.ts';
import { row } from '../database/fixtures.ts';

const notes = defineTable<{ path: string }>({
  ...untypedTable('note'),
  files: { of: ({ path }) => [{ path, range: 'whole', isList: false }] },
});

async function setUp(t: TestContext) {
  const data = await temporaryFolder(t);
  const backup = join(data, 'repo');
  await initRepository(backup, 'repo');
  await mkdir(join(data, 'notes'));
  const store = await openSqliteStore(join(data, 'db'), { keepChanges: 10 });
  const journal = await openJournal(join(data, 'journal'), { node: NODE, segmentBytes: 6000 });
  t.after(() => Promise.all([store.close(), journal.close()]));
  const source = {
    data,
    store,
    journal,
    node: NODE,
    lockholm: '0',
    clock: Date,
    domain: { inForce: { keys: [] } },
    authenticator: { authenticate: async () => [Buffer.alloc(33)], verify: async () => [true] },
    clusters: { take: async () => ({ images: [], stale: [] }) },
    tableNamed: (name: string) => (name === notes.name ? notes : untypedTable(name)),
    passwordChanges: () => 0,
    timeline: () => '',
  } as unknown as BackupSource;
  const folder = folderRepository(backup);
  let version = 0;
  return {
    store,
    folder,
    source,
    async change() {
      const path = `notes/${++version}`;
      await writeFile(join(data, path), path);
      await store.commit({ put: [row('a', version, JSON.stringify({ path }), 'note')] });
      await journal.append(event());
    },
    /** Returns a writer and a pruner that die after this many changes to the repository. */
    async open(steps = Infinity) {
      let left = steps;
      const step = <T>(work: () => Promise<T>) => (left-- > 0 ? work() : Promise.reject(new Error('killed')));
      const access: RepositoryAccess = {
        ...folder,
        publish: (...args) => step(() => folder.publish(...args)),
        remove: (name) => step(() => folder.remove(name)),
        copy: (name, path) => step(() => writeCopy(folder, name, path, () => undefined)),
        isOnDiskOf: async () => true,
      };
      const pruner = new Pruner(access);
      const ignore = async () => undefined;
      const writer = new PointWriter({
        ...(await readHead(folder, source)),
        source,
        repository: pruner.repository,
        isLone: false,
        announce: ignore,
        failed: ignore,
      });
      writer.resume();
      return {
        writer,
        pruner,
        save: (withSnapshot: boolean) => writer.write(withSnapshot).then(() => writer.copied()),
      };
    },
    async check() {
      const { damage, losses, notices } = await verifyRepository(folder);
      const restored = join(data, 'restored');
      const outcome = await restoreBackup({ backup, data: restored, tables: [notes] });
      assert.deepEqual([...damage, ...losses, ...notices, ...outcome.losses], []);
      assert.equal(await readFile(join(restored, `notes/${version}`), 'utf8'), `notes/${version}`);
      assert.equal((await checkJournal(join(restored, 'journal'), false)).end, version);
      await rm(restored, { recursive: true });
    },
  };
}

const survives = (work: Promise<void>) =>
  work.then(
    () => true,
    (error: Error) => assert.equal(error.message, 'killed'),
  );

test('after a kill at any step of a point or a snapshot, the next writer completes the repository', async (t) => {
  const { change, open, check } = await setUp(t);
  for (let steps = 0; ; steps++) {
    await change();
    const isDone = await survives((await open(steps)).save(true));
    await (await open()).save(false);
    await check();
    if (isDone) break;
  }
});

test('a kill at any step of pruning leaves the retained points restorable', async (t) => {
  const { change, open, check, folder, source } = await setUp(t);
  for (const withSnapshot of [true, false, true, false]) {
    await change();
    await (await open()).save(withSnapshot);
  }
  const kept = (await listSnapshots(folder, source)).at(-1) ?? assert.fail();
  for (let steps = 0; ; steps = Math.min(steps + 1, 2)) {
    const { writer, pruner } = await open(steps);
    const isDone = await survives(pruner.prune(kept, writer));
    await check();
    if (isDone) break;
  }
  assert.equal((await folder.list('points')).length, 2);
});

test('a change that has left the feed is still backed up', async (t) => {
  const { change, open, check, store } = await setUp(t);
  await change();
  await (await open()).save(false);
  await change();
  await Promise.all(Array.from({ length: 1000 }, () => store.commit({})));
  await (await open()).save(false);
  await check();
});

test('key material that missed the repository stays unusable until a point has it, even after a restart', async (t) => {
  const { store, source } = await setUp(t);
  const backup = { probe: async () => true, save: async () => false, wake: () => undefined };
  const start = () => Object.assign(new CommitTracker(store, source.data, () => true), { backup });
  const use = async (tracker: CommitTracker, materialId: string) =>
    tracker.beforeAnswer({
      bound: { operation: { readOnly: true } },
      record: { uses: [{ keyArn: 'arn:aws:kms:r:a:key/k', materialId }] },
    } as unknown as PipelineCall);
  const first = start();
  await first.store.commit({ put: [row('a/r/k/new', 1, '{}', 'material')] });
  for (const tracker of [first, start()]) {
    await use(tracker, 'old');
    await assert.rejects(use(tracker, 'new'), /cannot be backed up/);
    await tracker.beforeCut()({ staleClusters: [] });
    await use(tracker, 'new');
  }
});

test('retention prunes whole days by trusted time, and the record follows', async (t) => {
  const { change, open, check, store, source, folder } = await setUp(t);
  const rows = await openRows(store, source.authenticator);
  let day = 0;
  const session = await openSession(
    {
      source: { ...source, rows, clock: { now: () => day * DAY_MS } },
      path: '',
      days: () => 2,
      continues: () => undefined,
      guard: { check: async (seen) => (day > 4 ? { known: 0, seen } : undefined) },
    },
    (await open()).pruner.repository,
    assert.ifError,
  );
  const oldest: number[] = [];
  for (day of [0, 1, 2, 3, 4, 99]) {
    await change();
    await session.writer.write(false);
    await session.maintain(async () => void (await session.writer.write(true)), false);
    const { from } = await verifyRepository(folder);
    assert.equal((await getBackup(rows, 'repo'))?.value.created, from);
    oldest.push(from / DAY_MS);
  }
  assert.deepEqual(oldest, [0, 0, 0, 1, 2, 2]);
  await check();
});
