/** The import of a restored log, for blocks that come with their outlines. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import {
  encodeLogFrame,
  type LogFrame,
  readLogFrames,
} from '../../../src/platform/audit/journal/backup-frames.ts';
import { decodedSize, encodeBlock, recordSize } from '../../../src/platform/audit/journal/format.ts';
import { importLog } from '../../../src/platform/audit/journal/import.ts';
import { openLocalStore } from '../../../src/platform/audit/journal/local/store.ts';
import type { NewBlock } from '../../../src/platform/audit/journal/store.ts';
import { journalAuthenticator as authenticator, noDatabase, TestJournal } from '../../support/journal.ts';
import { seeded } from '../../support/random.ts';
import { collect, event, NODE, temporaryFolder } from './sample.ts';
import { randomEvent, START } from './search-model.ts';

/** Returns an empty store, and the blocks that it gets, without their MACs. */
async function recordingStore(t: TestContext) {
  const store = await openLocalStore(await temporaryFolder(t), noDatabase);
  const blocks: Omit<NewBlock, 'mac'>[] = [];
  const extend = store.extend.bind(store);
  store.extend = (extension) => {
    blocks.push(...extension.blocks.map(({ mac: _mac, ...block }) => block));
    return extend(extension);
  };
  return { store, blocks };
}

/** Writes a log of many small blocks, and returns them with the frames that a backup would have. */
async function backUpLog(t: TestContext) {
  const { store, blocks } = await recordingStore(t);
  const journal = new TestJournal(store, { node: NODE, isLazy: true });
  await journal.open(authenticator, NODE);
  const random = seeded('import');
  for (let block = 0; block < 40; block++) {
    await Promise.all(
      Array.from({ length: 1 + random.below(4) }, () => journal.append(randomEvent(random, START))),
    );
    await journal.catchUp();
  }
  const encoded = (await collect(journal.readBlocks(0))).map((block) =>
    encodeLogFrame({ ...block, beginsSegment: block.first === 0 }),
  );
  await journal.close();
  return { blocks, frames: await Array.fromAsync(readLogFrames(encoded)) };
}

async function imported(t: TestContext, frames: readonly LogFrame[], first = 0) {
  const { store, blocks } = await recordingStore(t);
  const log = { name: NODE, first, frames: ReadableStream.from(frames) };
  await importLog({ store, authenticator }, log).finally(() => store.close());
  return blocks;
}

test('imported blocks equal the original ones, including the index that searches use', async (t) => {
  const { blocks, frames } = await backUpLog(t);
  assert.deepEqual(await imported(t, frames), blocks);
});

test('a block is parsed only if it has no outline, or hidden events', async (t) => {
  const { frames } = await backUpLog(t);
  const isHidden = ({ outline }: LogFrame) => outline?.includes('["",');
  const [plain, hidden] = [frames.findIndex((frame) => !isHidden(frame)), frames.findIndex(isHidden)];
  const truncate = (at: number, more: Partial<LogFrame> = {}) =>
    frames.map((frame, i) => (i === at ? { ...frame, data: frame.data.subarray(0, 20), ...more } : frame));
  assert.equal((await imported(t, truncate(plain))).length, frames.length);
  await assert.rejects(imported(t, truncate(plain, { outline: undefined })), { code: 'corrupt' });
  await assert.rejects(imported(t, truncate(hidden)), { code: 'corrupt' });
});

test('an import begins within a block whose first entries have expired', async (t) => {
  const { frames } = await backUpLog(t);
  const { first, count } = frames.findLast((frame) => frame.count > 1) ?? assert.fail();
  const [block] = await imported(t, frames, first + 1);
  assert.deepEqual([block?.first, JSON.parse(String(block?.header)).count], [first + 1, count - 1]);
});

test('the size of a block’s events is known without decompressing it', () => {
  const tiny = { id: '', envelope: Buffer.of(1), body: Buffer.of(2) };
  for (const events of [[tiny], [event()], Array(100).fill(event()), Array(100_000).fill(tiny)])
    assert.equal(
      decodedSize(encodeBlock(events)),
      events.reduce((sum, each) => sum + recordSize(each), 0),
    );
});
