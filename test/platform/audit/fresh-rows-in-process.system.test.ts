import assert from 'node:assert/strict';
import { hash, randomInt } from 'node:crypto';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { DAY_MS } from '../../../src/base/clock.ts';
import { createEncoder } from '../../../src/platform/audit/event.ts';
import { Snapshots } from '../../../src/platform/audit/follower/snapshots.ts';
import { ROWS_CHANGED, splitChange } from '../../../src/platform/audit/fresh-rows/entries.ts';
import { FreshRows } from '../../../src/platform/audit/fresh-rows/fresh-rows.ts';
import { ABSENT, keyOf, StateMap, stateOf } from '../../../src/platform/audit/fresh-rows/state-map.ts';
import { lockholmEvent } from '../../../src/platform/audit/lockholm-event.ts';
import { ignoreConflict } from '../../../src/platform/database/conflict.ts';
import { type Row, type Store, StoreError } from '../../../src/platform/database/contract.ts';
import { isDamaged } from '../../../src/platform/database/damage.ts';
import { openRows } from '../../../src/platform/database/rows.ts';
import type { MacInput, RowAuthenticator } from '../../../src/platform/database/rows-contract.ts';
import { scanAll, scanPages } from '../../../src/platform/database/scan-all.ts';
import { defineTable, joinChanges, untypedTable } from '../../../src/platform/database/table.ts';
import { withCommit } from '../../../src/platform/database/with-commit.ts';
import { openJournal } from '../../support/journal.ts';
import { readVectors } from '../../support/vectors.ts';
import { temporaryStore } from '../database/temporary.ts';
import { event } from './sample.ts';

const table = defineTable<object>({ ...untypedTable('policy'), isDeciding: true });
const macOf = ({ table: name, id, version, content }: MacInput) =>
  hash('sha256', `${name} ${id} ${version} ${Buffer.from(content)}`, 'buffer');
const authenticator: RowAuthenticator = {
  authenticate: async (rows) => rows.map(macOf),
  verify: async (rows) => rows.map((row) => macOf(row).equals(row.mac)),
};
const silent = { info() {}, warn() {}, error() {} };

async function setUp(t: TestContext) {
  const { store: database, file, destroy } = await temporaryStore();
  const clock = { time: Date.now(), now: () => clock.time };
  const options = {
    node: 'n',
    database,
    clock,
    segmentBytes: 4096,
  };
  const journal = await openJournal(join(dirname(file), 'journal'), options);
  const store = journal.journalCommits(database);
  t.after(async () => {
    await journal.close();
    await destroy();
  });
  const home = { account: '999999999999', region: 'us-east-1' };
  const parts = { journal, clock, home, log: silent, encodeEvent: createEncoder('n') };
  /** Like a start after a kill: nothing is saved first. */
  const start = async (through: Store = store) => {
    await journal.settled();
    const fresh = new FreshRows({ ...parts, store: through }, [table]);
    await fresh.open(authenticator);
    fresh.mode = 'serving';
    return { fresh, rows: await openRows(fresh.store, authenticator, { cacheRows: 1 }) };
  };
  const remove = async (name: string, id: string) =>
    store.commit({ delete: [{ table: name, id, version: (await store.get(name, id))?.version ?? 0 }] });
  const append = async (...change: Parameters<typeof splitChange>) =>
    journal.append(
      parts.encodeEvent(
        lockholmEvent(ROWS_CHANGED, home, clock.now(), (await splitChange(...change))[0] ?? {}),
      ),
    );
  return { store, journal, clock, start, remove, append };
}

test('states and pages match the vectors', async (t) => {
  const vectors = readVectors<{
    rows: { table: string; id: string; version: number; content: string; state: string }[];
    page: string;
  }>('fresh-rows');
  const { store, start } = await setUp(t);
  const { log } = (await start()).fresh;
  assert.equal(vectors.rows.length, 2);
  for (const row of vectors.rows) {
    assert.equal(stateOf({ ...row, content: Buffer.from(row.content) }), row.state);
    log.states.set(keyOf(row), row.state);
  }
  await log.save();
  assert(await store.get('derived', vectors.page));
});

test('the map of states agrees with a plain map while its pages split and empty', () => {
  const states = new StateMap();
  const model = new Map<string, string>();
  for (let i = 0; i < 9000; i++) model.set(String(randomInt(5000)), `s${i}`);
  for (const [key, state] of model) states.set(key, state);
  const copy = states.copy();
  const before = new Map(model);
  for (const key of model.keys().filter((one) => one < '4')) {
    states.set(key, ABSENT);
    model.delete(key);
  }
  assert.deepEqual(new Map(copy.keysFrom('').map((key) => [key, copy.get(key)])), before);
  assert.deepEqual([...states.keysFrom('')], [...model.keys()].sort());
  for (let i = 0; i < 5000; i++) assert.equal(states.get(String(i)), model.get(String(i)) ?? ABSENT);
});

test('concurrent commits, reads, scans and snapshots raise no alarm, nor does the next start', async (t) => {
  const { start, remove } = await setUp(t);
  const { fresh, rows } = await start();
  const write = async () => {
    const id = ['a', 'b', '\uffff', '\u{10000}'][randomInt(4)] ?? '';
    const row = await rows.get(table, id);
    const change = row && randomInt(2) ? table.delete(row) : table.upsert(id, row, { n: randomInt(9) });
    await rows.commit(change).catch(ignoreConflict);
  };
  const work = [write, write, write, write, () => rows.scan(table, '', { limit: 2 }), () => fresh.compare()];
  const repeat = async (step: () => Promise<unknown>, times = 60) => {
    for (let i = 0; i < times; i++) await step();
  };
  await Promise.all([...work.map((step) => repeat(step)), repeat(fresh.log.save, 8)]);
  assert.equal(fresh.refused.size, 0);
  for (const prepare of [async () => undefined, () => remove('derived', 'states/root')]) {
    await prepare();
    const next = (await start()).fresh;
    assert.deepEqual([await next.compare(), next.log.isIncomplete], [[], false]);
  }
});

test('reads that changes overtake accept their rows, and share one record of the replaced states', async (t) => {
  const { store, start } = await setUp(t);
  const overtaken = Promise.withResolvers<void>();
  const { fresh, rows } = await start({ ...store, scan: () => overtaken.promise.then(() => [old]) });
  await rows.commit(table.insert('a', {}));
  await fresh.log.catchUp();
  const old: Row = (await store.get(table.name, 'a')) ?? assert.fail();
  const read = () => fresh.store.scan(table.name, '', { limit: 9 });
  const reads = Promise.all([read(), read(), read()]);
  for (const n of [1, 2]) {
    await rows.commit(table.upsert('a', await rows.get(table, 'a'), { n }));
    await fresh.log.catchUp();
  }
  const records = new Set(fresh.log.reads.values().flatMap((earlier) => earlier.values()));
  overtaken.resolve();
  assert.deepEqual(await reads, [[old], [old], [old]]);
  await assert.rejects(read(), /is old/);
  assert.equal(records.size, 2, 'one record for each update, however many reads are in progress');
});

test('a row that is missing from any page of a scan is noticed, also in a large commit', async (t) => {
  const { start, remove } = await setUp(t);
  const { rows } = await start();
  const ids = Array.from({ length: 1200 }, (_, i) => `x/${String(i).padStart(40, '0')}`);
  await rows.commit(joinChanges(ids.map((id) => table.insert(id, {}))));
  assert.deepEqual(await (await start()).fresh.compare(), []);
  await remove(table.name, ids[500] ?? '');
  assert.equal((await rows.scan(table, 'x/', { limit: 500 })).length, 500);
  await assert.rejects(Array.fromAsync(scanAll(rows, table, 'x/')), /is missing/);
  await assert.rejects(rows.commit(table.insert(ids[500] ?? '', { other: true })), /is missing/);
});

test('a scan that continues past damage names damaged, old and missing rows in their places', async (t) => {
  const { store, start, remove } = await setUp(t);
  const { rows } = await start();
  await rows.commit(joinChanges([...'abcde'].map((id) => table.insert(id, {}))));
  const [old, damaged] = [await store.get(table.name, 'a'), await store.get(table.name, 'd')];
  assert(old && damaged);
  await rows.commit(table.update((await rows.get(table, 'a')) ?? assert.fail(), { n: 1 }));
  for (const id of 'abd') await remove(table.name, id);
  await store.commit({ put: [old, { ...damaged, content: Buffer.from('{|') }] });
  const next = (await start()).rows;
  const all = await Array.fromAsync(scanPages((page) => next.scanPastDamage(table, '', page), 2));
  assert.deepEqual(
    all.map((row) => `${row.id} ${isDamaged(row) ? row.fault : 'intact'}`),
    ['a refused', 'b refused', 'c intact', 'd damaged', 'e intact'],
  );
  const reported: string[] = [];
  next.damage.subscribe(({ id }) => reported.push(id));
  await assert.rejects(next.get(table, 'd'), { name: 'RowError' });
  await assert.rejects(next.scan(table, 'd', { limit: 9 }), { name: 'RowError' });
  assert.deepEqual(reported, ['d', 'd', 'd']);
});

test('a row that is put back just after its commit is refused', async (t) => {
  const { store, start } = await setUp(t);
  const { rows } = await start();
  await rows.commit(table.insert('a', {}));
  const row = await store.get(table.name, 'a');
  const stored = await rows.get(table, 'a');
  assert(row && stored);
  await rows.scan(table, '', { limit: 1 });
  await rows.commit(table.delete(stored));
  await store.commit({ put: [row] });
  await assert.rejects(rows.scan(table, '', { limit: 1 }), /is revived/);
});

test('a store cannot slip a row that was just deleted into another page', async (t) => {
  const { store, start } = await setUp(t);
  const page: Row[] = [];
  const { fresh, rows } = await start({
    ...store,
    scan: async (name, ...range) => (name === table.name ? page : store.scan(name, ...range)),
  });
  await rows.commit(table.insert('a', {}));
  await fresh.log.catchUp();
  page.push((await store.get(table.name, 'a')) ?? assert.fail());
  await rows.commit(table.delete((await rows.get(table, 'a')) ?? assert.fail()));
  await assert.rejects(rows.scan(table, '', { limit: 9, after: 'a' }), /not asked for/);
  await assert.rejects(rows.scan(table, 'b', { limit: 9 }), /not asked for/);
});

test('only a read that covers a changed row waits for the journal', async (t) => {
  const { start, remove, journal } = await setUp(t);
  const { rows } = await start();
  const catchUp = t.mock.method(journal, 'catchUp');
  await rows.commit(table.insert('a/1', {}));
  await remove(table.name, 'a/1');
  catchUp.mock.resetCalls();
  assert.deepEqual(
    [await rows.get(table, 'b/1'), await rows.scan(table, 'b/', { limit: 9 })],
    [undefined, []],
  );
  assert.equal(catchUp.mock.callCount(), 0);
  await assert.rejects(rows.scan(table, 'a/', { limit: 9 }), /a\/1 is missing/);
});

test('an entry that is appended without the key revives no row, and is noticed', async (t) => {
  const { store, start, append } = await setUp(t);
  const { rows } = await start();
  await rows.commit(table.insert('a', {}));
  const row = await store.get(table.name, 'a');
  const stored = await rows.get(table, 'a');
  assert(row && stored);
  await rows.commit(table.delete(stored));
  await store.commit({ put: [row] });
  await append(
    { ...authenticator, authenticate: async () => [Buffer.alloc(32)] },
    { rows: [[table.name, 'a', stateOf(row)]] },
  );
  const next = await start();
  await assert.rejects(next.rows.get(table, 'a'), /is revived/);
  assert(next.fresh.log.isIncomplete);
});

test('a server that enters recovery mode while it runs keeps its jobs from refused rows', async (t) => {
  const { start, remove } = await setUp(t);
  const { fresh, rows } = await start();
  await rows.commit(table.insert('a', {}));
  fresh.log.isIncomplete = true;
  await fresh.holdIfIncomplete();
  assert.equal(fresh.mode, 'recovery');
  await remove(table.name, 'a');
  await assert.rejects(fresh.store.get(table.name, 'a'), /is missing/);
});

test('an entry whose body is erased is noticed', async (t) => {
  const { journal, start } = await setUp(t);
  await (await start()).rows.commit(table.insert('a', {}));
  await journal.catchUp();
  const entries = await Array.fromAsync(journal.read(0), (entry) => ({ ...entry, body: Buffer.alloc(0) }));
  t.mock.method(journal, 'read', () => entries);
  assert((await start()).fresh.log.isIncomplete);
});

test('an entry that a repair has replaced is noticed', async (t) => {
  const { journal, start } = await setUp(t);
  await journal.append(event({ type: 'LockholmEvent', name: 'EntryLost' }));
  assert((await start()).fresh.log.isIncomplete);
});

for (const isApplied of [true, false])
  test(`a commit with a lost answer raises no alarm if it was ${isApplied ? 'applied' : 'dropped'}`, async (t) => {
    const { store, start } = await setUp(t);
    const { rows } = await start(
      withCommit(store, async (change) => {
        if (isApplied) await store.commit(change);
        throw new StoreError('unavailable', 'no answer');
      }),
    );
    await assert.rejects(rows.commit(table.insert('a', {})), { code: 'unavailable' });
    assert.equal((await rows.get(table, 'a')) !== undefined, isApplied);
  });

test('the snapshot replaces expired entries, and its loss is then noticed and not saved', async (t) => {
  const { journal, clock, start, remove } = await setUp(t);
  const { fresh, rows } = await start();
  for (let i = 0; i < 40; i++) {
    await rows.commit(table.insert(String(i), {}));
    await journal.catchUp();
    clock.time += DAY_MS;
    if (i === 20) await fresh.log.save();
  }
  journal.keepFrom(Infinity);
  await journal.expire(1, fresh.neededIndex);
  assert(journal.first > 0);
  const next = (await start()).fresh;
  assert.deepEqual([next.log.isIncomplete, await next.compare()], [false, []]);
  await remove('derived', 'states/root');
  await (await start()).fresh.log.save();
  assert((await start()).fresh.log.isIncomplete);
});

test("the snapshot is checked only after the day's first segment, and a lost page is then replaced", async (t) => {
  const { store, journal, clock, start, remove } = await setUp(t);
  const { fresh, rows } = await start();
  const pages = () => store.scan('derived', 'states/page/', { limit: 10 });
  const saveInNewSegment = async () => {
    const segment = journal.lastSegment;
    while (journal.lastSegment === segment) await journal.append(event()).then(journal.catchUp);
    await fresh.log.save();
  };
  await rows.commit(table.insert('a', {}));
  await saveInNewSegment();
  const findDamage = t.mock.method(Snapshots.prototype, 'findDamage');
  await saveInNewSegment();
  assert.equal(findDamage.mock.callCount(), 0);
  for (const { id } of await pages()) await remove('derived', id);
  clock.time += DAY_MS;
  await saveInNewSegment();
  assert.equal((await pages()).length, 1);
});

test('a server that stays in recovery mode raises its alarm once', async (t) => {
  const { fresh } = await (await setUp(t)).start();
  const alarm = t.mock.method(silent, 'error');
  await fresh.holdIfIncomplete();
  assert.deepEqual([await fresh.compare(), fresh.mode], [[], 'serving']);
  fresh.log.isIncomplete = true;
  for (const _ of [1, 2]) await fresh.holdIfIncomplete();
  assert.equal(alarm.mock.callCount(), 1);
});

test('if the change feed fails, so does its reader, and any row may have changed', async (t) => {
  const { store, start } = await setUp(t);
  const { fresh } = await start({ ...store, changes: () => Promise.reject(new Error('feed is pruned')) });
  await assert.rejects(fresh.store.changes('0', 1), /feed is pruned/);
  assert(fresh.log.isBehind({ table: table.name, id: 'any' }));
});

test('an engine gets at most 200 entries at once, and no call if there is nothing to check', async (t) => {
  const { start, append, journal } = await setUp(t);
  const { fresh } = await start();
  const verify = t.mock.method(authenticator, 'verify');
  const catchUp = t.mock.method(journal, 'catchUp');
  await fresh.recheck();
  assert.equal(catchUp.mock.callCount(), 0);
  await Promise.all(Array.from({ length: 201 }, () => append(authenticator, { rows: [] })));
  await journal.append(event({ type: 'LockholmEvent' }));
  for (const _ of [1, 2]) await fresh.log.catchUp();
  assert.deepEqual(
    verify.mock.calls.map((call) => call.arguments[0].length),
    [200, 1],
  );
  assert(!fresh.log.isIncomplete);
});
