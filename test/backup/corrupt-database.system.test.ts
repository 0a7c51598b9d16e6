/** The backup of a database whose scans miss rows. */

import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { type TestContext, test } from 'node:test';
import { findRows } from '../../src/backup/copies/rows.ts';
import { writeCopy } from '../../src/backup/repository/copies.ts';
import { guardRemovals } from '../../src/backup/repository/removals.ts';
import { verifyRepository } from '../../src/backup/verify/repository.ts';
import { openSession } from '../../src/backup/write/session.ts';
import type { BackupSource } from '../../src/backup/write/source.ts';
import { DAY_MS } from '../../src/base/clock.ts';
import { databasePath } from '../../src/base/files/data-files.ts';
import { stateOf } from '../../src/platform/audit/fresh-rows/state-map.ts';
import { noAmounts } from '../../src/platform/database/charges.ts';
import { StoreError } from '../../src/platform/database/contract.ts';
import { openUnverifiedRows } from '../../src/platform/database/sqlite/inspect.ts';
import { untypedTable } from '../../src/platform/database/table.ts';
import { row } from '../platform/database/fixtures.ts';
import { findPage, overwrite, ROW_INDEX } from '../support/sqlite-pages.ts';
import { setUp, usualParts } from './fixture.ts';
import { ignore } from './in-memory.ts';

/** Returns a server whose backup has a snapshot with the notes `b` and `c`. */
async function openServer(t: TestContext, overrides: Partial<BackupSource> = {}) {
  const { source, store, rows, folder, clock, restore } = await setUp(t);
  const path = join(source.data, 'db');
  const access = guardRemovals({ ...folder, copy: (name, from) => writeCopy(folder, name, from, ignore) });
  const session = await openSession(
    { ...usualParts, source: { ...source, rows, store, ...overrides }, path: '' },
    access,
    ignore,
  );
  async function save(withSnapshot = false): Promise<void> {
    await session.writer.write(withSnapshot);
    await session.writer.copied();
  }
  async function put(id: string) {
    await writeFile(join(source.data, 'notes', id), id);
    const note = row(id, 1, JSON.stringify({ path: `notes/${id}` }), 'note');
    const entry = { ...noAmounts(), account: '', bucket: 'notes', table: 'note', rowCount: 1 };
    await store.commit({ put: [note], entries: [entry] });
    return note;
  }
  await store.commit({ put: [row('last', 1, '{"hasTallies":true}', 'ledger-count')] });
  await put('b');
  const last = await put('c');
  await save();
  return {
    store,
    rows,
    session,
    folder,
    last,
    put,
    save,
    /** Lowers the cell count of the index, which hides its last entry. */
    hideLastRow() {
      const { offset, bytes } = findPage(path, ROW_INDEX, 'noteb');
      overwrite(path, offset + 4, Buffer.of(bytes.readUInt8(4) - 1));
    },
    deleteRow(id: string) {
      using database = new DatabaseSync(path);
      database.prepare('DELETE FROM row WHERE id = ?').run(id);
    },
    async passDays(days: number) {
      clock.time += days * DAY_MS;
      await session.maintain(save, false);
    },
    async restore(at?: number, table = 'note') {
      const { losses, lastComplete } = await restore(at);
      using restored = openUnverifiedRows(databasePath(join(source.data, 'restored')));
      const found = await restored.scan(untypedTable(table), '', { limit: 10 });
      return { ids: found.map(({ id }) => id).join(''), losses, ...(lastComplete && { lastComplete }) };
    },
  };
}

test('the last good snapshot of a corrupt database outlasts the retention, and new changes are saved', async (t) => {
  const server = await openServer(t);
  server.hideLastRow();
  await server.passDays(1);
  await server.put('a');
  await server.save();
  await server.passDays(8);
  assert.deepEqual(await server.restore(), { ids: 'abc', losses: [] });
  assert.equal(server.session.snapshots().length, 1);
  assert.match(server.session.describe().pruningStopped ?? '', /corrupt/);
  await assert.rejects(server.session.maintain(server.save, true, true), /nothing is pruned/);

  // The damage may also hit the server's record of the backup.
  for (const read of ['get', 'scan'] as const)
    t.mock.method(server.rows, read, () => Promise.reject(new StoreError('corrupt', 'malformed')));
  await server.put('0');
  await server.save();
  assert.deepEqual(await server.restore(), { ids: '0abc', losses: [] });
});

test('a new row that the index hides is backed up, and nothing is pruned before a check', async (t) => {
  const server = await openServer(t);
  await server.passDays(1);
  await server.passDays(6.5);
  await server.put('d');
  server.hideLastRow();
  await server.save();
  assert.deepEqual(await server.restore(), { ids: 'bcd', losses: [] });
  await server.passDays(0.6);
  assert.equal((await server.folder.list('snapshots')).length, 3);
});

test('a snapshot with fewer rows than the ledger counts replaces no earlier one', async (t) => {
  const server = await openServer(t);
  server.deleteRow('c');
  await server.passDays(1);
  await server.passDays(8);
  assert.deepEqual(await server.restore(), { ids: 'bc', losses: [] });
  assert.match(server.session.describe().pruningStopped ?? '', /lockholm backup restore/);

  // Older snapshots are searched only for the state that the journal confirms.
  const count = async (known: { readonly state?: string }) =>
    (await findRows(server.folder, [{ table: 'note', id: 'c', ...known }], () => true)).length;
  assert.equal(await count({ state: stateOf(server.last) }), 1);
  assert.equal(await count({ state: stateOf({ ...server.last, version: 2 }) }), 0);
  assert.equal(await count({}), 0);
});

test('if a new chain must begin from a corrupt database, the operator is led to the earlier one', async (t) => {
  const server = await openServer(t);
  await server.passDays(0.1);
  server.hideLastRow();
  server.session.writer.breakChain();
  await server.save();
  await server.passDays(8);
  const { losses, lastComplete } = await server.restore();
  for (const reported of [losses, (await verifyRepository(server.folder)).losses])
    assert.match(reported.join(), /taken from a damaged database/);
  for (const at of [lastComplete, server.session.describe().lastGoodTime])
    assert.deepEqual(await server.restore(at), { ids: 'bc', losses: [] });
});

test('missing objects are noticed even if the record of the last recount is missing too', async (t) => {
  const server = await openServer(t);
  for (const id of ['c', 'last']) server.deleteRow(id);
  await server.passDays(1);
  assert.deepEqual(await server.restore(), { ids: 'bc', losses: [] });
});

/** Returns a server with a key that the ledger does not count. Only a comparison notices its loss. */
async function openServerWithKey(t: TestContext) {
  let isLost = false;
  let isRefused = false;
  const server = await openServer(t, {
    async compareRows() {
      isRefused = isLost;
    },
    hasRefusedRows: () => isRefused,
  });
  await server.store.commit({ put: [row('k', 1, '{}', 'key')] });
  await server.save();
  function loseKey(): void {
    server.deleteRow('k');
    isLost = true;
  }
  return { ...server, loseKey };
}

test('pruning keeps the last copy of a missing key that no call has read', async (t) => {
  const server = await openServerWithKey(t);
  server.loseKey();
  const [first] = await server.folder.list('snapshots');
  await assert.rejects(server.session.maintain(server.save, true), /contradict the audit log/);
  assert.ok((await server.folder.list('snapshots')).some((name) => name === first));
});

test('pruning compares the keys with the audit log even if no snapshot is due', async (t) => {
  const server = await openServerWithKey(t);
  await server.passDays(1);
  await server.passDays(6.5);
  server.loseKey();
  await assert.rejects(server.passDays(0.6), /contradict the audit log/);
});

test('a restore skips a snapshot that lacks only a key', async (t) => {
  const server = await openServerWithKey(t);
  server.loseKey();
  await server.passDays(1);
  assert.deepEqual(await server.restore(undefined, 'key'), { ids: 'k', losses: [] });
});

for (const kind of ['repaired', 'accepted', 'overwritten'] as const)
  test(`a row that is ${kind} and then hidden by the index is not backed up as deleted`, async (t) => {
    const server = await openServer(t);
    const { last } = server;
    const ref = { table: last.table, id: last.id };
    const changes = {
      repaired: { repairs: [{ ...ref, foundMac: last.mac, row: last }] },
      accepted: { announce: [ref] },
      overwritten: { put: [{ ...last, version: 2 }], announce: [ref] },
    };
    await server.store.commit(changes[kind]);
    server.hideLastRow();
    await server.save();
    assert.deepEqual(await server.restore(), { ids: 'bc', losses: [] });
  });

test('a row that is repaired and then marked as lost is backed up as deleted', async (t) => {
  const { store, last, save, restore } = await openServer(t);
  for (const row of [last, undefined])
    await store.commit({ repairs: [{ table: last.table, id: last.id, foundMac: last.mac, row }] });
  await save();
  assert.deepEqual(await restore(), { ids: 'b', losses: [] });
});

test('an excess count stops pruning until it is corrected', async (t) => {
  const { store, session, passDays } = await openServer(t);
  const entry = { ...noAmounts(), account: '', bucket: 'notes', table: 'note' };
  await store.commit({ entries: [{ ...entry, rowCount: 1 }] });
  await passDays(1);
  assert.match(session.describe().pruningStopped ?? '', /rows were missing/);
  await store.commit({ entries: [{ ...entry, rowCount: -1 }] });
  await passDays(1);
  assert.equal(session.describe().pruningStopped, undefined);
});
