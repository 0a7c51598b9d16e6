/**
 * Imports the audit log of a restore into the *journal*, the log's storage. Each frame of the backup becomes
 * one block, with the same compressed bytes. Entries keep their indexes and their Merkle leaves.
 *
 * Parsing the events would take most of a restore's time. So a block whose frame has an outline is not even
 * decompressed.
 */

import { hash } from 'node:crypto';
import { entryTime } from '@lockholm/audit-verifier/log/entry';
import { MIB } from '@lockholm/base/lru-cache';
import { JournalError } from '../contract.ts';
import { accountsOf } from '../search/block-summary.ts';
import { entriesOfBlock, type LogFrame } from './backup-frames.ts';
import { type BlockHeader, type BlockOutline, decodedSize, encodeBlock } from './format.ts';
import {
  appendBlocks,
  type Block,
  buildBlock,
  createHead,
  extendLog,
  type LogParts,
  readHead,
  type StoredHead,
} from './head.ts';

/** One atomic update ends at either limit. The bytes are the compressed ones. */
const CHUNK = { bytes: 4 * MIB, blocks: 1024 } as const;

export interface ImportedLog {
  /** The name of the node that began the journal. */
  readonly name: string;
  /** The oldest retained index. The frames may begin before it. */
  readonly first: number;
  /**
   * The frames in order. They MUST be the same in every attempt. An outline MUST be as authentic as the
   * events, because a false one would hide them from searches.
   */
  readonly frames: AsyncIterable<LogFrame>;
}

/**
 * Fills a store that has no journal. It continues an import that was interrupted, and does nothing after a
 * complete import. Until then the journal cannot be opened. Rejects with JournalError.
 */
export async function importLog(parts: LogParts, log: ImportedLog): Promise<void> {
  await createHead(parts, { name: log.name, first: log.first, isImporting: true });
  let stored: StoredHead = await readHead(parts);
  if (!stored.head.isImporting) return;
  for await (const chunk of chunksOf(log.frames, stored)) {
    // Use the events' own times instead of the clock, so that the import does not restart their retention
    // period.
    const lastTime = entriesOfBlock(chunk.lastFrame).map(entryTime).at(-1) ?? 0;
    const run = { blocks: chunk.blocks, size: chunk.end, lastTime };
    stored = written(
      await appendBlocks(parts, stored, run, { now: lastTime, isNewSegment: chunk.isNewSegment }),
    );
  }
  const changes = { isImporting: undefined, imported: stored.head.size };
  written(await extendLog(parts, stored, { now: 0, changes }));
}

function written(stored: StoredHead | undefined): StoredHead {
  if (stored !== undefined) return stored;
  throw new JournalError('unavailable', 'Another process is writing the audit log.');
}

/** Consecutive blocks of one segment. `end` is the index after their last entry. */
interface Chunk {
  readonly isNewSegment: boolean;
  readonly blocks: Block[];
  bytes: number;
  end: number;
  lastFrame: LogFrame;
}

/** Yields the blocks that follow a head. It skips the entries that have expired, or are already stored. */
async function* chunksOf(frames: AsyncIterable<LogFrame>, { head }: StoredHead): AsyncGenerator<Chunk> {
  let { size: next, last: previous } = head;
  let chunk: Chunk | undefined;
  for await (const whole of frames) {
    if (whole.first + whole.count <= next) continue;
    if (whole.first > next)
      throw new JournalError('corrupt', `Entry ${next} is missing from the audit log that is imported.`);
    const frame = whole.first === next ? whole : restOf(whole, next);
    if (chunk && (frame.beginsSegment || chunk.bytes >= CHUNK.bytes || chunk.blocks.length >= CHUNK.blocks)) {
      yield chunk;
      chunk = undefined;
    }
    const block = blockOf(frame, previous);
    next += frame.count;
    previous = hash('sha256', block.header);
    chunk ??= { isNewSegment: frame.beginsSegment, blocks: [], bytes: 0, end: next, lastFrame: frame };
    chunk.blocks.push(block);
    chunk.bytes += block.data.length;
    chunk.end = next;
    chunk.lastFrame = frame;
  }
  if (chunk) yield chunk;
}

/** Returns a frame with the entries from `first` on. */
function restOf(frame: LogFrame, first: number): LogFrame {
  const entries = entriesOfBlock(frame).slice(first - frame.first);
  return { first, count: entries.length, beginsSegment: false, data: encodeBlock(entries) };
}

/** Returns a frame's block. It parses the events only if the outline does not tell everything about them. */
function blockOf(frame: LogFrame, previous: string): Block {
  const { first, count, data } = frame;
  const outline: BlockOutline | undefined = frame.outline && JSON.parse(frame.outline);
  const accounts = outline && accountsOf(outline.summary);
  const bytes = decodedSize(data);
  if (outline === undefined || accounts === undefined || bytes === undefined)
    return buildBlock(first, entriesOfBlock(frame), previous, outline?.time ?? 0, data);
  const header: BlockHeader = { count, digest: hash('sha256', data), previous, ...outline };
  return { first, header: Buffer.from(JSON.stringify(header)), data, bytes, accounts };
}
