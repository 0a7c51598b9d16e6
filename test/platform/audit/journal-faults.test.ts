/** The journal's protocol over a store that fails, lies or has another writer. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { describe, it, mock, type TestContext } from 'node:test';
import { DAY_MS } from '../../../src/base/clock.ts';
import { JournalError } from '../../../src/platform/audit/contract.ts';
import { batchMac, writerKeys } from '../../../src/platform/audit/journal/batch-mac.ts';
import { ForkDetector } from '../../../src/platform/audit/journal/fork-detector.ts';
import {
  decodeBatch,
  encodeBatch,
  encodeBlock,
  type Head,
} from '../../../src/platform/audit/journal/format.ts';
import { buildBlock, createHead, extendLog, readHead } from '../../../src/platform/audit/journal/head.ts';
import { importLog } from '../../../src/platform/audit/journal/import.ts';
import { openLocalStore } from '../../../src/platform/audit/journal/local/store.ts';
import { filterBatches } from '../../../src/platform/audit/journal/numbering.ts';
import { PostgresJournalStore } from '../../../src/platform/audit/journal/postgres-store.ts';
import { LogReader } from '../../../src/platform/audit/journal/reader.ts';
import type { BlockRow, JournalStore } from '../../../src/platform/audit/journal/store.ts';
import { Writer, WriterStates } from '../../../src/platform/audit/journal/writers.ts';
import type { Store } from '../../../src/platform/database/contract.ts';
import { withFaults } from '../../support/faults.ts';
import { journalAuthenticator as authenticator, noDatabase, TestJournal } from '../../support/journal.ts';
import { ACCOUNT, collect, event, NODE, temporaryFolder } from './sample.ts';

const corrupt = (message: RegExp) => ({ code: 'corrupt', message });
const indexes = (entries: readonly { readonly index: number }[]) => entries.map(({ index }) => index);
const largest = { ...event(), body: Buffer.alloc(256 * 1024) };

/** Each block of this store begins a segment. */
async function emptyStore(t: TestContext) {
  t.after(() => store.close());
  const store = await openLocalStore(await temporaryFolder(t), noDatabase, 1);
  return { store, authenticator };
}

async function setUp(t: TestContext, blocks = 0) {
  const parts = await emptyStore(t);
  const startNode = async () => {
    const journal = new TestJournal(parts.store, { node: NODE, clock: { now: () => 9 * DAY_MS } });
    await journal.open(authenticator, NODE);
    journal.keepFrom(Infinity);
    return journal;
  };
  const journal = await startNode();
  for (let i = 0; i < blocks; i++) await journal.append(event({ time: 9 * DAY_MS }));
  return { ...parts, parts, journal, startNode };
}

describe('a batch', () => {
  it('has the same events in memory as in the store, compressed or not', () => {
    const events = [event(), largest, event()];
    for (const compresses of [false, true]) {
      const { data, decoded } = encodeBatch(new Writer().begin(0), events, compresses);
      const withoutFacts = decoded.events.map(({ facts: _, ...stored }) => stored);
      assert.deepEqual(decodeBatch(data), { ...decoded, events: withoutFacts });
    }
  });

  it('is refused before its commit if an event is too large, or all of them are', async (t) => {
    const store = (await setUp(t)).journal.journalCommits(new Proxy({} as Store, { get: () => assert.fail }));
    await assert.rejects(store.commit({ event: { ...largest, envelope: largest.body } }), /1 to 4096 bytes/);
    await assert.rejects(store.commit({ copies: Array(252).fill(largest) }), /at most 63 MiB/);
  });

  it('counts as stored only once acknowledged, and is awaited for an hour if its answer was lost', (t) => {
    const now = t.mock.method(performance, 'now', () => 0);
    const writer = new Writer();
    for (const outcome of ['stored', 'refused', 'unknown'] as const)
      writer.settle(writer.begin(0).number, outcome);
    assert.deepEqual([writer.stored, writer.acknowledged, writer.begin(0).open], [1, 0, [2]]);
    now.mock.mockImplementation(() => 3_600_001);
    assert.deepEqual(writer.begin(0).open, [3]);
  });

  it('cannot be replayed once its writer is forgotten', () => {
    const writers = new WriterStates({ writers: {}, horizon: 5 } as Head);
    assert.deepEqual(
      [4, 5].map((base) => writers.admit(new Writer().begin(base))),
      ['stale', 'new'],
    );
  });
});

describe('numbering', () => {
  it('limits a page by the size of its batches before compression', async (t) => {
    const { parts } = await setUp(t);
    const { head } = await readHead(parts);
    const writer = new Writer();
    const [key = assert.fail()] = await writerKeys(authenticator, head.id, writer.name);
    const batches = [1n, 2n, 3n].map((id) => {
      const { data } = encodeBatch(writer.begin(0), Array(8).fill(largest), true);
      return { id, data, mac: batchMac(writer.name, key, data) };
    });
    t.mock.method(parts.store, 'readBatches', async () => batches);
    assert.deepEqual((await filterBatches(parts, head, new WriterStates(head), [1n, 3n])).taken, [1n, 2n]);
  });

  it('gives up without a write if the store keeps announcing batches that it does not return', async (t) => {
    const { journal, store } = await setUp(t);
    t.mock.method(store, 'readBatches', async () => [], { times: 200 });
    const extend = t.mock.method(store, 'extend');
    await assert.rejects(journal.append(event()), { code: 'unavailable', message: /too many batches/ });
    assert.equal(extend.mock.callCount(), 0);
  });

  it('has only one winner if two writers begin at the same head', async (t) => {
    const { parts } = await setUp(t);
    const stored = await readHead(parts);
    const winner = await extendLog(parts, stored, { events: [event()], now: 0 });
    assert.equal(await extendLog(parts, stored, { events: [event()], now: 0 }), undefined);
    assert.deepEqual((await readHead(parts)).head, winner?.head);
  });

  it('needs no engine while the head is unchanged, and refuses events while it is missing', async (t) => {
    const { journal, store } = await setUp(t);
    const { verified } = authenticator;
    await journal.catchUp();
    assert.equal(authenticator.verified, verified);
    t.mock.method(store, 'readHead', async () => undefined, { times: 1 });
    await assert.rejects(journal.catchUp(), corrupt(/its head is missing/));
    await assert.rejects(journal.append(event()), corrupt(/its head is missing/));
  });
});

describe('maintenance', () => {
  it('lets a node read on after the leader has removed segments, also a second time', async (t) => {
    const { journal, startNode } = await setUp(t, 4);
    const other = await startNode();
    for (const needed of [1, 2]) await journal.expire(-1, needed);
    assert.deepEqual([indexes(await collect(other.read(0))), other.tamperedAt], [[2, 3], 0]);
  });

  it('refuses a rotation of the seal while another node keeps writing', async (t) => {
    const { journal, store } = await setUp(t);
    t.mock.method(store, 'extend', async () => false);
    await assert.rejects(
      journal.replaceMacs(() => undefined),
      /another node is writing/,
    );
  });

  it('stops an import beside another writer, and completes it at the next attempt', async (t) => {
    const parts = await emptyStore(t);
    const frame = { first: 7, count: 1, beginsSegment: true, data: encodeBlock([event()]) };
    const attempt = () => importLog(parts, { name: NODE, first: 7, frames: ReadableStream.from([frame]) });
    t.mock.method(parts.store, 'extend', async () => false, { times: 1 });
    await assert.rejects(attempt(), { code: 'unavailable', message: /Another process is writing/ });
    await attempt();
    assert.equal((await readHead(parts)).head.imported, 8);
  });

  it('does not open a journal whose import is unfinished', async (t) => {
    const parts = await emptyStore(t);
    await createHead(parts, { name: NODE, isImporting: true });
    const journal = new TestJournal(parts.store, { node: NODE });
    await assert.rejects(journal.open(authenticator, NODE), corrupt(/were being imported/));
  });

  it('closes a read snapshot of PostgreSQL that cannot lock the blocks', async (t) => {
    const readSnapshot = { query: () => Promise.reject(new Error('lock timeout')), close: t.mock.fn() };
    await assert.rejects(
      new PostgresJournalStore({ readSnapshot: async () => readSnapshot } as never).readSnapshot(),
      /lock timeout/,
    );
    assert.equal(readSnapshot.close.mock.callCount(), 1);
  });
});

it('only its own store continues a journal, unless it has not been opened', async (t) => {
  const { journal, store } = await setUp(t);
  const other = await setUp(t);
  assert.equal(await journal.isContinuedBy(store), true);
  assert.equal(await journal.isContinuedBy(other.store), false);
  assert.equal(await new TestJournal(store, { node: NODE }).isContinuedBy(other.store), true);
});

describe('a store with authentic blocks of two branches', () => {
  const linkTo = (block?: BlockRow) => (block ? hash('sha256', block.header) : '');
  const blockAfter = (block?: BlockRow): BlockRow => ({
    ...buildBlock(block ? block.first + 1 : 0, [event()], linkTo(block), 0),
    mac: Buffer.of(1),
  });
  const a = blockAfter();
  const b = blockAfter(a);
  const rival = blockAfter(a);
  const c = blockAfter(b);
  const headAt = (block: BlockRow) =>
    ({ id: 'log', first: 0, segment: 0, size: block.first + 1, last: linkTo(block) }) as Head;
  const serving = (...blocks: BlockRow[]) =>
    withFaults({} as JournalStore, {
      segments: async () => [0],
      headersAfter: async () => blocks,
      // It answers once, so that a reader that asks again fails instead of spinning.
      blocksFrom: mock.fn(
        async (): Promise<BlockRow[]> => assert.fail(),
        async () => blocks,
        { times: 1 },
      ),
      headerAt: async () => blocks[0],
      findBlocks: async () => ({ firsts: [0, 1] }),
      blocksAt: async () => blocks,
      damaged: (what) => new JournalError('corrupt', what),
    });
  const trusting = { verify: async (rows: readonly unknown[]) => rows.map(() => true) };
  const readerAt = (last: BlockRow, store: JournalStore) =>
    new LogReader({ store, authenticator: trusting }, () => headAt(last));

  for (const [what, store, next] of [
    ['of another journal', serving(b, c), { ...headAt(c), id: 'other' }],
    ['through a block of the other branch', serving(rival, c), headAt(c)],
    ['through a header that is not JSON', serving({ ...b, header: Buffer.from('{') }, c), headAt(c)],
    ['whose last block is withheld', serving(b), headAt(c)],
    ['that ends the other branch', serving(b), headAt(rival)],
  ] as const)
    it(`cannot move a node to a head ${what}`, () =>
      assert.rejects(
        new ForkDetector().follow(store, headAt(a), next),
        corrupt(/no longer has the 1 entries/),
      ));

  it('cannot exchange a block that a node has followed', async () => {
    const links = new ForkDetector();
    await links.follow(serving(b, c), headAt(a), headAt(c));
    assert.deepEqual([a, b, rival, c].map(links.isOnKnownBranch), [true, true, false, true]);
  });

  it('need not have the blocks that have expired since a node last looked', async () => {
    const links = new ForkDetector();
    await links.follow(serving(), headAt(a), { ...headAt(c), first: 2 });
    assert(links.isOnKnownBranch(c));
  });

  for (const [what, store, message] of [
    ['no block', serving(), /entry 0 is missing/],
    ['a gap', serving(a, c), /entry 1 is missing/],
    ['a block twice', serving(a, a), /entry 1 is missing/],
    ['a mix of both', serving(a, rival, c), /entry 2 belongs to another history/],
    ['the events of another block', serving(a, { ...b, data: rival.data }), /entry 1 was changed/],
    ['real events as placeholders', serving(a, { ...rival, isLost: true }), /entry 1 was changed/],
  ] as const)
    it(`cannot give a reader ${what}`, () =>
      assert.rejects(collect(readerAt(c, store).read(0)), corrupt(message)));

  it('cannot give a reader blocks beyond its head', async () => {
    assert.deepEqual(indexes(await collect(readerAt(a, serving(a, rival)).read(0))), [0]);
  });

  it('cannot withhold a block from a search by time or by account', async () => {
    const reader = readerAt(c, serving(a));
    const range = { account: ACCOUNT, from: 0, to: 3, since: 0, until: Infinity, newestFirst: false };
    await assert.rejects(reader.headerAt(1), corrupt(/entry 1 is missing/));
    await assert.rejects(collect(reader.search(range)), corrupt(/entries near 0 are missing/));
  });
});
