/**
 * Nodes in one process, with one store and a database clock that the test sets. They send heartbeats only
 * when told.
 */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { DAY_MS } from '../../../src/base/clock.ts';
import type { Term } from '../../../src/base/scheduling/term.ts';
import { ignoreConflict } from '../../../src/platform/database/conflict.ts';
import { fenceCommits, Leadership, outsideTerm } from '../../../src/platform/database/leader.ts';
import { LEASE_MS, liveNodes } from '../../../src/platform/database/nodes.ts';
import { withRowLock } from '../../../src/platform/database/row-lock.ts';
import { openRows } from '../../../src/platform/database/rows.ts';
import { settingTable } from '../../../src/platform/database/table.ts';
import { withCommit } from '../../../src/platform/database/with-commit.ts';
import { Election } from '../../../src/platform/jobs/election.ts';
import { endGeneration, fenceSeal } from '../../../src/seal-rotation/fence.ts';
import { HmacAuthenticator } from '../database/hmac-authenticator.ts';
import { temporaryStore } from '../database/temporary.ts';

async function setUp(t: TestContext) {
  const opened = await temporaryStore();
  t.after(() => opened.destroy());
  const authenticator = new HmacAuthenticator();
  const database = { time: Date.UTC(2026, 0, 1) };
  async function node(name: string, place = { host: name, folder: '/data' }) {
    const state = { offset: 0, beforeTakeover: async () => {}, stopped: Promise.resolve() };
    const store = fenceCommits(
      withCommit(opened.store, async (change) => {
        if (change.put?.[0]?.table === 'leader') await state.beforeTakeover();
        return opened.store.commit(change);
      }),
    );
    const rows = await openRows(store, authenticator);
    const leadership = new Leadership();
    const terms: Term[] = [];
    leadership.whileLeading((term) => {
      terms.push(term);
      return () => state.stopped;
    });
    const election = new Election({
      node: name,
      rows,
      store,
      leadership,
      clock: { now: () => database.time + state.offset },
      databaseTime: async () => database.time,
      facts: () => ({ release: '1.2.3', ...place, isPlainHttp: false }),
      log: { info: () => undefined, warn: () => undefined },
    });
    await election.beat();
    return { state, rows, leadership, terms, election };
  }
  return { store: opened.store, authenticator, database, a: await node('a'), b: await node('b'), node };
}

const write = (id: string) => settingTable.insert(id, {});
const DEPOSED = { code: 'unavailable', message: /no longer the leader/ };

test('the first node leads for as long as its heartbeats arrive', async (t) => {
  const { database, a, b } = await setUp(t);
  for (let i = 0; i < 3; i++) {
    database.time += LEASE_MS - 1;
    await b.election.beat();
    await a.election.beat();
  }
  assert.deepEqual([a.terms.length, b.terms.length], [1, 0]);
  assert.equal(b.election.roster.leader?.id, 'a');
  assert.equal(b.election.leaderProblem, undefined);
});

test('a leader that thaws after its replacement changes nothing, but still serves calls', async (t) => {
  const { database, a, b } = await setUp(t);
  const term = a.terms[0] ?? assert.fail();
  await term.run(() => a.rows.commit(write('before')));
  database.time += LEASE_MS;
  await b.election.beat();
  assert.deepEqual(
    (await liveNodes(b.rows)).map(({ id }) => id),
    ['b'],
  );
  assert.ok(a.leadership.isLeading && b.leadership.isLeading);

  const late = async () => {
    await new Promise((resolve) => setTimeout(resolve));
    await a.rows.commit(write('after')).catch(ignoreConflict);
  };
  await assert.rejects(term.run(late), DEPOSED);
  await assert.rejects(term.confirm(), DEPOSED);
  assert.equal(await b.rows.get(settingTable, 'after'), undefined);
  await a.rows.commit(write('call'));
  await term.run(() => outsideTerm(() => a.rows.commit(write('timer'))));

  await a.election.beat();
  assert.ok(term.signal.aborted && !a.leadership.isLeading);
  await b.terms[0]?.run(() => assert.rejects(b.rows.commit(write('call')), { code: 'conflict' }));
});

test('the work of an earlier term stays refused when its node leads again', async (t) => {
  const { database, a, b } = await setUp(t);
  database.time += LEASE_MS;
  await b.election.beat();
  await a.election.beat();
  await b.election.stop();
  await a.election.beat();
  const [first = assert.fail(), second = assert.fail()] = a.terms;
  await assert.rejects(
    first.run(() => a.rows.commit(write('row'))),
    DEPOSED,
  );
  await second.run(() => a.rows.commit(write('row')));
});

test('a heartbeat at the last moment prevents a takeover', async (t) => {
  const { database, a, b } = await setUp(t);
  database.time += LEASE_MS;
  b.state.beforeTakeover = () => a.election.beat();
  await b.election.beat();
  assert.deepEqual([a.leadership.isLeading, b.leadership.isLeading], [true, false]);
});

test('after a clean stop, exactly one other node leads without waiting for the lease', async (t) => {
  const { a, b, node } = await setUp(t);
  const c = await node('c');
  await a.election.stop();
  await Promise.all([b.election.beat(), c.election.beat()]);
  assert.ok(a.terms[0]?.signal.aborted);
  assert.equal(b.terms.length + c.terms.length, 1);
});

test('a node whose clock is over a minute off does not lead, and no leader is a problem', async (t) => {
  const { a, b } = await setUp(t);
  a.state.offset = 60_000;
  await a.election.beat();
  assert.equal(a.election.clockProblem, undefined);
  [a.state.offset, b.state.offset] = [61_000, -61_000];
  for (const { election } of [a, b]) await election.beat();
  assert.match(a.election.clockProblem ?? '', /61 s ahead/);
  assert.match(b.election.clockProblem ?? '', /61 s behind/);
  assert.ok(!a.leadership.isLeading && !b.leadership.isLeading);
  assert.match(b.election.leaderProblem ?? '', /no node holds/);
  b.state.offset = 0;
  await b.election.beat();
  assert.ok(b.leadership.isLeading);
});

test('a dead node is lost until another starts in its place, and a clean stop loses none', async (t) => {
  const { database, a, node } = await setUp(t);
  database.time += LEASE_MS;
  await a.election.beat();
  const others = [await node('c'), await node('d', { host: 'b', folder: '/other' })];
  for (const { election } of [...others, a])
    assert.deepEqual(
      election.lostNodes.map(({ host }) => host),
      ['b'],
    );
  const successor = await node('e', { host: 'b', folder: '/data' });
  assert.deepEqual(successor.election.lostNodes, []);
  await a.election.beat();
  for (const { election } of [...others, successor]) await election.stop();
  database.time += LEASE_MS;
  await a.election.beat();
  assert.deepEqual(a.election.lostNodes, []);
});

test('a node on another host replaces a dead one, and a restart of a survivor does not', async (t) => {
  const { database, a, b, node } = await setUp(t);
  await b.election.beat();
  database.time += LEASE_MS;
  await a.election.stop();
  const restarted = await node('a2', { host: 'a', folder: '/data' });
  assert.equal(restarted.election.lostNodes.length, 1);
  assert.deepEqual((await node('c')).election.lostNodes, []);
});

test('a node that comes back replaces only itself, and not one that has died meanwhile', async (t) => {
  const { database, a, b, node } = await setUp(t);
  for (let i = 0; i < 2; i++) await a.election.beat();
  await b.election.stop();
  for (let i = 0; i < 2; i++) await a.election.beat();
  database.time += LEASE_MS;
  const back = await node('b2', { host: 'b', folder: '/data' });
  assert.equal(back.election.lostNodes[0]?.host, 'a');
});

test('the leader removes the row of a lost node a day after its last heartbeat', async (t) => {
  const { database, a } = await setUp(t);
  database.time += DAY_MS;
  await a.election.beat();
  assert.equal((await a.election.readMembership()).nodes.length, 2);
  database.time += 1;
  await a.election.beat();
  assert.deepEqual(
    (await a.election.readMembership()).nodes.map(({ id }) => id),
    ['a'],
  );
});

test('a node with the keys of an earlier seal cannot commit', async (t) => {
  const { store, authenticator, a } = await setUp(t);
  const rowsOf = (generation: number) =>
    openRows(
      fenceSeal(store, () => generation),
      authenticator,
    );
  const earlier = await rowsOf(1);
  const later = await rowsOf(2);
  await earlier.commit(write('before'));
  for (let i = 0; i < 2; i++) await endGeneration(a.rows, 1);
  await assert.rejects(earlier.commit(write('after')), { code: 'unavailable', message: /seal was rotated/ });
  await later.commit(write('after'));
});

test('a node whose earlier work does not stop lets another node lead', async (t) => {
  const { a, b } = await setUp(t);
  a.state.stopped = new Promise(() => undefined);
  for (const offset of [61_000, 0]) {
    a.state.offset = offset;
    await a.election.beat();
  }
  await b.election.beat();
  assert.deepEqual([a.leadership.isLeading, b.leadership.isLeading], [false, true]);
});

test('a node that was frozen with a lock changes nothing, and timers that outlive a lock still commit', async (t) => {
  const { database, a, b } = await setUp(t);
  const released = Promise.withResolvers<void>();
  let later: Promise<void> | undefined;
  const frozen = withRowLock(a.rows, 'lock', 'a', async () => {
    await a.rows.commit(write('before'));
    database.time += LEASE_MS;
    await b.election.beat();
    await withRowLock(b.rows, 'lock', 'b', async () => {
      later = released.promise.then(() => b.rows.commit(write('later')));
    });
    await a.rows.commit(write('after'));
  });
  await assert.rejects(frozen, /another has taken lock/);
  assert.equal(await b.rows.get(settingTable, 'after'), undefined);
  released.resolve();
  await later;
});
