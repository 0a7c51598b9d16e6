/** The acceptance suite of src/platform/audit/contract.ts, which every journal MUST pass. */
import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import type { AccountRange, EncodedEvent, ServerJournal } from '../../src/platform/audit/contract.ts';
import { ACCOUNT, collect, event } from './sample.ts';

const START = Date.UTC(2026, 0, 1);
const OTHER = '444455556666';
const events = (count: number) => Array.from({ length: count }, () => event());
const text = ({ id, envelope, body }: EncodedEvent) => [id, Buffer.from(envelope), Buffer.from(body)];

/** `prepare` makes an empty place, and returns a function that opens the journal there. */
export function journalSuite(
  name: string,
  prepare: (t: TestContext) => Promise<() => Promise<ServerJournal>>,
) {
  const start = async (t: TestContext) => {
    const open = await prepare(t);
    const reopen = async () => {
      const journal = await open();
      await journal.catchUp();
      return journal;
    };
    return { journal: await open(), reopen };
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
        (await collect(journal.readAccount(range))).flatMap(({ entry }) => entry?.index ?? []);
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
          const steps = (await collect(journal.readAccount(range))).map(({ index }) => index);
          assert.deepEqual(
            steps,
            steps.toSorted((a, b) => (newestFirst ? b - a : a - b)),
          );
        }
      }
      await journal.close();
    });
  });
}
