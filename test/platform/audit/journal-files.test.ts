/** The files of the local store after power cuts, damage and repairs. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, rm, stat, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { isLostEntry } from '../../../src/audit-verifier/log/entry.ts';
import { replaceFileDurably } from '../../../src/base/files/durable-file.ts';
import { MIB } from '../../../src/base/lru-cache.ts';
import { decodeBlock } from '../../../src/platform/audit/journal/format.ts';
import { buildBlock } from '../../../src/platform/audit/journal/head.ts';
import { encodeFrame, findFrames } from '../../../src/platform/audit/journal/local/frames.ts';
import { PreallocatedFile } from '../../../src/platform/audit/journal/local/preallocated-file.ts';
import { isIntact, repairSegment } from '../../../src/platform/audit/journal/local/repair.ts';
import {
  type BlockMeta,
  blocksPath,
  metaOf,
  replaceSegment,
  SegmentFiles,
} from '../../../src/platform/audit/journal/local/segments.ts';
import { readSpool, Spool } from '../../../src/platform/audit/journal/local/spool.ts';
import { JournalFiles } from '../../../src/platform/audit/journal/read-files.ts';
import { noDatabase, openJournal } from '../../support/journal.ts';
import { createVolatileFolder } from '../../support/power-cut.ts';
import { ACCOUNT, event, NODE, temporaryFolder } from './sample.ts';

const mac = Buffer.alloc(32);
const open = (folder: string) => openJournal(folder, { node: NODE });

/** A segment of three blocks with five entries each. */
const entries = Array.from({ length: 15 }, (_, index) => ({ ...event(), index }));
const blocks = [0, 5, 10].map((first) => ({
  ...buildBlock(first, entries.slice(first, first + 5), '', 0),
  mac,
}));
const intact = Buffer.concat(blocks.map((block) => encodeFrame(metaOf(block), block.data)));
const places = [...findFrames<BlockMeta>(intact)].map(({ meta, data, end }) => ({
  ...meta,
  size: data.length,
  end,
}));
const [start = 0, end = 0] = places.map((place) => place.end);
/** The same with damage to its second block. */
const withoutData = Buffer.from(intact).fill(0, end - 20, end);
const withoutHeader = Buffer.from(intact).fill(0, start, start + 40);

describe('a power cut', () => {
  it('neither loses a new segment nor revives a removed one', async (t) => {
    const { folder, cutPower } = await createVolatileFolder(t);
    const files = new SegmentFiles(folder, () => ({ segment: 0, size: 0 }), true);
    await files.append(0, blocks);
    assert.deepEqual(await readFile(blocksPath(cutPower(), 0)), intact);
    await files.remove(0);
    assert.deepEqual(await readdir(cutPower()), []);
  });

  it('leaves no old index once the replacement of its segment has begun', async (t) => {
    const { folder, cutPower } = await createVolatileFolder(t);
    await replaceFileDurably(blocksPath(folder, 0, 'index'), 'old', 0o600);
    // This stops the replacement at its rename.
    await mkdir(blocksPath(folder, 0));
    await assert.rejects(replaceSegment(folder, 0, intact), { code: 'EISDIR' });
    assert(!existsSync(blocksPath(cutPower(), 0, 'index')));
  });

  it('keeps the batches that a start has found in the spool, and none after a clean stop', async (t) => {
    const { folder, cutPower } = await createVolatileFolder(t);
    await writeFile(join(folder, 'spool-a'), encodeFrame({ id: '1', mac: '' }, Buffer.from('batch')));
    const spool = await Spool.open(folder, 0n);
    assert.equal((await readSpool(cutPower(), 0n)).length, 1);
    spool.release(1n);
    await spool.close();
    assert.deepEqual(await readSpool(cutPower(), 0n), []);
  });
});

describe('the spool', () => {
  it('refuses calls while a file has 256 MiB that are not numbered', async (t) => {
    const spool = await Spool.open(await temporaryFolder(t), 0n);
    // Each call of a mock keeps its arguments, so they are dropped.
    const write = t.mock.method(PreallocatedFile.prototype, 'write', async () => undefined).mock;
    t.mock.method(PreallocatedFile.prototype, 'preallocate', () => undefined);
    const batch = { data: Buffer.alloc(MIB), mac };
    for (let id = 1n; id <= 257n; id++) await spool.append(id, batch).then(() => write.resetCalls());
    await assert.rejects(spool.append(258n, batch), { code: 'unavailable', message: /not numbered/ });
    spool.release(257n);
    await spool.append(258n, batch);
    await spool.close();
  });

  it('preallocates only when space runs short, and never pads a file that has lost records', async (t) => {
    const path = join(await temporaryFolder(t), 'spool');
    await writeFile(path, Buffer.alloc(60_000));
    const file = await PreallocatedFile.open(path);
    file.preallocate(100);
    await assert.rejects(file.truncate(MIB), /lost records/);
    await file.close();
    assert.equal((await stat(path)).size, 60_000);
  });

  it('is numbered without a write to the database, and its forgeries cannot fill the disk', async (t) => {
    const folder = await temporaryFolder(t);
    const dropBatches = t.mock.method(noDatabase, 'dropBatches');
    const journal = await open(folder);
    const evidence = join(folder, 'refused');
    await journal.append(event());
    assert.deepEqual([existsSync(evidence), dropBatches.mock.callCount()], [false, 0]);
    await writeFile(evidence, '').then(() => truncate(evidence, 64 * MIB));
    await journal.store.append({ data: Buffer.from('forged'), mac });
    await journal.catchUp().then(() => journal.close());
    assert.deepEqual([journal.tamperedAt > 0, (await stat(evidence)).size], [true, 64 * MIB]);
  });
});

it('a head that is damaged, missing or unreadable is named, and no new journal is begun', async (t) => {
  const folder = await temporaryFolder(t);
  await (await open(folder)).close();
  const journal = await open(folder);
  const head = join(folder, 'head');
  await journal.append(event()).then(() => journal.close());
  await truncate(head, 50);
  for (const read of [open, JournalFiles.open])
    await assert.rejects(read(folder), { code: 'corrupt', message: /head does not match its checksum/ });
  await rm(head);
  await assert.rejects(open(folder), { code: 'corrupt', message: /its head is missing/ });
  await mkdir(head);
  await assert.rejects(JournalFiles.open(folder), { code: 'unavailable', message: /no audit log in/ });
});

describe('a closed segment', () => {
  async function closed(t: TestContext, bytes: Buffer, isWriter = true) {
    const folder = await temporaryFolder(t);
    await writeFile(blocksPath(folder, 0), bytes);
    await writeFile(blocksPath(folder, 15), '');
    return { folder, files: new SegmentFiles(folder, () => ({ segment: 15, size: 16 }), isWriter) };
  }

  for (const [what, bytes, isWriter, hasIndex] of [
    ['gets an index from the server', intact, true, true],
    ['gets no index from a command', intact, false, false],
    ['gets no index while it is damaged', withoutData, true, false],
  ] as const)
    it(what, async (t) => {
      const { folder, files } = await closed(t, bytes, isWriter);
      await files.locations(0);
      assert.equal(existsSync(blocksPath(folder, 0, 'index')), hasIndex);
    });

  it('keeps its MACs if a block in its middle is damaged', async (t) => {
    const { files } = await closed(t, withoutData);
    await assert.rejects(files.replaceMacs(0, blocks), { code: 'corrupt', message: /entry 5 is missing/ });
  });

  it('can be searched up to its damage', async (t) => {
    const { files } = await closed(t, withoutData);
    const range = { account: ACCOUNT, from: 0, to: 5, since: 0, until: Infinity, newestFirst: false };
    assert.deepEqual(await files.findBlocks(0, range), { firsts: [0] });
  });
});

describe('a repair', () => {
  const repair = (bytes: Buffer, index: typeof places) =>
    repairSegment({ first: 0, end: 15, bytes, index }, () =>
      event({ type: 'LockholmEvent', name: 'EntryLost' }),
    );

  it('is needed only if a block is damaged', () => {
    const found = [intact, withoutData, withoutHeader].map((bytes) => isIntact({ first: 0, end: 15, bytes }));
    assert.deepEqual(found, [true, false, false]);
  });

  it('takes a header from the index', () => {
    assert.deepEqual(repair(withoutHeader, places), { bytes: intact, lost: 0 });
  });

  for (const [what, damaged] of [
    ['header', withoutHeader],
    ['data', withoutData],
  ] as const)
    it(`writes placeholders if the ${what} of a block is lost`, () => {
      const { bytes, lost } = repair(damaged, []);
      const placeholders = [...findFrames(bytes)].map(
        ({ data }) => decodeBlock(data).filter(isLostEntry).length,
      );
      assert.deepEqual([lost, placeholders], [5, [0, 5, 0]]);
    });
});
