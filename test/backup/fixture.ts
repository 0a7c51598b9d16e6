/**
 * A store, a journal and a repository without a server, and a table that the backup code has never heard of.
 */

import assert from 'node:assert/strict';
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { singleServerBackup } from '../../src/backup/deployment-kinds.ts';
import { writeCopy } from '../../src/backup/repository/copies.ts';
import { folderRepository, initRepository } from '../../src/backup/repository/folder.ts';
import { guardRemovals, type UnguardedAccess } from '../../src/backup/repository/removals.ts';
import { restoreBackup } from '../../src/backup/restore/restore.ts';
import { verifyRepository } from '../../src/backup/verify/repository.ts';
import type { ContinuousParts } from '../../src/backup/write/continuous-parts.ts';
import { createInstantReader } from '../../src/backup/write/log-copy.ts';
import { Pruner } from '../../src/backup/write/prune.ts';
import { RecoveryPointWriter } from '../../src/backup/write/recovery-point-writer.ts';
import { readHead } from '../../src/backup/write/rollback-check.ts';
import type { BackupSource } from '../../src/backup/write/source.ts';
import { Gmac } from '../../src/base/crypto/gcm.ts';
import { readRestoredLog } from '../../src/platform/audit/journal/restored-log.ts';
import { openRows } from '../../src/platform/database/rows.ts';
import { defineTable, type FileRef, untypedTable } from '../../src/platform/database/table.ts';
import { event, NODE, temporaryFolder } from '../platform/audit/sample.ts';
import { row } from '../platform/database/fixtures.ts';
import { temporaryStore } from '../platform/database/temporary.ts';
import { silentLog } from '../support/calls.ts';
import { journalAuthenticator as authenticator, openJournal } from '../support/journal.ts';
import { openTestStore } from '../support/store-threads.ts';
import { BACKUP_KEY, cipher } from './in-memory.ts';

const notes = defineTable<Partial<FileRef> & { path: string }>({
  ...untypedTable('note'),
  files: { of: (ref) => [{ range: 'whole', isList: false, ...ref }] },
});

/** Gives a restore the key of the repositories that `setUp` makes. */
export const openSeal = async () => BACKUP_KEY;

/** A range that every note has. */
export const FIRST_BYTES = { range: { at: 0, size: 2 }, gmac: new Gmac().update(Buffer.from('no')).digest() };

/** With `isLazy`, events get no index until the journal is asked to catch up, as on a real server. */
export async function setUp(t: TestContext, { isLazy = false } = {}) {
  const data = await temporaryFolder(t);
  const backup = join(data, 'repo');
  await initRepository(backup, 'repo');
  await mkdir(join(data, 'notes'));
  const database = await openTestStore(join(data, 'db'), { keepChanges: 10 });
  const journal = await openJournal(join(data, 'journal'), {
    node: NODE,
    database,
    segmentBytes: 6000,
    isLazy,
  });
  const store = journal.journalCommits(database);
  // The backup's own rows are kept apart, so that a test has only the commits that it makes.
  const others = await temporaryStore();
  const rows = await openRows(others.store, authenticator);
  t.after(() => journal.close().then(() => Promise.all([store.close(), others.destroy()])));
  const clock = { time: Date.now() };
  const source = {
    data,
    // The integrity check starts a thread for each snapshot. Tests that need it use `store` itself.
    store: { ...store, verify: async () => undefined },
    journal,
    readSnapshot: createInstantReader({ store: journal.store, journal, authenticator }),
    node: NODE,
    deployment: singleServerBackup,
    lockholm: '0',
    clock: { now: () => clock.time },
    domain: { inForce: { keys: [] } },
    authenticator: { authenticate: async () => [Buffer.alloc(33)], verify: async () => [true] },
    clusters: { take: async () => ({ images: [], stale: [] }), takeRemote: async () => [] },
    captures: {
      list: async () => [],
      take: async () => ({ obsolete: [], failed: [] }),
      drop: async () => undefined,
    },
    allTables: [notes],
    tableNamed: (name: string) => (name === notes.name ? notes : untypedTable(name)),
    passwordChanges: () => 0,
    timeline: () => '',
    hasRefusedRows: () => false,
    isRotationUnsaved: async () => false,
    compareRows: async () => undefined,
    report: () => undefined,
  } as unknown as BackupSource;
  const folder = { ...folderRepository(backup), cipher };
  let version = 0;
  return {
    store,
    rows,
    folder,
    source,
    clock,
    /** Returns the path of a file of the repository. */
    file: (name: string) => join(backup, name),
    async restore(at?: number) {
      await rm(join(data, 'restored'), { recursive: true, force: true });
      return restoreBackup({ backup, openSeal, data: join(data, 'restored'), tables: [notes], at });
    },
    async change(ref: Partial<FileRef> = {}) {
      const path = `notes/${++version}`;
      await writeFile(join(data, path), path);
      await store.commit({ put: [row('a', version, JSON.stringify({ path, ...ref }), 'note')] });
      await journal.append(event());
    },
    /** Returns a writer and a pruner that die after this many changes to the repository. */
    async open(steps = Infinity, isOnDemand = false, faults: Partial<UnguardedAccess> = {}) {
      let left = steps;
      const step = <T>(work: () => Promise<T>) => (left-- > 0 ? work() : Promise.reject(new Error('killed')));
      const access = guardRemovals({
        ...folder,
        publish: (...args) => step(() => folder.publish(...args)),
        remove: (name) => step(() => folder.remove(name)),
        moveMarker: (...args) => step(() => folder.moveMarker(...args)),
        // A copy that exists is not a change, and each snapshot asks for all files of the log.
        copy: async (name, path) =>
          (await folder.size(name)) !== undefined ||
          step(() => writeCopy(folder, name, path, () => undefined)),
        ...faults,
      });
      const pruner = new Pruner(access, async () => new Set(), data);
      const ignore = async () => undefined;
      const writer = new RecoveryPointWriter({
        ...(await readHead(folder, source)),
        source,
        repository: pruner.repository,
        isOnDemand,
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
      const outcome = await restoreBackup({ backup, openSeal, data: restored, tables: [notes] });
      assert.deepEqual([...damage, ...losses, ...notices, ...outcome.losses], []);
      assert.equal(await readFile(join(restored, `notes/${version}`), 'utf8'), `notes/${version}`);
      assert.equal((await Array.fromAsync(readRestoredLog(join(restored, 'journal')))).length, version);
      await rm(restored, { recursive: true });
    },
  };
}

/** The parts of a continuous backup on a healthy server, except for its source and its repository. */
export const usualParts: Omit<ContinuousParts, 'source' | 'path'> = {
  key: BACKUP_KEY,
  log: silentLog,
  days: () => 7,
  guard: { check: async () => undefined },
  continues: () => undefined,
  beforeReadSnapshot: () => async () => undefined,
  behind: () => undefined,
  isDiskNearlyFull: () => false,
  isClosed: () => false,
  captureEveryMs: () => 300_000,
};
