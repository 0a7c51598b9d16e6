/** The first start after a restore imports the audit log. */

import assert from 'node:assert/strict';
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { leafHash } from '../../src/audit-verifier/log/entry.ts';
import { importJournal, type JournalImport } from '../../src/backup/restore/import-log.ts';
import type { TileTree } from '../../src/base/tlog/tiles.ts';
import type { EncodedEvent } from '../../src/platform/audit/contract.ts';
import { encodeLogFrame } from '../../src/platform/audit/journal/backup-frames.ts';
import { encodeBlock } from '../../src/platform/audit/journal/format.ts';
import { openLocalStore } from '../../src/platform/audit/journal/local/store.ts';
import { RESTORED_FRAMES, RESTORED_LOG } from '../../src/platform/audit/journal/restored-log.ts';
import { collect, event, NODE, temporaryFolder } from '../platform/audit/sample.ts';
import { temporaryStore } from '../platform/database/temporary.ts';
import { journalAuthenticator as authenticator, openJournal } from '../support/journal.ts';

const text = ({ envelope, body }: EncodedEvent) => Buffer.concat([envelope, body]).toString('latin1');

/** The files have three segments of two entries, and the tree has the first five. */
async function setUp(t: TestContext) {
  const folder = await temporaryFolder(t);
  const { store: database, destroy } = await temporaryStore();
  t.after(destroy);
  const events = Array.from({ length: 6 }, () => event());
  async function write(all: readonly EncodedEvent[], segments = [0, 2, 4], outline?: string): Promise<void> {
    const frames = segments.map((first) =>
      encodeLogFrame({
        first,
        count: 2,
        beginsSegment: true,
        outline,
        data: encodeBlock(all.slice(first, first + 2)),
      }),
    );
    await writeFile(join(folder, RESTORED_FRAMES), frames);
    await writeFile(join(folder, RESTORED_LOG), JSON.stringify({ name: NODE, first: 0 }));
  }
  await write(events);
  const tree = { size: 5, leaf: async (index: number) => leafHash(events[index]?.envelope ?? assert.fail()) };
  const logged: unknown[] = [];
  return {
    folder,
    events,
    write,
    logged,
    /** `step` runs before and after each durable step. */
    async runImport(step: () => void = () => undefined, isRestored = false) {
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
      const parts: JournalImport = {
        folder,
        isRestored,
        store,
        authenticator,
        openTree: async () => ({ tree: tree as TileTree, first: 0 }),
        log: { info: (_, facts) => logged.push(facts), warn: (_, facts) => logged.push(facts) },
      };
      await importJournal(parts).finally(() => store.close());
    },
    async entries() {
      const journal = await openJournal(folder, { node: 'other', database });
      assert.deepEqual([journal.name, journal.lastSegment, journal.tamperedAt], [NODE, 4, 0]);
      return (await collect(journal.read(0)).finally(() => journal.close())).map(text);
    },
  };
}

test('an import that is killed at any step continues, and has each entry once', async (t) => {
  let steps = 0;
  for (let wasKilled = true; wasKilled; steps += 1) {
    const { folder, events, logged, runImport, entries } = await setUp(t);
    let left = steps;
    wasKilled = await runImport(() => assert.ok(left-- > 0, 'killed')).then(
      () => false,
      (error) => assert.match(error.message, /killed/) ?? true,
    );
    await runImport();
    assert.deepEqual(await entries(), events.map(text));
    assert.doesNotMatch((await readdir(folder)).join(), /restored/);
    assert.deepEqual(logged[0], { entry: 0 });
  }
  assert.ok(steps > 6);
});

test('an entry that is not in the tree gets no MAC, and the import continues with a good copy', async (t) => {
  const { events, write, runImport, entries } = await setUp(t);
  await write(events.with(4, event()));
  await assert.rejects(runImport(), /entry 4 is not the one in its tree/);
  await assert.rejects(entries(), /the files that were being imported are gone/);
  await write(events);
  await runImport();
  assert.deepEqual(await entries(), events.map(text));
});

test('only a verified restore can supply the summary by which searches skip a block', async (t) => {
  for (const isRestored of [false, true]) {
    const { folder, events, write, runImport } = await setUp(t);
    await write(events, undefined, JSON.stringify({ time: 1, summary: [['forged', 1, 1, '']] }));
    await runImport(undefined, isRestored);
    assert.equal((await readFile(join(folder, '000000000000.blocks'))).includes('forged'), isRestored);
  }
});

test('a missing segment is refused', async (t) => {
  const { events, write, runImport } = await setUp(t);
  await write(events, [0, 4]);
  await assert.rejects(runImport(), /Entry 2 is missing/);
});

test('the entries of a verified restore need not be in the tree', async (t) => {
  const { events, write, runImport, entries } = await setUp(t);
  const restored = events.with(4, event());
  await write(restored);
  await runImport(undefined, true);
  assert.deepEqual(await entries(), restored.map(text));
});

test('a placeholder is reported, and is refused in the last segment', async (t) => {
  const { events, logged, write, runImport } = await setUp(t);
  const lost = event({ type: 'LockholmEvent', name: 'EntryLost', uses: [] });
  await write(events.with(4, lost));
  await assert.rejects(runImport(), /entry 4 is not the one/);
  await write(events.with(3, lost));
  await runImport();
  assert.deepEqual(logged.at(-1), { count: 1, first: [3] });
});

test('files are not deleted if the journal has not imported any', async (t) => {
  const { folder, runImport } = await setUp(t);
  await (await openJournal(folder, { node: NODE })).close();
  await assert.rejects(runImport(), /the files of two audit logs/);
});

test('files that appear after the import add no entry', async (t) => {
  const { events, write, runImport, entries } = await setUp(t);
  await runImport();
  await write([...events, event(), event()], [0, 2, 4, 6]);
  await runImport();
  assert.deepEqual(await entries(), events.map(text));
});
