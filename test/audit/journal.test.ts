import assert from 'node:assert/strict';
import { cp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { DAY_MS } from '../../src/core/clock.ts';
import type { EncodedEvent, JournalEntry } from '../../src/platform/audit/contract.ts';
import { type JournalOptions, openJournal } from '../../src/platform/audit/journal/journal.ts';
import { readJournalFiles } from '../../src/platform/audit/journal/read-files.ts';
import { journalSuite } from './journal-suite.ts';
import { collect, event, NODE, temporaryFolder } from './sample.ts';

const open = (folder: string, options: Partial<JournalOptions> = {}) =>
  openJournal(folder, { node: NODE, ...options });
const ids = (entries: readonly { readonly id: string }[]) => entries.map(({ id }) => id);
const events = (count: number) => Array.from({ length: count }, () => event());
const START = Date.UTC(2026, 0, 1);

/** Many small segments: each append of about 1 KiB starts a new one. */
async function filled(
  folder: string,
  count: number,
  options: Partial<JournalOptions> = {},
  keepFrom = Number.POSITIVE_INFINITY,
) {
  const journal = await open(folder, { segmentBytes: 1024, ...options });
  journal.keepFrom(keepFrom);
  const written: EncodedEvent[] = [];
  for (let day = 0; day < count; day += 1) {
    const next = event({ time: START + day * DAY_MS });
    await journal.append(next);
    written.push(next);
  }
  return { journal, written };
}

journalSuite('a journal in files', async (t) => {
  const folder = await temporaryFolder(t);
  return () => open(folder, { segmentBytes: 400_000 });
});

describe('a journal', () => {
  it('returns appended events in order and byte for byte, even after reopening', async (t) => {
    const folder = await temporaryFolder(t);
    const journal = await open(folder);
    const written = events(300);
    await Promise.all(written.map((each) => journal.append(each)));
    const check = (entries: readonly JournalEntry[]) => {
      assert.deepEqual(ids(entries), ids(written));
      for (const [index, entry] of entries.entries()) {
        assert.equal(entry.index, index);
        assert(Buffer.from(entry.envelope).equals(written[index]?.envelope ?? Buffer.alloc(0)));
        assert(Buffer.from(entry.body).equals(written[index]?.body ?? Buffer.alloc(0)));
      }
    };
    check(await collect(journal.read(0)));
    await journal.close();
    const again = await open(folder);
    t.after(() => again.close());
    assert.deepEqual(again.torn, { log: 0, bodies: 0 });
    assert.equal(again.size, 300);
    check(await collect(again.read(0)));
    assert.deepEqual(ids(await collect(again.read(298))), ids(written.slice(298)));
    assert.deepEqual(await collect(again.read(300)), []);
  });

  it('notifies subscribers of each entry before its append resolves', async (t) => {
    const journal = await open(await temporaryFolder(t));
    t.after(() => journal.close());
    const seen: JournalEntry[] = [];
    const end = journal.subscribe((entry) => seen.push(entry));
    const written = events(20);
    const sizes = await Promise.all(written.map((each) => journal.append(each).then(() => seen.length)));
    assert.deepEqual(ids(seen), ids(written));
    assert.deepEqual(
      seen.map(({ index }) => index),
      [...written.keys()],
    );
    assert(sizes.every((size, position) => size > position));
    end();
    await journal.append(event());
    assert.equal(seen.length, 20);
  });

  it('can be read during appends', async (t) => {
    const journal = await open(await temporaryFolder(t), { segmentBytes: 4096 });
    t.after(() => journal.close());
    const written = events(50);
    await journal.append(written[0] as EncodedEvent);
    const found: string[] = [];
    for await (const entry of journal.read(0)) {
      found.push(entry.id);
      const next = written[entry.index + 1];
      if (next !== undefined) await journal.append(next);
    }
    assert.deepEqual(found, ids(written));
  });

  it('preallocates space while it is open, and releases it on close', async (t) => {
    const folder = await temporaryFolder(t);
    const killed = await temporaryFolder(t);
    const journal = await open(folder);
    const written = events(3);
    for (const each of written) await journal.append(each);
    await cp(folder, killed, { recursive: true });
    await journal.close();
    for (const kind of ['log', 'bodies']) {
      const [closed, left] = [folder, killed].map((each) => join(each, `000000000000.${kind}`));
      const records = await readFile(closed ?? '');
      const withRoom = await readFile(left ?? '');
      assert.equal(records.at(-1), 0x7d);
      assert(withRoom.equals(Buffer.concat([records, Buffer.alloc(withRoom.length - records.length)])));
      assert(withRoom.length > records.length + 10_000);
    }
    assert.deepEqual(ids(await collect(readJournalFiles(killed))), ids(written));
    const again = await open(killed);
    t.after(() => again.close());
    assert.deepEqual(again.torn, { log: 0, bodies: 0 });
    await again.append(event());
    assert.deepEqual(ids(await collect(again.read(0))).slice(0, 3), ids(written));
  });

  it('cannot be opened by another node', async (t) => {
    const folder = await temporaryFolder(t);
    await (await open(folder)).close();
    await assert.rejects(open(folder, { node: 'node-2' }), {
      code: 'corrupt',
      message: /belongs to node node-1, and this is node node-2/,
    });
  });

  it('makes its files inaccessible to other users', async (t) => {
    const folder = join(await temporaryFolder(t), 'journal');
    const journal = await open(folder);
    await journal.close();
    assert.equal((await stat(folder)).mode & 0o777, 0o700);
    for (const name of await readdir(folder)) {
      assert.equal((await stat(join(folder, name))).mode & 0o777, 0o600, name);
    }
  });
});

describe('segments', () => {
  it('follow one another without a gap', async (t) => {
    const folder = await temporaryFolder(t);
    const { journal, written } = await filled(folder, 20);
    assert.deepEqual(ids(await collect(journal.read(0))), ids(written));
    assert.deepEqual(ids(await collect(journal.read(7))), ids(written.slice(7)));
    await journal.close();
    assert((await readdir(folder)).filter((name) => name.endsWith('.log')).length > 5);
    const again = await open(folder, { segmentBytes: 1024 });
    assert.deepEqual(ids(await collect(again.read(0))), ids(written));
    await again.append(event());
    assert.equal(again.size, 21);
    await again.close();
  });

  it('are scanned again when their index files are lost or wrong', async (t) => {
    const folder = await temporaryFolder(t);
    const { journal, written } = await filled(folder, 12);
    await journal.close();
    const indexes = (await readdir(folder)).filter((name) => name.endsWith('.idx'));
    for (const [position, name] of indexes.entries()) {
      const path = join(folder, name);
      if (position % 3 === 0) await rm(path);
      else if (position % 3 === 1) await writeFile(path, 'nonsense');
      else await writeFile(path, (await readFile(path, 'utf8')).replace('"count":', '"count":1'));
    }
    const again = await open(folder);
    t.after(() => again.close());
    assert.deepEqual(ids(await collect(again.read(0))), ids(written));
    const restored = (await readdir(folder)).filter((name) => name.endsWith('.idx'));
    assert.deepEqual(restored, indexes);
  });

  it('are removed when all their events are older than the retention', async (t) => {
    const folder = await temporaryFolder(t);
    const clock = { now: () => START + 1000 * DAY_MS };
    const { journal, written } = await filled(folder, 20, { retentionDays: 5, clock });
    // The clock stands far ahead: the last entry's time and a day bound what is old.
    const kept = await collect(journal.read(0));
    assert(kept.length >= 5 && kept.length <= 9, `${kept.length} entries were kept`);
    assert.deepEqual(ids(kept), ids(written.slice(-kept.length)));
    assert.equal(kept[0]?.index, journal.first);
    assert.equal(journal.size, 20);
    await journal.close();
    const again = await open(folder);
    t.after(() => again.close());
    assert.deepEqual(ids(await collect(again.read(0))), ids(kept));
  });

  it('are kept past the retention, starting at the oldest entry still needed', async (t) => {
    const folder = await temporaryFolder(t);
    const { journal, written } = await filled(folder, 20, { retentionDays: 5 }, 3);
    t.after(() => journal.close());
    const kept = await collect(journal.read(0));
    assert.ok(journal.first <= 3 && kept.length >= 17, `the first that is left is ${journal.first}`);
    assert.deepEqual(ids(kept), ids(written.slice(-kept.length)));
    journal.keepFrom(journal.size);
    await journal.append(event({ time: START + 30 * DAY_MS }));
    await journal.append(event({ time: START + 30 * DAY_MS }));
    assert.ok(journal.first > 3);
  });

  it('are kept while retention is paused', async (t) => {
    const options = { retentionDays: 5, isRetentionPaused: () => true };
    const { journal } = await filled(await temporaryFolder(t), 20, options);
    t.after(() => journal.close());
    assert.equal(journal.first, 0);
  });

  it('are reported as missing unless retention removed them', async (t) => {
    const folder = await temporaryFolder(t);
    const { journal } = await filled(folder, 20, { retentionDays: 5 });
    const first = String(journal.first).padStart(12, '0');
    await journal.close();
    await rm(join(folder, `${first}.log`));
    await rm(join(folder, `${first}.bodies`));
    await assert.rejects(open(folder), { code: 'corrupt', message: new RegExp(`${first}.log is missing`) });
  });
});
