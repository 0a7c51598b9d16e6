/** The index by account of one segment: docs/formats/journal.md, "Index by account". */
import { hash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { replaceFileDurably } from '../../files/durable-file.ts';
import type { EncodedEvent, EventFacts } from '../contract.ts';
import { entryAccount, entryTime } from '../entry.ts';
import { FRAME_HEAD } from './frames.ts';
import { segmentPath } from './segment-file.ts';
import type { SegmentInfo } from './segment-index.ts';
import { ENVELOPE_AT, type SeekOffset } from './segment-reader.ts';

/** A block is read whole. This size holds about a hundred ordinary events. */
const BLOCK_BYTES = 128 * 1024;

/** Consecutive records. Their times are not in order, because an event has the time at which its call arrived. */
export interface Block extends SeekOffset {
  earliest: number;
  latest: number;
}

export interface AccountIndex {
  readonly blocks: readonly Readonly<Block>[];
  /** The numbers of the blocks in which each account has records, in ascending order. */
  readonly accounts: ReadonlyMap<string, readonly number[]>;
}

/** Indexes the records of a segment in order. It allocates only for a new block, or an account that is new in a block. */
export class AccountIndexBuilder implements AccountIndex {
  readonly blocks: Block[] = [];
  readonly accounts = new Map<string, number[]>();

  /** Adds the events of one write, which begins at the given place. */
  addWrite(
    events: readonly (EncodedEvent & { facts?: EventFacts })[],
    { index, log, bodies }: SeekOffset,
  ): void {
    const at = { index, log, bodies };
    for (const event of events) {
      this.add(at, event.facts?.account ?? entryAccount(event), event.facts?.time ?? entryTime(event));
      at.index += 1;
      at.log += FRAME_HEAD + ENVELOPE_AT + event.envelope.length;
      at.bodies += FRAME_HEAD + event.body.length;
    }
  }

  add({ index, log, bodies }: SeekOffset, account: string, time: number): void {
    const block = this.blocks.at(-1);
    if (block === undefined || log + bodies - block.log - block.bodies >= BLOCK_BYTES)
      this.blocks.push({ index, log, bodies, earliest: time, latest: time });
    else if (time > block.latest) block.latest = time;
    else if (time < block.earliest) block.earliest = time;
    const number = this.blocks.length - 1;
    const numbers = this.accounts.get(account);
    if (numbers === undefined) this.accounts.set(account, [number]);
    else if (numbers.at(-1) !== number) numbers.push(number);
  }
}

/** Creates or replaces the index file of a closed segment. */
export async function writeAccountIndex(
  folder: string,
  { first, chain }: SegmentInfo,
  { blocks, accounts }: AccountIndex,
): Promise<void> {
  const line = JSON.stringify({ v: 1, chain, blocks, accounts: [...accounts] });
  await replaceFileDurably(
    segmentPath(folder, first, 'accounts'),
    `${hash('sha256', line)}\n${line}\n`,
    0o600,
  );
}

/** Returns undefined if the file is unreadable, damaged, or for another version or segment. */
export async function readAccountIndex(folder: string, info: SegmentInfo): Promise<AccountIndex | undefined> {
  const text = await readFile(segmentPath(folder, info.first, 'accounts'), 'utf8').catch(() => '');
  const [digest, line = ''] = text.split('\n');
  if (digest !== hash('sha256', line)) return undefined;
  const { v, chain, blocks, accounts } = JSON.parse(line);
  return v === 1 && chain === info.chain ? { blocks, accounts: new Map(accounts) } : undefined;
}
