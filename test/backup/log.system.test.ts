/** The journal in a repository: its format, and what it costs. */

import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { listCopies } from '../../src/backup/repository/repository.ts';
import { restoreBackup } from '../../src/backup/restore/restore.ts';
import { listSnapshots } from '../../src/backup/write/prune.ts';
import type { EncodedEvent } from '../../src/platform/audit/contract.ts';
import {
  encodeLogFrame,
  entriesOfBlock,
  logFilePath,
  readLogFrames,
} from '../../src/platform/audit/journal/backup-frames.ts';
import { BLOCK_MAX, recordSize } from '../../src/platform/audit/journal/format.ts';
import { readRestoredLog } from '../../src/platform/audit/journal/restored-log.ts';
import { event, temporaryFolder } from '../platform/audit/sample.ts';
import { row } from '../platform/database/fixtures.ts';
import { hex, readVectors } from '../support/vectors.ts';
import { openSeal, setUp } from './fixture.ts';

const events = (length: number) => Array.from({ length }, () => event());

async function bytesIn(folder: string, ending = ''): Promise<number> {
  const names = (await readdir(folder, { recursive: true })).filter((name) => name.endsWith(ending));
  const found = await Promise.all(names.map((name) => stat(join(folder, name))));
  return found.reduce((sum, each) => sum + (each.isFile() ? each.size : 0), 0);
}

test('the vector of a log file is read, written and named as the format says', async () => {
  const vector = readVectors<Record<'envelope' | 'body' | 'file' | 'path', string>>('backup-log');
  const file = Buffer.from(hex(vector.file));
  const [frame = assert.fail()] = await Array.fromAsync(
    readLogFrames([file.subarray(0, 9), file.subarray(9)]),
  );
  assert.deepEqual(
    entriesOfBlock(frame).map(({ index, envelope, body }) => [index, `${envelope}`, `${body}`]),
    [[7, vector.envelope, vector.body]],
  );
  assert.deepEqual(encodeLogFrame(frame), file);
  assert.equal(logFilePath({ first: 7, end: 8, sha256: hash('sha256', file) }), vector.path);
  await assert.rejects(Array.fromAsync(readLogFrames([file.subarray(0, -1)])), { code: 'corrupt' });
  assert.throws(() => entriesOfBlock({ ...frame, count: 2 }), { code: 'corrupt' });
});

test('a call costs the repository at most 1.2 times its bytes in the log, in recovery points and after pruning', async (t) => {
  const { open, source, file, folder } = await setUp(t);
  const { save, pruner, writer } = await open();
  await save(true);
  // On a busy server, some calls have no index yet at each recovery point.
  const { readSnapshot } = source;
  let unnumbered: readonly EncodedEvent[] = [];
  t.mock.method(source, 'readSnapshot', async () => ({ ...(await readSnapshot()), unnumbered }));
  for (const waiting of [50, 50, 50, 0]) {
    await Promise.all([...unnumbered, ...events(500)].map((each) => source.journal.append(each)));
    unnumbered = events(waiting);
    await save(false);
  }
  const limit = 1.2 * (await bytesIn(join(source.data, 'journal'), '.blocks'));
  assert.ok((await bytesIn(file(''))) <= limit);
  await save(true);
  await pruner.prune((await listSnapshots(folder, source)).at(-1) ?? assert.fail(), writer);
  assert.ok((await bytesIn(file(''))) <= limit);
});

test('a restore has the events that had no index, also if they fill several blocks', async (t) => {
  const { open, source, restore } = await setUp(t);
  const unnumbered = events(Math.ceil((1.5 * BLOCK_MAX) / recordSize(event())));
  const { readSnapshot } = source;
  t.mock.method(source, 'readSnapshot', async () => ({ ...(await readSnapshot()), unnumbered }));
  await (await open()).save(true);
  await restore();
  const restored = await Array.fromAsync(readRestoredLog(join(source.data, 'restored/journal')));
  assert.deepEqual(
    restored.map(({ id }) => id),
    unnumbered.map(({ id }) => id),
  );
});

test('snapshots share their log files, also if the seal no longer authenticates the earlier one', async (t) => {
  const { change, open, source, folder, check } = await setUp(t);
  const { save } = await open();
  for (const count of [1, 2, 3]) {
    const verify = async (rows: readonly { table: string }[]) =>
      rows.map(({ table }) => table !== 'backup-archive');
    if (count === 3) t.mock.method(source.authenticator, 'verify', verify);
    await change();
    await save(true);
    const copies = await Array.fromAsync(listCopies(folder));
    assert.equal(copies.filter((name) => name.includes('journal+')).length, count);
  }
  await check();
});

test('a retrieval reads only the log files that a saved state lacks, and a restore reads all', async (t) => {
  const { open, source, store, file, restore } = await setUp(t);
  for (const each of events(40)) await source.journal.append(each);
  const { save } = await open();
  const saveState = (name: string, index: number, version = 1) =>
    store.commit({ put: [row(`${name}/root`, version, JSON.stringify({ index }), 'derived')] });
  const firstRetrieved = async () => {
    await save(true);
    const data = join(await temporaryFolder(t), 'copy');
    const selection = { keeps: () => true, check: async () => undefined };
    const { losses } = await restoreBackup({ backup: file(''), openSeal, data, tables: [], selection });
    assert.deepEqual(losses, []);
    const indexes = (await Array.fromAsync(readRestoredLog(join(data, 'journal')))).map(({ index }) => index);
    assert.equal(indexes.length, 40 - (indexes[0] ?? 0));
    return [indexes[0], await bytesIn(join(data, 'journal'))] as const;
  };
  await saveState('views', 40);
  await saveState('states', 35);
  const [all, allBytes] = await firstRetrieved();
  await saveState('domain', 38);
  const [first, bytes] = await firstRetrieved();
  assert.deepEqual([all, first], [0, 34]);
  assert.ok(bytes < allBytes / 2);
  await restore();
  assert.equal((await Array.fromAsync(readRestoredLog(join(source.data, 'restored/journal')))).length, 40);
});

test('an entry that expires after the read snapshot fails the copy', async (t) => {
  const { change, source } = await setUp(t);
  await change();
  const { readSnapshot, frames } = await source.readSnapshot();
  await readSnapshot.close();
  t.mock.method(source.journal, 'readBlocks', async function* () {});
  await assert.rejects(Array.fromAsync(frames(0, 1)), /entry 0 of the audit log has expired/);
});
