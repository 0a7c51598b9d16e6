/** The parts of the backup of nodes that need no server. */

import assert from 'node:assert/strict';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { after, type TestContext, test } from 'node:test';
import { accessThrough, repositoryProcess } from '../../src/backup/repository/access.ts';
import { putFile } from '../../src/backup/repository/repository.ts';
import { importJournal } from '../../src/backup/restore/import-log.ts';
import { restoreBackup } from '../../src/backup/restore/restore.ts';
import { createInstantReader } from '../../src/backup/write/log-copy.ts';
import { DAY_MS } from '../../src/base/clock.ts';
import { createEncoder } from '../../src/platform/audit/event.ts';
import type { BlockJournal } from '../../src/platform/audit/journal/journal.ts';
import { readRestoredLog } from '../../src/platform/audit/journal/restored-log.ts';
import { authenticator, emptyDatabase } from '../platform/audit/postgres.ts';
import { collect, event, facts } from '../platform/audit/sample.ts';
import { startPostgres } from '../support/postgres.ts';
import { requirePrograms } from '../support/programs.ts';
import { openSeal, setUp } from './fixture.ts';
import { BACKUP_KEY } from './in-memory.ts';

await requirePrograms('postgres');
const postgres = await startPostgres();
after(() => postgres.destroy());
const url = await postgres.createDatabase();

const idsOf = async (journal: Pick<BlockJournal, 'read'>) =>
  (await collect(journal.read(0))).map(({ id, index }) => `${index} ${id}`);

async function onPostgres(t: TestContext) {
  const site = await setUp(t);
  const database = await emptyDatabase(t, url);
  const { store } = database;
  const data = join(site.source.data, 'restored');
  return {
    ...database,
    site,
    data,
    /** Returns the writer of a new leader. `beforeReadSnapshot` runs after the numbering. */
    async lead(journal: BlockJournal, beforeReadSnapshot?: () => Promise<void>) {
      const readSnapshot = async () => {
        await beforeReadSnapshot?.();
        return database.journalStore().readSnapshot();
      };
      Object.assign(site.source, {
        store,
        journal,
        readSnapshot: createInstantReader({ store: { readSnapshot }, journal, authenticator }),
      });
      return site.open();
    },
    /** Restores into files, whose hashes are checked when they are read. */
    async assertRestores(journal: BlockJournal) {
      assert.deepEqual((await site.restore()).losses, []);
      const files = { read: () => readRestoredLog(join(data, 'journal')) };
      await journal.catchUp();
      assert.deepEqual(await idsOf(files), await idsOf(journal));
    },
  };
}

const append = (journal: Pick<BlockJournal, 'append'>, count: number) =>
  Promise.all(Array.from({ length: count }, () => journal.append(event())));

test('recovery points and snapshots of changing leaders form one journal, also after retention', async (t) => {
  const { open, lead, assertRestores, clock } = await onPostgres(t);
  const journal = await open();
  for (let round = 0; round < 6; round++) {
    const { save } = await lead(journal);
    for (const count of [1, 9]) {
      await append(journal, count);
      await save(round % 3 === 2 && count === 9);
      await assertRestores(journal);
    }
    clock.time += DAY_MS / 2;
  }
  const { save } = await lead(journal);
  await save(false);
  journal.keepFrom(Infinity);
  await journal.expire(0, Infinity);
  assert.ok(journal.first > 0);
  await append(journal, 1);
  await save(false);
  await assertRestores(journal);
  await (await lead(journal)).save(true);
  await assertRestores(journal);
});

test('events that have no index in the read snapshot are restored once', async (t) => {
  const { open, lead, assertRestores } = await onPostgres(t);
  const journal = await open();
  const { save } = await lead(journal, () => journal.append(createEncoder('node-other')(facts())));
  for (let point = 0; point < 2; point++) {
    await save(false);
    await assertRestores(journal);
  }
});

test('nodes continue the journal of a server on SQLite, in its repository', async (t) => {
  const { site, journalStore, data, open, lead, assertRestores } = await onPostgres(t);
  const { save } = await site.open();
  for (const withSnapshot of [true, false]) {
    for (const count of [1, 12, 12]) await append(site.source.journal, count);
    await save(withSnapshot);
  }
  await restoreBackup({ backup: site.file(''), openSeal, data, tables: [] });
  await importJournal({
    folder: join(data, 'journal'),
    store: journalStore(),
    authenticator,
    log: { info() {}, warn() {} },
    isRestored: true,
    openTree: async () => undefined,
  });
  await rm(data, { recursive: true });
  const journal = await open();
  assert.equal(journal.size, 50);
  for (const withSnapshot of [false, true, false]) {
    await append(journal, 9);
    await (await lead(journal)).save(withSnapshot);
    await assertRestores(journal);
  }
});

test('a backup with local HSMs is not restored into a database', async (t) => {
  const { site, database, data } = await onPostgres(t);
  const stale = [{ clusterId: 'cluster-local', account: '', problem: '' }];
  Object.assign(site.source, {
    clusters: { take: async () => ({ images: [], stale }), takeRemote: async () => [] },
  });
  await site.change();
  await (await site.open()).save(true);
  await assert.rejects(
    restoreBackup({ backup: site.file(''), openSeal, data, tables: [], database }),
    /cluster-local/,
  );
});

test('a former leader neither publishes nor removes a file', async (t) => {
  const { file, folder } = await setUp(t);
  const child = repositoryProcess({ path: file(''), key: BACKUP_KEY });
  t.after(() => child.kill());
  let isLeader = true;
  const access = accessThrough(child, t.signal, async () => assert.ok(isLeader, 'another node leads'));
  await access.markEnd(1);
  isLeader = false;
  await assert.rejects(putFile(access, 'start/000000000009', ''), /another node/);
  await assert.rejects(access.markEnd(2), /another node/);
  await assert.rejects(access.removeUnique('end/000000000001'), /another node/);
  assert.deepEqual(await folder.list('start'), []);
  assert.deepEqual(await folder.list('end'), ['end/000000000001']);
});
