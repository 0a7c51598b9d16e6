import assert from 'node:assert/strict';
import { hash, randomInt } from 'node:crypto';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { DAY_MS } from '../../src/core/clock.ts';
import { refusedRowOperations } from '../../src/log/operations/refused-rows.ts';
import { requireHistory } from '../../src/log/tree/anchor.ts';
import { createEncoder } from '../../src/platform/audit/event.ts';
import {
  authenticChanges,
  claimIn,
  ROWS_CHANGED,
  splitChange,
} from '../../src/platform/audit/fresh-rows/entries.ts';
import { FreshRows } from '../../src/platform/audit/fresh-rows/fresh-rows.ts';
import { ABSENT, keyOf, StateMap, stateOf } from '../../src/platform/audit/fresh-rows/state-map.ts';
import { openJournal } from '../../src/platform/audit/journal/journal.ts';
import { lockholmEvent } from '../../src/platform/audit/lockholm-event.ts';
import { TREE_ROW, treeTable } from '../../src/platform/audit/tree-rows.ts';
import { ignoreConflict } from '../../src/platform/database/conflict.ts';
import { type Store, StoreError } from '../../src/platform/database/contract.ts';
import { openRows } from '../../src/platform/database/rows.ts';
import type { MacFacts, RowAuthenticator } from '../../src/platform/database/rows-contract.ts';
import { scanAll } from '../../src/platform/database/scan-all.ts';
import { defineTable, joinChanges, untypedTable } from '../../src/platform/database/table.ts';
import { withCommit } from '../../src/platform/database/with-commit.ts';
import { temporaryStore } from '../database/temporary.ts';
import { readVectors } from '../support/vectors.ts';

const table = defineTable<object>({ ...untypedTable('policy'), isDeciding: true });
const macOf = ({ table: name, id, version, content }: MacFacts) =>
  hash('sha256', `${name} ${id} ${version} ${Buffer.from(content)}`, 'buffer');
const authenticator: RowAuthenticator = {
  authenticate: async (rows) => rows.map(macOf),
  verify: async (rows) => rows.map((row) => macOf(row).equals(row.mac)),
};
const silent = { info() {}, warn() {}, error() {} };

async function setUp(t: TestContext) {
  const { store, file, destroy } = await temporaryStore();
  const clock = { time: Date.now(), now: () => clock.time };
  const retention = { index: 0 };
  const options = {
    node: 'n',
    clock,
    segmentBytes: 4096,
    retentionDays: 1,
    needed: () => retention.index,
  };
  const journal = await openJournal(join(dirname(file), 'journal'), options);
  t.after(async () => {
    await journal.close();
    await destroy();
  });
  const home = { account: '999999999999', region: 'us-east-1' };
  const parts = { journal, clock, home, log: silent, encodeEvent: createEncoder('n'), journalled() {} };
  /** Like a start after a kill: nothing is saved first. */
  const start = async (through: Store = store, isRestored = false) => {
    await journal.settled();
    const fresh = new FreshRows({ ...parts, store: through }, [table]);
    await fresh.open(authenticator, isRestored);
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
  return { store, journal, clock, retention, start, remove, append };
}

test('states and pages match the vectors', async (t) => {
  const vectors = readVectors<{
    rows: { table: string; id: string; version: number; content: string; state: string }[];
    page: string;
    digest: string;
  }>('fresh-rows');
  const { store, start } = await setUp(t);
  const { log } = (await start()).fresh;
  assert.equal(vectors.rows.length, 2);
  for (const row of vectors.rows) {
    assert.equal(stateOf({ ...row, content: Buffer.from(row.content) }), row.state);
    log.states.set(keyOf(row), row.state);
  }
  assert.equal(log.states.digest, vectors.digest);
  await log.save();
  assert(await store.get('row-states', vectors.page));
});

test('the map of states agrees with a plain map while its pages split and empty', () => {
  const [states, model] = [new StateMap(), new Map<string, string>()];
  for (let i = 0; i < 9000; i++) model.set(String(randomInt(5000)), `s${i}`);
  for (const [key, state] of model) states.set(key, state);
  for (const key of model.keys().filter((one) => one < '4')) {
    states.set(key, ABSENT);
    model.delete(key);
  }
  assert.equal(states.digest, new StateMap(states.pages).digest);
  assert.deepEqual([...states.keysFrom('')], [...model.keys()].sort());
  for (let i = 0; i < 5000; i++) assert.equal(states.get(String(i)), model.get(String(i)) ?? ABSENT);
});

test('concurrent commits, reads, scans, anchors and snapshots raise no alarm, nor does the next start', async (t) => {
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
  await Promise.all([
    ...work.map((step) => repeat(step)),
    repeat(fresh.log.save, 8),
    repeat(() => fresh.log.anchor(undefined), 20),
  ]);
  assert.equal(fresh.refused.size, 0);
  for (const prepare of [async () => undefined, () => remove('row-states', 'root')]) {
    await prepare();
    const next = (await start()).fresh;
    assert.deepEqual(
      [await next.compare(), next.log.isIncomplete, next.log.proofs],
      [[], false, fresh.log.proofs],
    );
  }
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

test('an old entry that is appended again does not revive its row', async (t) => {
  const { store, journal, start } = await setUp(t);
  const { fresh, rows } = await start();
  await rows.commit(table.insert('a', {}));
  const [[event], row, stored] = [
    await store.outbox(1),
    await store.get(table.name, 'a'),
    await rows.get(table, 'a'),
  ];
  assert(event && row && stored);
  await rows.commit(table.delete(stored));
  await store.commit({ put: [row] });
  for (const save of [async () => undefined, fresh.log.save]) {
    await save();
    await journal.append(event);
    await assert.rejects((await start()).rows.get(table, 'a'), /is revived/);
  }
});

test('an entry that is appended without the key revives no row, and is noticed', async (t) => {
  const { store, start, append } = await setUp(t);
  const { rows } = await start();
  await rows.commit(table.insert('a', {}));
  const [row, stored] = [await store.get(table.name, 'a'), await rows.get(table, 'a')];
  assert(row && stored);
  await rows.commit(table.delete(stored));
  await store.commit({ put: [row] });
  await append(
    { ...authenticator, authenticate: async () => [Buffer.alloc(32)] },
    { sequence: 99, rows: [[table.name, 'a', stateOf(row)]] },
  );
  const next = await start();
  await assert.rejects(next.rows.get(table, 'a'), /is revived/);
  assert(next.fresh.log.isIncomplete);
});

test('a genuine entry of another history makes no row current, wherever its number puts it', async (t) => {
  for (const sequence of [1, 99]) {
    const { store, start, append } = await setUp(t);
    await (await start()).rows.commit(table.insert('a', {}));
    await (await start()).fresh.log.anchor(undefined);
    const row = { table: table.name, id: 'b', version: 1, content: Buffer.from('{}') };
    await store.commit({ put: [{ ...row, mac: macOf(row) }] });
    await append(authenticator, { sequence, rows: [[table.name, 'b', stateOf(row)]] });
    const { fresh, rows } = await start();
    if (sequence === 1) assert(fresh.log.isIncomplete);
    else await assert.rejects(rows.get(table, 'b'), /is old/);
  }
});

test('an entry cannot be moved to another anchor', async (t) => {
  const { journal, start } = await setUp(t);
  const { fresh, rows } = await start();
  await fresh.log.anchor(undefined);
  await rows.commit(table.insert('a', {}));
  await journal.settled();
  const claims = await Array.fromAsync(journal.read(1), claimIn);
  const moved = claims.map((claim) => ({ ...claim, after: 'other' }));
  assert.deepEqual(await authenticChanges(authenticator, [...claims, ...moved]), claims);
});

test('an entry that is overwritten before an anchor is noticed', async (t) => {
  const { journal, start } = await setUp(t);
  const { fresh, rows } = await start();
  await rows.commit(table.insert('a', {}));
  await fresh.log.anchor(undefined);
  const entries = await Array.fromAsync(journal.read(1));
  t.mock.method(journal, 'read', () => entries);
  assert((await start()).fresh.log.isIncomplete);
});

for (const isRestarted of [false, true])
  test(`a row that came and went between two anchors cannot be revived${isRestarted ? ', after a restart too' : ''}`, async (t) => {
    const { store, journal, start, remove } = await setUp(t);
    const { fresh, rows } = await start();
    const kept = await fresh.anchor(undefined, async () => undefined);
    await rows.commit(table.insert('a', {}));
    const row = (await store.get(table.name, 'a')) ?? assert.fail();
    await rows.commit(table.delete((await rows.get(table, 'a')) ?? assert.fail()));
    await fresh.log.flush();
    await fresh.log.save();
    const proof = await (isRestarted ? (await start()).fresh : fresh).anchor(kept, async () => kept);

    await store.commit({ put: [row] });
    await remove('row-states', 'root');
    const entries = (await Array.fromAsync(journal.read(0))).toSpliced(2, 1);
    t.mock.method(journal, 'read', () => entries);
    const next = (await start()).fresh;
    await next.requireHistory(proof, async () => proof);
    assert.equal(next.mode, 'held');
  });

test("the proof in the tree's head outlasts any number of anchors", async (t) => {
  const { fresh, rows } = await (await setUp(t)).start();
  const kept = await fresh.anchor(undefined, async () => undefined);
  assert.equal(await fresh.anchor(kept, async () => kept), kept);
  for (let i = 0; i < 20; i++) {
    await rows.commit(table.insert(String(i), {}));
    assert.notEqual(await fresh.anchor(kept, async () => kept), kept);
  }
  assert.deepEqual([fresh.mode, fresh.log.proofs.length], ['serving', 17]);
});

test('a node that read the head many anchors ago is not held, unless the head still has that proof', async (t) => {
  const { store, start, remove } = await setUp(t);
  const { fresh, rows } = await start();
  const proofs: (string | undefined)[] = [];
  for (let i = 0; i < 20; i++) {
    await rows.commit(table.insert(String(i), {}));
    proofs.push(await fresh.anchor(proofs.at(-1), async () => proofs.at(-1)));
  }
  await assert.rejects(
    fresh.anchor(proofs[0], async () => proofs.at(-1)),
    { code: 'conflict' },
  );
  assert.equal(fresh.mode, 'serving');
  await fresh.anchor(proofs[0], async () => proofs[0]);
  assert.equal(fresh.mode, 'held');
  // Its jobs are still running, and must not read refused rows as a start may.
  await remove(table.name, '0');
  assert.equal(await store.get(table.name, '0'), undefined);
  await assert.rejects(fresh.store.get(table.name, '0'), /is missing/);
});

test('accepting the listed rows does not accept a head of another history that appears meanwhile', async (t) => {
  const { start, remove } = await setUp(t);
  const { fresh, rows } = await start();
  await rows.commit(table.insert('a', {}));
  await remove(table.name, 'a');
  const [check, accept] = refusedRowOperations(fresh, rows);
  const head = { rows: { proof: 'of other states', marks: [] } } as never;
  const commit = () => rows.commit(treeTable.insert(TREE_ROW, head));
  const call = { record: {}, time: 0, commit } as never;
  await accept?.run(await check?.run({}, call, null), call, null);
  await requireHistory(fresh, rows);
  assert.equal(fresh.mode, 'held');
});

test('an entry whose body is erased is noticed', async (t) => {
  const { journal, start } = await setUp(t);
  await (await start()).rows.commit(table.insert('a', {}));
  await journal.settled();
  const entries = await Array.fromAsync(journal.read(0), (entry) => ({ ...entry, body: Buffer.alloc(0) }));
  t.mock.method(journal, 'read', () => entries);
  assert((await start()).fresh.log.isIncomplete);
});

test('only a restore reads the entries of nodes from files, so that none can be appended again', async (t) => {
  const { store, start, append } = await setUp(t);
  const ofNode = () => append(authenticator, { rows: [[table.name, 'a', ABSENT]] });
  await ofNode();
  assert(!(await start(store, true)).fresh.log.isIncomplete);
  assert(!(await start()).fresh.log.isIncomplete);
  await ofNode();
  assert((await start()).fresh.log.isIncomplete);
});

for (const isApplied of [true, false])
  test(`a commit with a lost answer raises no alarm if it was ${isApplied ? 'applied' : 'dropped'}`, async (t) => {
    const { store, start } = await setUp(t);
    const { fresh, rows } = await start(
      withCommit(store, async (change) => {
        if (isApplied) await store.commit(change);
        throw new StoreError('unavailable', 'no answer');
      }),
    );
    await assert.rejects(rows.commit(table.insert('a', {})));
    assert.equal((await rows.get(table, 'a')) !== undefined, isApplied);
    await assert.rejects(fresh.log.anchor(undefined));
    await fresh.log.catchUp();
    assert.equal(fresh.log.isAnchored, isApplied);
  });

test('the snapshot replaces expired entries, and its loss is then noticed and not saved', async (t) => {
  const { journal, clock, retention, start, remove } = await setUp(t);
  const { fresh, rows } = await start();
  for (let i = 0; i < 40; i++) {
    await rows.commit(table.insert(String(i), {}));
    await journal.settled();
    clock.time += DAY_MS;
    if (i === 20) await fresh.log.save();
    retention.index = fresh.neededIndex;
  }
  assert(journal.first > 0);
  const next = (await start()).fresh;
  assert.deepEqual([next.log.isIncomplete, await next.compare()], [false, []]);
  await remove('row-states', 'root');
  await (await start()).fresh.log.save();
  assert((await start()).fresh.log.isIncomplete);
});
