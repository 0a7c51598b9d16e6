/**
 * Reads a whole segment and checks every record. A start does this for the last segment, and for those without an index
 * file.
 */
import type { Hash } from 'node:crypto';
import { entryAccount, entryTime, isLostEntry } from '../entry.ts';
import { AccountIndexBuilder } from './account-index.ts';
import { chainStart, type SegmentHeader } from './segment-file.ts';
import { isOffsetDue } from './segment-index.ts';
import { LEAF_SIZE, type SeekOffset, SegmentReader, type Sizes } from './segment-reader.ts';
import { measureTornWrite } from './torn-write.ts';

export interface ScannedSegment {
  readonly header: SegmentHeader;
  readonly count: number;
  /** Where the last intact record ends. */
  readonly end: Sizes;
  /** Bytes that a kill or a power cut left beyond that. */
  readonly torn: Sizes;
  /** The running hash of the header and all leaf hashes. */
  readonly chain: Hash;
  /** Whether a repair has replaced entries, and so changed the chain value. */
  readonly hasLostEntries: boolean;
  readonly lastTime: number;
  readonly marks: readonly SeekOffset[];
  readonly byAccount: AccountIndexBuilder;
}

/** Throws JournalError `corrupt` for any damage except a torn write in the current segment (`last`). */
export async function scanSegment(folder: string, first: number, last: boolean): Promise<ScannedSegment> {
  const reader = await SegmentReader.open(folder, first);
  try {
    const found = await readAll(reader, last);
    const [log, bodies] = await Promise.all([reader.files.log.stat(), reader.files.bodies.stat()]);
    const end = reader.mark;
    if (!last && (log.size > end.log || bodies.size > end.bodies)) throw reader.damage();
    const torn = await measureTornWrite(reader);
    return { header: reader.header, count: end.index - first, end, torn, ...found };
  } finally {
    await reader.close();
  }
}

async function readAll(reader: SegmentReader, last: boolean) {
  const chain = chainStart(reader.header);
  const marks: SeekOffset[] = [];
  const leaves = Buffer.alloc(LEAF_SIZE * 1024);
  let [pending, lastTime, hasLostEntries] = [0, 0, false];
  const byAccount = new AccountIndexBuilder();
  do {
    for (let record = reader.take(); record !== undefined; record = reader.take()) {
      const { index, log, bodies } = record;
      if (isOffsetDue(marks, index)) marks.push({ index, log, bodies });
      pending += record.leaf.copy(leaves, pending);
      if (pending === leaves.length) {
        chain.update(leaves);
        pending = 0;
      }
      // Every start reads the last segment, which is never repaired.
      hasLostEntries ||= !last && isLostEntry(record);
      lastTime = entryTime(record);
      byAccount.add(record, entryAccount(record), lastTime);
    }
  } while (await reader.more());
  chain.update(leaves.subarray(0, pending));
  return { chain, hasLostEntries, marks, lastTime, byAccount };
}
