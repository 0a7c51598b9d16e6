/** test/system/fixtures/ converts the segments of whole restores. */

import assert from 'node:assert/strict';
import { readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import type { TileTree } from '../../../src/base/tlog/tiles.ts';
import { convertJournal, type JournalConversion } from '../../../src/server/convert/journal.ts';
import type { EncodedEvent } from '../../../src/server/platform/audit/contract.ts';
import { openLocalStore } from '../../../src/server/platform/audit/journal/local/store.ts';
import { leafHash } from '../../../src/verify/log/entry.ts';
import { journalAuthenticator as authenticator, openJournal } from '../../support/journal.ts';
import { collect, event, NODE, temporaryFolder } from '../platform/audit/sample.ts';
import { temporaryStore } from '../platform/database/temporary.ts';
import { writeSegments } from './segments.ts';

const text = ({ envelope, body }: EncodedEvent) => Buffer.concat([envelope, body]).toString('latin1');

/** The files have three segments of two entries, and the tree has the first five. */
async function setUp(t: TestContext) {
  const folder = await temporaryFolder(t);
  const { store: database, destroy } = await temporaryStore();
  t.after(destroy);
  const events = Array.from({ length: 6 }, () => event());
  const write = (all: readonly EncodedEvent[]) =>
    writeSegments(
      folder,
      [0, 2, 4].map((at) => [all.slice(at, at + 2)]),
    );
  await write(events);
  const tree = { size: 5, leaf: async (index: number) => leafHash(events[index]?.envelope ?? assert.fail()) };
  const logged: unknown[] = [];
  return {
    folder,
    events,
    write,
    logged,
    tree,
    /** `step` runs before and after each durable step. */
    async convert(step: () => void = () => undefined, isRestored = false) {
      const store = await openLocalStore(folder, database);
      const stepped =
        <A extends unknown[], T>(work: (...args: A) => Promise<T>) =>
        async (...args: A) => {
          step();
          const result = await work(...args);
          step();
          return result;
        };
      store.extend = stepped(store.extend.bind(store));
      const parts: JournalConversion = {
        folder,
        isRestored,
        store,
        authenticator,
        openTree: async () => ({ tree: tree as TileTree, first: 0 }),
        log: { info: (_, facts) => logged.push(facts), warn: (_, facts) => logged.push(facts) },
      };
      await convertJournal(parts).finally(() => store.close());
    },
    async entries() {
      const journal = await openJournal(folder, { node: 'other', database });
      assert.deepEqual([journal.name, journal.lastSegment, journal.tamperedAt], [NODE, 4, 0]);
      return (await collect(journal.read(0)).finally(() => journal.close())).map(text);
    },
  };
}

test('a conversion that is killed at any step continues, and has each entry once', async (t) => {
  let steps = 0;
  for (let wasKilled = true; wasKilled; steps += 1) {
    const { folder, events, logged, convert, entries } = await setUp(t);
    let left = steps;
    wasKilled = await convert(() => assert.ok(left-- > 0, 'killed')).then(
      () => false,
      (error) => assert.match(error.message, /killed/) ?? true,
    );
    await convert();
    assert.deepEqual(await entries(), events.map(text));
    assert.doesNotMatch((await readdir(folder)).join(), /\.log|\.bodies/);
    assert.deepEqual(logged[0], { entries: 0, segment: 1, segments: 3 });
  }
  assert.ok(steps > 6);
});

test('an entry that is not in the tree gets no MAC, and the conversion continues with a good copy', async (t) => {
  const { events, write, convert, entries } = await setUp(t);
  await write(events.with(4, event()));
  await assert.rejects(convert(), /entry 4 is not the one in its tree/);
  await assert.rejects(entries(), /the files that were being converted are gone/);
  await write(events);
  await convert();
  assert.deepEqual(await entries(), events.map(text));
});

test('a damaged file and a missing segment are refused', async (t) => {
  const { folder, events, write, convert } = await setUp(t);
  const path = join(folder, '000000000002.bodies');
  await writeFile(path, (await readFile(path)).fill(1, 300, 310));
  await assert.rejects(convert(), /000000000002.bodies, byte 160/);
  for (const first of ['000000000002', '000000000000']) {
    await write(events);
    for (const kind of ['log', 'bodies']) await rm(join(folder, `${first}.${kind}`));
    await assert.rejects(convert(), new RegExp(`${first}.log is missing`));
  }
});

test('a restored segment that its successor does not vouch for is refused, unless the tree has its entries', async (t) => {
  const { folder, events, tree, logged, write, convert, entries } = await setUp(t);
  const last = await Array.fromAsync(['log', 'bodies'], async (kind) => {
    const path = join(folder, `000000000004.${kind}`);
    return [path, await readFile(path)] as const;
  });
  const restore = async (given: readonly EncodedEvent[]) => {
    await write(given);
    for (const [path, bytes] of last) await writeFile(path, bytes);
    await convert(undefined, true);
  };
  await assert.rejects(restore(events.with(0, event())), /entry 0 is not the one in its tree/);
  const repaired = events.with(1, event({ type: 'LockholmEvent', name: 'EntryLost', uses: [] }));
  tree.size = 3;
  await assert.rejects(restore(repaired), /segment at entry 4 does not continue/);
  assert.doesNotMatch((await readdir(folder)).join(), /head/);
  tree.size = 5;
  await restore(repaired);
  assert.deepEqual(await entries(), repaired.map(text));
  assert.ok(logged.length > 0);
});

test('a placeholder is reported, and is refused in the last segment', async (t) => {
  const { events, logged, write, convert } = await setUp(t);
  const lost = event({ type: 'LockholmEvent', name: 'EntryLost', uses: [] });
  await write(events.with(4, lost));
  await assert.rejects(convert(), /entry 4 is not the one/);
  await write(events.with(3, lost));
  await convert();
  assert.deepEqual(logged.at(-1), { count: 1, first: [3] });
});

test('files are not deleted if the journal has not imported any', async (t) => {
  const { folder, convert } = await setUp(t);
  await (await openJournal(folder, { node: NODE })).close();
  await assert.rejects(convert(), /the files of two audit logs/);
});

test('files that appear after the conversion add no entry', async (t) => {
  const { folder, events, convert, entries } = await setUp(t);
  await convert();
  await writeSegments(folder, [[[...events, event()]]]);
  await convert();
  assert.deepEqual(await entries(), events.map(text));
});
