/**
 * Rebuilds a damaged block of the audit log, byte for byte, from what is left of it and from the backup's
 * entries. The result can be trusted, because it must match the block's authentic header, or that header's
 * hash in the next block (log.ts).
 */

import { hash } from 'node:crypto';
import { yieldIfDue } from '@lockholm/base/scheduling/time-slice';
import type { JournalBlock, JournalEntry } from '@lockholm/platform/audit/contract';
import { entriesOfBlock } from '@lockholm/platform/audit/journal/backup-frames';
import {
  BLOCK_MAX,
  type BlockHeader,
  encodeBlock,
  recordSize,
} from '@lockholm/platform/audit/journal/format';
import { buildBlock } from '@lockholm/platform/audit/journal/head';
import type { BlockRow, NewBlock } from '@lockholm/platform/audit/journal/store';

/**
 * How far to search for a header's time. That is the time at which the block was written, which is assumed to
 * be at most this long after its last event, or at most this long before the next block.
 */
const SEARCH_MS = 60_000;

/** The evidence that identifies the original block. A rebuild needs `header` or `successor`. */
export interface BlockEvidence {
  readonly first: number;
  readonly end: number;
  /** The header, if it is authentic. */
  readonly header?: Buffer;
  /**
   * The hash of this block's header as recorded by the next block or by the record of the log's latest state,
   * and that record's time.
   */
  readonly successor?: { readonly link: string; readonly time: number } | undefined;
  /** The hash of the previous block's header, if known. */
  readonly previous?: string | undefined;
  /** The block as it is stored. None of it is trusted. */
  readonly remains: Pick<BlockRow, 'header' | 'data'> | undefined;
}

type Block = Omit<NewBlock, 'mac'>;

/**
 * Returns the original block, or undefined if it cannot be rebuilt. The backup is read only if the stored
 * data is wrong.
 */
export async function rebuildBlock(
  evidence: BlockEvidence,
  backup: () => AsyncIterable<JournalBlock>,
): Promise<Block | undefined> {
  const kept = evidence.remains && (await blockWith(evidence.remains.data, evidence));
  if (kept !== undefined) return kept;
  const data = await dataOf(backup(), evidence);
  return data && blockWith(data, evidence);
}

/**
 * Returns the block's data according to the backup. A restore by 0.10.0 or earlier regrouped the entries, so
 * the backup's block boundaries may differ from the server's.
 */
async function dataOf(blocks: AsyncIterable<JournalBlock>, { first, end }: BlockEvidence) {
  const entries: JournalEntry[] = [];
  let bytes = 0;
  for await (const block of blocks) {
    if (block.first === first && block.count === end - first) return Buffer.from(block.data);
    for (const entry of entriesOfBlock(block).filter(({ index }) => first <= index && index < end)) {
      bytes += recordSize(entry);
      if (bytes > BLOCK_MAX) return undefined;
      entries.push(entry);
    }
  }
  // The same version of Zstandard compresses the same events to the same bytes.
  return entries.length === end - first ? encodeBlock(entries) : undefined;
}

async function blockWith(data: Buffer, evidence: BlockEvidence): Promise<Block | undefined> {
  const { first, end } = evidence;
  let built: Block;
  try {
    built = buildBlock(first, entriesOfBlock({ first, count: end - first, data }), '', 0);
  } catch {
    return undefined;
  }
  const digest = hash('sha256', data);
  const header =
    evidence.header ?? (await findHeader({ ...JSON.parse(String(built.header)), digest }, evidence));
  return header && JSON.parse(String(header)).digest === digest ? { ...built, header, data } : undefined;
}

/**
 * Searches for the header whose hash the successor recorded. The events determine the whole header except the
 * time at which the block was written, so the search tries one candidate time after another.
 */
async function findHeader(known: BlockHeader, { successor, previous, remains }: BlockEvidence) {
  if (successor === undefined) return undefined;
  const text = String(remains?.header ?? '');
  const link = previous ?? /"previous":"([0-9a-f]*)"/.exec(text)?.[1] ?? '';
  // A block from before 0.10 has no summary.
  const withTime = (time: number) =>
    [known.summary, undefined].map((summary) => JSON.stringify({ ...known, previous: link, time, summary }));
  const stored = Number(/"time":(\d{1,15})/.exec(text)?.[1]);
  for (let ms = 0; ms < SEARCH_MS; ms++) {
    const times = ms === 0 ? [stored, known.time, successor.time] : [known.time + ms, successor.time - ms];
    const header = times.flatMap(withTime).find((each) => hash('sha256', each) === successor.link);
    if (header !== undefined) return Buffer.from(header);
    if (ms % 256 === 0) await yieldIfDue();
  }
  return undefined;
}
