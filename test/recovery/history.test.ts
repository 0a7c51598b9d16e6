/**
 * How a node notices that its database has gone back in time. test/recovery has whole
 * clusters.
 */
import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { gapWarnings } from '../../src/audit-tree/history/gaps.ts';
import {
  findLoss,
  type History,
  type Loss,
  type StoredHistory,
} from '../../src/audit-tree/history/history.ts';
import { HistoryFile } from '../../src/audit-tree/history/history-file.ts';
import { commitsForHosts } from '../../src/audit-tree/host-commits.ts';
import { beginNewLog, ensureIdentity, newLogWarnings } from '../../src/audit-tree/identity.ts';
import { DAY_MS } from '../../src/base/clock.ts';
import { RefusedRowError } from '../../src/platform/audit/fresh-rows/fresh-rows.ts';
import type { Decision } from '../../src/platform/audit/fresh-rows/row-log.ts';
import type { LogSnapshot } from '../../src/platform/audit/journal/transfer.ts';
import { openRows } from '../../src/platform/database/rows.ts';
import type { Rows } from '../../src/platform/database/rows-contract.ts';
import { NodeHistory, type NodeHistoryParts } from '../../src/recovery/node-history.ts';
import { temporaryFolder } from '../platform/audit/sample.ts';
import { HmacAuthenticator } from '../platform/database/hmac-authenticator.ts';
import { temporaryStore } from '../platform/database/temporary.ts';

async function emptyRows(t: TestContext) {
  const { store, destroy } = await temporaryStore();
  t.after(destroy);
  return openRows(store, new HmacAuthenticator());
}

describe('a database has lost', () => {
  const entries = ['decision', 'call'].map((id, at) => ({ id, index: 5 + at }));
  const journal = {
    first: 5,
    lastTime: DAY_MS,
    unnumbered: [{ id: 'waiting' }],
    writers: { storedBy: (writer: string) => (writer === 'known' ? 3 : undefined) },
    read: (from: number) => entries.filter(({ index }) => index >= from),
  } as unknown as LogSnapshot;
  const stored: StoredHistory = { log: 'log', gaps: [], pendingGap: null, journal, lacks: async () => false };
  const seen: History = {
    log: 'log',
    earlier: ['ended'],
    gaps: 0,
    time: DAY_MS,
    commit: {} as History['commit'],
    logged: { size: 7, event: 'call' },
    answered: { writer: 'known', batches: 3 },
    decided: { from: 5, event: 'decision' },
  };
  const lostDecision = { decided: { from: 5, event: 'lost' } };
  const lostEntry = { logged: { size: 7, event: 'lost' } };
  const gap = { number: 1, from: 0, to: DAY_MS, isRolledForward: false };
  const cases: readonly (readonly [Loss, string, Partial<History>, Partial<StoredHistory>?])[] = [
    ['nothing', 'it has all that the node saw', {}],
    ['nothing', 'the custodians have begun a new log', lostDecision, { log: 'new' }],
    ['nothing', 'the last decision has expired', { decided: { from: 4, event: 'expired' } }],
    ['nothing', 'the last decision waits for its index', { decided: { from: 7, event: 'waiting' } }],
    ['nothing', 'the node has written no batch', { answered: { writer: 'new', batches: 0 } }],
    ['nothing', 'it may have forgotten the writer', { answered: { writer: 'old', batches: 1 }, time: 0 }],
    ['nothing', 'it has recorded the gap', lostEntry, { gaps: [gap] }],
    ['bookkeeping', 'it lacks only a commit', {}, { lacks: async () => true }],
    ['events', 'its last entry is another', lostEntry],
    ['events', 'its gap ended long before', lostEntry, { pendingGap: { ...gap, to: 1 } }],
    ['events', 'it lacks a batch', { answered: { writer: 'known', batches: 4 } }],
    ['events', 'it lacks a recent writer', { answered: { writer: 'new', batches: 1 } }],
    ['decisions', 'it lacks the last one, even within a gap', lostDecision, { gaps: [gap] }],
    ['decisions', 'it lacks the last one and its ids', lostDecision, { log: undefined }],
    ['decisions', 'it names a log that has ended', {}, { log: 'ended' }],
  ];
  for (const [loss, reason, ofNode, ofDatabase] of cases)
    it(`${loss} if ${reason}`, async () =>
      assert.equal(await findLoss({ ...seen, ...ofNode }, { ...stored, ...ofDatabase }), loss));
});

interface KnownRows {
  lastDecision?: Decision;
  isIncomplete?: boolean;
}

/** Starts a node on the folder `data`. */
async function beginHistory(t: TestContext, data: string, rows: Rows, rowLog: KnownRows) {
  const backedUp = t.mock.fn(async () => undefined);
  const position = t.mock.fn(async () => '1');
  const history = await NodeHistory.begin({
    file: new HistoryFile(data),
    rows,
    rowLog,
    backedUp,
    clock: { now: () => 0 },
    postgres: { gate: { seen: { id: 'database' } }, position },
    journal: { size: 0, answered: { writer: 'new', batches: 0 }, read: () => [] },
    liveNodes: () => [],
  } as unknown as NodeHistoryParts);
  return { history, backedUp, position };
}

it('a node that starts on a damaged log remembers its last decision until the operator accepts the loss', async (t) => {
  const [data, rows] = [await temporaryFolder(t), await emptyRows(t)];
  const remembered = () => new HistoryFile(data).content.history?.decided?.event;
  const first: KnownRows = { lastDecision: { from: 2, event: 'revocation' } };
  const serving = await beginHistory(t, data, rows, first);
  first.isIncomplete = true;
  await serving.history.decide();
  assert.equal(remembered(), 'revocation');

  const second: KnownRows = { lastDecision: { from: 1, event: 'grant' }, isIncomplete: true };
  const held = await beginHistory(t, data, rows, second);
  await held.history.decide();
  assert.equal(remembered(), 'revocation');
  Object.assign(second, { lastDecision: { from: 3, event: 'acceptance' }, isIncomplete: false });
  await held.history.decide();
  assert.equal(remembered(), 'acceptance');
});

it('a change is decided once the repository and the database have it, and is awaited only until then', async (t) => {
  const data = await temporaryFolder(t);
  const rowLog: KnownRows = {};
  const { history, backedUp, position } = await beginHistory(t, data, await emptyRows(t), rowLog);
  rowLog.lastDecision = { from: 0, event: 'revocation' };
  position.mock.mockImplementationOnce(() => Promise.reject(new Error('failover')));
  await assert.rejects(history.decide(), /failover/);
  assert.equal(history.current.decided, undefined);
  for (const _ of [1, 2]) await history.decide();
  assert.deepEqual(
    [new HistoryFile(data).content.history?.decided, backedUp.mock.callCount()],
    [rowLog.lastDecision, 2],
  );
});

it("a copy of the database remembers that it lacked a host's commit after it has pruned that position", async (t) => {
  const rows = await emptyRows(t);
  const ask = (answer?: boolean) =>
    commitsForHosts({ gate: { lacks: async () => answer, lastLine: '' } }, rows).lacks('commit', 'host');
  const answers = await Array.fromAsync([undefined, true, true, undefined, false, undefined], ask);
  assert.deepEqual(answers, [false, true, true, true, false, false]);
});

it('ids that could not be stored are used only while their row is refused', async (t) => {
  const rows = await emptyRows(t);
  const commit = t.mock.method(rows, 'commit', () => Promise.reject(new RefusedRowError('removed')));
  assert.deepEqual(await ensureIdentity(rows), await ensureIdentity(rows));
  commit.mock.mockImplementation(() => Promise.reject(new Error('outage')));
  await assert.rejects(ensureIdentity(rows), /outage/);
});

it('a report warns of a new log that the operator has accepted, and not of an unbroken one', async (t) => {
  const rows = await emptyRows(t);
  assert.deepEqual([await newLogWarnings(rows), await gapWarnings(rows)], [[], []]);
  await rows.commit(await beginNewLog(rows, 0));
  assert.match(String(await newLogWarnings(rows)), /began a new log, last at 1970/);
});
