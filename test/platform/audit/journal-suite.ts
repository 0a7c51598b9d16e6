/**
 * The acceptance suite of src/platform/audit/contract.ts, which the journal MUST pass on every store.
 */
import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { parseEvent } from '../../../src/audit-verifier/log/entry.ts';
import { DAY_MS } from '../../../src/base/clock.ts';
import { LogSearch } from '../../../src/cloudtrail/search.ts';
import { tenantView } from '../../../src/cloudtrail/tenant-view.ts';
import type { AccountRange, EncodedEvent } from '../../../src/platform/audit/contract.ts';
import { entryFacts } from '../../../src/platform/audit/entry-facts.ts';
import { createEncoder } from '../../../src/platform/audit/event.ts';
import { encodeBlock } from '../../../src/platform/audit/journal/format.ts';
import { importLog } from '../../../src/platform/audit/journal/import.ts';
import { BlockJournal } from '../../../src/platform/audit/journal/journal.ts';
import type { JournalStore } from '../../../src/platform/audit/journal/store.ts';
import { snapshotLog } from '../../../src/platform/audit/journal/transfer.ts';
import { createFilter } from '../../../src/platform/audit/search/filter.ts';
import { ignoreConflict } from '../../../src/platform/database/conflict.ts';
import type { LogBatch, Store } from '../../../src/platform/database/contract.ts';
import type { LogAuthenticator } from '../../../src/platform/database/rows-contract.ts';
import { rounds, seeded } from '../../support/random.ts';
import { row } from '../database/fixtures.ts';
import { HmacAuthenticator, whileRotating } from '../database/hmac-authenticator.ts';
import { ACCOUNT, collect, event, NODE } from './sample.ts';
import { ACCOUNTS, appendOldBlock, CRITERION_NAMES, randomCriteria, randomEvent } from './search-model.ts';

const START = Date.UTC(2026, 0, 1);
const OTHER = '444455556666';
const events = (count: number) => Array.from({ length: count }, () => event());
const text = ({ id, envelope, body }: EncodedEvent) => [id, Buffer.from(envelope), Buffer.from(body)];

const ids = (all: readonly { readonly id: string }[]) => all.map(({ id }) => id);
const corrupt = { name: 'JournalError', code: 'corrupt' };
const authenticator = new HmacAuthenticator();
const home = { account: '000000000000', region: 'us-east-1' };

interface Place {
  /** The rows whose commits insert batches. */
  readonly rows: Store;
  openStore(): Promise<JournalStore>;
}

async function entriesOf(journal: BlockJournal) {
  await journal.catchUp();
  return collect(journal.read(0));
}

/** `prepare` makes an empty place for a journal. */
export function journalSuite(name: string, prepare: (t: TestContext) => Promise<Place>) {
  const start = async (t: TestContext, fill?: (store: JournalStore) => Promise<void>) => {
    const { rows, openStore } = await prepare(t);
    const clock = { time: START, now: () => clock.time };
    const open = async (store: JournalStore, keys: LogAuthenticator) => {
      const journal = new BlockJournal({ store, clock, home, encodeEvent: createEncoder(NODE) });
      await journal.open(keys, NODE).catch((error) => journal.close().then(() => Promise.reject(error)));
      return journal;
    };
    const reopen = async (keys: LogAuthenticator = authenticator) => {
      const journal = await open(await openStore(), keys);
      await journal.catchUp();
      return journal;
    };
    const store = await openStore();
    await fill?.(store);
    return { journal: await open(store, authenticator), reopen, store, rows, clock };
  };

  describe(name, () => {
    it('keeps events and their copies in order and byte for byte', async (t) => {
      const { journal, reopen } = await start(t);
      const written = events(1500).map((each) => ({ ...each, copies: events(1) }));
      await Promise.all(written.map((each) => journal.append(each)));
      await journal.close();
      const again = await reopen();
      const entries = await collect(again.read(0));
      assert.deepEqual(entries.map(text), written.flatMap((each) => [each, ...each.copies]).map(text));
      assert(entries.every(({ index }, at) => index === at));
      assert.deepEqual((await collect(again.read(2998))).map(text), entries.slice(2998).map(text));
      assert.deepEqual(await collect(again.read(3000)), []);
      await again.close();
    });

    it('reports its size and the time of its last entry', async (t) => {
      const { journal, reopen } = await start(t);
      assert.deepEqual([journal.size, journal.lastTime], [0, 0]);
      await journal.append(event({ time: START }));
      await journal.append(event({ time: START + 5 }));
      await journal.catchUp();
      assert.deepEqual([journal.size, journal.lastTime], [2, START + 5]);
      await journal.close();
      const again = await reopen();
      assert.deepEqual([again.size, again.lastTime], [2, START + 5]);
      await again.close();
    });

    it('acknowledges in order, and notifies subscribers', async (t) => {
      const { journal } = await start(t);
      const order: number[] = [];
      let writes = 0;
      journal.subscribe(() => writes++);
      await Promise.all(events(100).map((each, at) => journal.append(each).then(() => order.push(at))));
      assert.deepEqual(order, [...order.keys()]);
      assert(writes > 0);
      await journal.close();
    });

    it('finishes pending appends before it closes, and refuses later ones', async (t) => {
      const { journal, reopen } = await start(t);
      const pending = events(10).map((each) => journal.append(each));
      await journal.close();
      await Promise.all(pending);
      await assert.rejects(journal.append(event()), { name: 'JournalError', code: 'closed' });
      const again = await reopen();
      assert.equal(again.size, 10);
      await again.close();
    });

    it('refuses an event that the format cannot hold, and stays usable', async (t) => {
      const { journal } = await start(t);
      const { id, envelope, body } = event();
      const invalid = [
        { id, envelope: Buffer.alloc(4097), body },
        { id, envelope: Buffer.alloc(0), body },
        { id, envelope, body: Buffer.alloc(256 * 1024 + 1) },
        { id, envelope, body: Buffer.alloc(16) },
      ];
      for (const each of invalid) await assert.rejects(journal.append(each), RangeError);
      await journal.append({ id, envelope, body: Buffer.alloc(256 * 1024) });
      await journal.catchUp();
      assert.equal(journal.size, 1);
      await journal.close();
    });

    it('numbers the events of commits and of other calls once, in order, and none of a commit that fails', async (t) => {
      const { journal, rows, reopen } = await start(t);
      const store = journal.journalCommits(rows);
      const chain = async () => {
        const acknowledged: string[] = [];
        for (let step = 0; step < 30; step += 1) {
          const next = event();
          // Each row is created once, so most commits fail.
          if (step % 2 && !(await store.commit({ put: [row(`${step}`)], event: next }).catch(ignoreConflict)))
            continue;
          await journal.append(next);
          acknowledged.push(next.id);
          if (step % 8 === 0) assert(ids(await entriesOf(journal)).includes(next.id));
        }
        return acknowledged;
      };
      const chains = await Promise.all(Array.from({ length: 5 }, chain));
      await journal.close();
      const again = await reopen();
      const found = ids(await entriesOf(again));
      assert.deepEqual([found.length, again.tamperedAt], [5 * 15 + 15, 0]);
      for (const each of chains)
        assert.deepEqual(
          found.filter((id) => each.includes(id)),
          each,
        );
      await again.close();
    });

    it('drops a repeated batch, and reports a forged one and a removed one', async (t) => {
      const { journal, store, rows } = await start(t);
      const append = t.mock.method(store, 'append');
      await journal.append(event());
      await journal.catchUp();
      const { data, mac }: LogBatch = append.mock.calls[0]?.arguments[0] ?? assert.fail();
      const insert = (batch: LogBatch) => store.commit(batch, (given) => rows.commit({ batch: given }));
      await insert({ data, mac });
      assert.deepEqual([(await entriesOf(journal)).length, journal.tamperedAt], [1, 0]);
      await insert({ data: Buffer.concat([data, data]), mac });
      await insert({ data: Buffer.from(data), mac: Buffer.alloc(33) });
      append.mock.mockImplementationOnce(async () => undefined);
      for (const each of events(2)) await journal.append(each);
      const alarm = (await entriesOf(journal)).map(entryFacts).at(-1);
      assert.deepEqual(
        [journal.size, alarm?.name, alarm?.additionalEventData],
        [3, 'JournalTampered', { forged: 2, missing: 1 }],
      );
      await journal.close();
    });

    it('expires whole segments, but none that is needed, and finds entries by their time', async (t) => {
      const { journal, clock, reopen } = await start(t);
      for (let day = 0; day < 6; day += 1, clock.time += DAY_MS)
        await journal.append(event({ time: clock.time })).then(journal.catchUp);
      assert.equal(await journal.indexBefore(START + 2.5 * DAY_MS), 3);
      await journal.expire(1, 6);
      assert.equal(journal.first, 0);
      journal.keepFrom(6);
      await journal.expire(1, 1);
      assert.equal(journal.first, 1);
      // A clock that is far ahead counts only as a day after the last entry.
      clock.time += 100 * DAY_MS;
      await journal.expire(3, 6);
      await journal.close();
      const again = await reopen();
      assert.deepEqual(
        (await entriesOf(again)).map(({ index }) => index),
        [3, 4, 5],
      );
      await again.close();
    });

    it('moves to a new row key with its waiting batches, and refuses the former one', async (t) => {
      const { journal, clock, reopen } = await start(t);
      const written = events(4);
      for (const each of written.slice(0, 3)) {
        await journal.catchUp().then(() => journal.append(each));
        clock.time += DAY_MS;
      }
      await journal.close();
      const next = new HmacAuthenticator();
      const rotating = await reopen(whileRotating(authenticator, next));
      await rotating.replaceMacs(() => undefined);
      await rotating.append(written[3] ?? assert.fail());
      await rotating.close();
      await assert.rejects(reopen(), corrupt);
      const again = await reopen(next);
      assert.deepEqual(ids(await entriesOf(again)), ids(written));
      await again.close();
    });

    it('shows rows and events of one instant in a read snapshot', async (t) => {
      const { journal, store, rows } = await start(t);
      const [numbered = event(), committed = event(), appended = event()] = [];
      await journal.append(numbered).then(journal.catchUp);
      await journal.journalCommits(rows).commit({ put: [row('a')], event: committed });
      await journal.append(appended);
      const readSnapshot = await store.readSnapshot();
      await journal.journalCommits(rows).commit({ put: [row('b')], event: event() });
      await journal.catchUp();
      const snapshot = await snapshotLog({ store: readSnapshot.journal, authenticator });
      const found = [await readSnapshot.rows.next(), await collect(snapshot.read(0)), snapshot.unnumbered];
      await readSnapshot.rows.close();
      assert.deepEqual(found.map(ids), [['a'], [numbered.id], [committed.id, appended.id]]);
      await journal.close();
    });

    it('imports entries with their indexes, continues after a failure, and imports only once', async (t) => {
      const entries = events(6).map((each, i) => ({ ...each, index: 7 + i }));
      const frameOf = (entry: (typeof entries)[number]) => ({
        first: entry.index,
        count: 1,
        beginsSegment: [7, 9, 11].includes(entry.index),
        data: encodeBlock([entry]),
      });
      const { journal } = await start(t, async (store) => {
        const attempt = (given: typeof entries) =>
          importLog(
            { store, authenticator },
            { name: 'old', first: 7, frames: ReadableStream.from(given.map(frameOf)) },
          );
        await assert.rejects(attempt(entries.toSpliced(3, 1)), /Entry 10 is missing/);
        await attempt(entries);
        await attempt([...entries, { ...event(), index: 13 }]);
      });
      assert.deepEqual([journal.name, journal.first, journal.lastSegment], ['old', 7, 11]);
      assert.deepEqual((await entriesOf(journal)).map(text), entries.map(text));
      await journal.close();
    });

    it("finds exactly an account's entries, in both directions and from any step on", async (t) => {
      const { journal } = await start(t);
      const written = Array.from({ length: 96 }, (_, index) => ({
        index,
        account: index % 11 < 2 ? ACCOUNT : OTHER,
        time: 1000 + index * 10 - (index % 3) * 45,
        requestParameters: { text: 'x'.repeat(20_000) },
      }));
      for (let at = 0; at < written.length; at += 6) {
        await Promise.all(written.slice(at, at + 6).map((each) => journal.append(event(each))));
        await journal.catchUp();
      }
      const found = async (range: AccountRange) =>
        (await collect(journal.search(range))).flatMap(({ entry }) => entry?.index ?? []);
      const all = { account: ACCOUNT, from: 0, to: 1000, since: -Infinity, until: Infinity };
      for (const change of [
        {},
        { from: 12, to: 78 },
        { since: 1140, until: 1470 },
        { account: OTHER, from: 3 },
      ]) {
        const { account, from, to, since, until } = { ...all, ...change };
        const wanted = written.slice(from, to).filter((each) => each.account === account);
        const indexes = wanted.filter(({ time }) => since <= time && time <= until).map(({ index }) => index);
        for (const newestFirst of [false, true]) {
          const range = { ...all, ...change, newestFirst };
          assert.deepEqual(await found(range), newestFirst ? indexes.toReversed() : indexes);
          const steps = (await collect(journal.search(range))).map(({ index }) => index);
          assert.deepEqual(
            steps,
            steps.toSorted((a, b) => (newestFirst ? b - a : a - b)),
          );
        }
      }
      await journal.close();
    });

    it('finds what a full scan finds, with every criterion, in old and new blocks, whatever the clock does', async (t) => {
      const random = seeded(`search ${process.env.LOCKHOLM_FUZZ ?? ''}`);
      const { journal, store, clock } = await start(t);
      for (let block = 0; block < 80; block += 1) {
        const isJump = random.below(12) === 0;
        clock.time += isJump ? random.below(4 * DAY_MS) - 2 * DAY_MS : random.below(600_000);
        const some = Array.from({ length: 1 + random.below(4) }, () => randomEvent(random, clock.time));
        if (block < 15) await appendOldBlock({ store, authenticator }, some, clock.time);
        else await Promise.all(some.map((each) => journal.append(each)));
        await journal.catchUp();
      }
      const log = (await entriesOf(journal)).map((entry) => {
        const parsed = parseEvent(entry);
        return { ...entry, parsed, time: Date.parse(parsed.envelope.time) };
      });
      const search = new LogSearch(journal);
      const productive = new Set<string>();
      for (let round = 0; round < rounds(20 * CRITERION_NAMES.length); round += 1) {
        const first = CRITERION_NAMES[round % CRITERION_NAMES.length] ?? assert.fail();
        const chosen = [first, ...(random.below(2) === 0 ? [random.pick(CRITERION_NAMES)] : [])];
        const criteria = randomCriteria(random, chosen, ids(log));
        const { terms, matches } = createFilter(criteria);
        const [one, other] = [random.pick(log).time, random.pick(log).time];
        const since = random.pick([0, Math.min(one, other)]);
        const until = random.pick([2 * START, Math.max(one, other)]);
        const newestFirst = random.below(2) === 0;
        const inPeriod = log.filter(({ time }) => since <= time && time <= until);
        const scanned = newestFirst ? inPeriod.toReversed() : inPeriod;

        const range = { account: undefined, from: 0, to: Infinity, since, until, newestFirst, terms };
        const found = (await collect(journal.search(range))).flatMap(({ entry }) => entry ?? []);
        const expected = scanned.filter(({ parsed, index }) => matches(parsed, index));
        const matching = found.filter((entry) => matches(parseEvent(entry), entry.index));
        assert.deepEqual(ids(matching), ids(expected), `the operator, round ${round}`);
        if (expected.length > 0) productive.add(first);

        const account = random.pick(ACCOUNTS);
        const visible = scanned.filter(({ parsed, index }) => {
          const view = parsed.envelope.account === account && tenantView(parsed);
          return view && matches(view, index);
        });
        const request = { criteria, StartTime: since, EndTime: until, OldestFirst: !newestFirst };
        const listed: string[] = [];
        let NextToken: string | undefined;
        do {
          const page = await search.list(
            account,
            { ...request, NextToken },
            11,
            ({ envelope }) => envelope.id,
          );
          listed.push(...page.Events);
          ({ NextToken } = page);
        } while (NextToken !== undefined);
        assert.deepEqual(listed, ids(visible), `a tenant, round ${round}`);
      }
      assert.equal(productive.size, CRITERION_NAMES.length);
      await journal.close();
    });
  });
}
