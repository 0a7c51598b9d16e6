/** The follower under outages, races and backlogs, and the work that drives it. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { entryFacts } from '../../../src/platform/audit/entry-facts.ts';
import { createEncoder } from '../../../src/platform/audit/event.ts';
import type { Reducer } from '../../../src/platform/audit/follower/fold.ts';
import { Follower, type FollowerParts } from '../../../src/platform/audit/follower/follower.ts';
import { journalWork, type LeaderWorkParts } from '../../../src/platform/audit/leader-work.ts';
import { openAudit } from '../../../src/platform/audit/open-audit.ts';
import { Leadership } from '../../../src/platform/database/leader.ts';
import { pauseAt, withFaults } from '../../support/faults.ts';
import { journalAuthenticator, openJournal } from '../../support/journal.ts';
import { setUp } from './derived.ts';
import { ACCOUNT, collect, event, keyArn, NODE, temporaryFolder } from './sample.ts';

const counting: Reducer<number> = {
  name: 'count',
  apply: (_entry, _facts, put) => put('', '', 1),
  merge: (earlier, later) => earlier + later,
};
const countOf = async (follower: Follower) => (await follower.read(counting, '')).get('');

/** Returns a journal with two entries, of which a snapshot has counted the first. */
async function withSnapshot(t: TestContext) {
  const site = await setUp(t);
  const startNode = (more: Partial<FollowerParts> = {}) =>
    new Follower({ ...site.parts, name: 'test' as never, reducers: [counting], ...more });
  site.append({});
  await startNode().save();
  site.append({});
  return { ...site, startNode };
}

test('an outage of the store fails a question or a save, and does not count as damage', async (t) => {
  const { startNode, start, failNextPage, damage } = await withSnapshot(t);
  await start().follower.save();
  for (const attempt of [
    () => countOf(startNode()),
    () => startNode().readOrRepair(counting, ''),
    () => startNode().save(),
    () => start().views.deliveries(keyArn()),
  ]) {
    failNextPage();
    await assert.rejects(attempt(), /outage/);
  }
  assert.deepEqual(damage, []);
});

test('an outage of the journal fails a repair, so that no value is lost', async (t) => {
  const { startNode, journal, remove, stored } = await withSnapshot(t);
  await remove(await stored('test/page/'));
  const follower = startNode();
  await follower.advance();
  const { read } = journal;
  const failing = t.mock.method(journal, 'read', (index: number) =>
    index ? read(index) : assert.fail('outage'),
  );
  await assert.rejects(follower.save(), /outage/);
  failing.mock.restore();
  await follower.save();
  assert.equal(await countOf(startNode()), 2);
});

test('a page that another node has replaced during a save is a conflict, and raises no alarm', async (t) => {
  const { startNode, store, damage } = await withSnapshot(t);
  const get: typeof store.get = async (table, id) => {
    if (id.includes('/page/')) await startNode().save();
    return store.get(table, id);
  };
  await assert.rejects(startNode({ store: withFaults(store, { get }) }).save(), { code: 'conflict' });
  assert.deepEqual([await countOf(startNode()), damage], [2, []]);
});

test("a slow question that finds the root of its own node's unfinished save counts no entry twice", async (t) => {
  const { startNode, store, entries, append } = await withSnapshot(t);
  const slow = pauseAt(store, 'get');
  const get = t.mock.fn(store.get.bind(store));
  let answer: Promise<number | undefined> | undefined;
  const follower = startNode({
    // A save of a shortened journal calls this just before it begins to write.
    async recordMissing() {
      get.mock.mockImplementationOnce(slow.paused.get);
      answer = countOf(follower);
      await slow.reached;
    },
    store: withFaults(store, {
      get,
      async commit(change) {
        const result = await store.commit(change);
        if (change.put?.some(({ id }) => id.includes('/page/'))) await Promise.all([slow.resume(), answer]);
        return result;
      },
    }),
  });
  entries.length = 0;
  await follower.advance();
  for (const _ of [1, 2]) append({});
  await follower.save();
  assert.equal(await answer, 3);
});

test('a long backlog is read in steps, and a very long one is left to the leader', async (t) => {
  const { startNode, entries } = await withSnapshot(t);
  const repeated = event();
  while (entries.length < 10_010) entries.push({ ...repeated, index: entries.length });
  let applied = 0;
  const follower = startNode({ onEntry: () => applied++ });
  await follower.advance();
  assert.deepEqual([applied, await countOf(follower)], [10_000, 10_010]);
  entries.length = 600_000;
  await assert.rejects(countOf(startNode()), { code: 'unavailable', message: /leader has not yet derived/ });
});

test("a follower of the server's own events skips calls, even if the journal returns them", async (t) => {
  const { startNode, append } = await withSnapshot(t);
  append({ type: 'LockholmEvent' });
  assert.equal(await countOf(startNode({ name: 'own' as never, filter: 'own' })), 1);
});

test('a follower whose snapshot covers all entries, now expired, neither reads nor writes', async (t) => {
  const { startNode, journal, store } = await withSnapshot(t);
  await startNode().save();
  journal.first = journal.size;
  const read = t.mock.method(journal, 'read');
  const commit = t.mock.method(store, 'commit');
  await startNode().save();
  assert.deepEqual([read.mock.callCount(), commit.mock.callCount()], [0, 0]);
});

/**
 * Leads for 60 ticks, of which the tenth begins a segment. Returns the steps that were taken, with their
 * ticks.
 */
async function lead(
  retentionDays: number | undefined,
  more: Partial<LeaderWorkParts> = {},
  onExpiry?: (time: unknown) => void,
): Promise<string[]> {
  const term = new AbortController();
  const steps = [] as string[];
  let tick = 0;
  const note = (step: string) => async () => void steps.push(`${tick} ${step}`);
  const expire = (...args: unknown[]) => note('expire')().then(() => onExpiry?.(args.at(-1)));
  const journal = { lastSegment: 0, lastSegmentDay: 0, catchUp: async () => undefined, expire };
  async function follow() {
    tick += 1;
    if (tick === 10) Object.assign(journal, { lastSegment: 1, lastSegmentDay: 1 });
    if (tick === 20) journal.lastSegment = 2;
    if (tick === 60) term.abort();
  }
  const work = journalWork({
    clock: Date,
    journal,
    follower: { follow, savedIndex: 0, save: note('save'), checkPages: note('check') },
    retentionDays: () => retentionDays,
    report: assert.ifError,
    tickMs: 0,
    ...more,
  } as unknown as LeaderWorkParts);
  // The leader's timers keep no process alive.
  using _ = setInterval(() => undefined, 1000);
  await work({ signal: term.signal, run: (task) => task(), confirm: note('confirm') })();
  return steps;
}

test('entries expire by a time from before the check of the clock', async () => {
  let now = 1;
  const times: unknown[] = [];
  const jumpAfterCheck = () => {
    now *= 1000;
    return 30;
  };
  await lead(30, { clock: { now: () => now }, retentionDays: jumpAfterCheck }, (time) => times.push(time));
  assert.deepEqual(times, [1, 1000, 1_000_000]);
});

test('the leader saves each minute and at a new segment, and checks the pages once a day', async () => {
  assert.deepEqual(await lead(30), [
    '10 check',
    '10 save',
    '10 confirm',
    '10 expire',
    '20 save',
    '20 confirm',
    '20 expire',
    '60 save',
    '60 confirm',
    '60 expire',
  ]);
});

test('the leader removes nothing while retention is paused', async () => {
  assert.deepEqual(await lead(undefined), ['10 check', '10 save', '20 save', '60 save']);
});

test('questions that keep meeting a damaged page cannot flood the journal with alarms', async (t) => {
  const { store, clock, stored, remove } = await setUp(t);
  const journal = await openJournal(await temporaryFolder(t), { node: NODE });
  const audit = openAudit({
    node: NODE,
    journal,
    store,
    clock,
    encodeEvent: createEncoder(NODE),
    report: () => undefined,
    leader: Leadership.sole(),
    home: { account: ACCOUNT, region: 'us-east-1' },
    retentionDays: () => undefined,
  });
  await audit.begin(journalAuthenticator);
  await audit.recordStart();
  await audit.finish();
  await remove(await stored('views/page/'));
  t.mock.method(performance, 'now', () => 0);
  for (const _ of [1, 2, 3]) await assert.rejects(audit.lastUsage(keyArn()), { name: 'RowError' });
  await journal.settled().then(journal.catchUp);
  const names = (await collect(journal.read(0))).map((entry) => entryFacts(entry).name);
  await journal.close();
  assert.deepEqual(names, ['ServerStarted', 'DerivedRowRefused']);
});
