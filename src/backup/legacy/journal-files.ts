/** Checks the journal of a backup. */
import { readdir } from 'node:fs/promises';
import { readRetentionStart } from '../../platform/audit/journal/retention.ts';
import { damaged, segmentPath, segmentsAmong } from '../../platform/audit/journal/segment-file.ts';
import { SegmentReader } from '../../platform/audit/journal/segment-reader.ts';
import { scanSegment } from '../../platform/audit/journal/segment-scan.ts';

async function segmentUpTo(folder: string, first: number, end: number) {
  const reader = await SegmentReader.open(folder, first);
  try {
    for await (const record of reader.records()) {
      if (record.index !== end - 1) continue;
      const { log, bodies } = reader.mark;
      return { log, bodies, node: reader.header.node, lastLeaf: record.leaf.toString('hex') };
    }
    throw reader.stop?.why === 'damage' ? reader.damage() : damaged(folder, 0, `it has no entry ${end - 1}`);
  } finally {
    await reader.close();
  }
}

export interface CheckedJournal {
  readonly node: string;
  readonly first: number;
  /** Index after the last entry. */
  readonly end: number;
}

/**
 * Checks every hash, and that each segment continues the previous one. If `torn` is set, a torn write at the end of the
 * last segment is ignored. Changes nothing. Rejects with JournalError.
 */
export async function checkJournal(folder: string, torn: boolean): Promise<CheckedJournal> {
  const kept = await readRetentionStart(folder);
  const firsts = segmentsAmong(await readdir(folder)).filter((first) => first >= kept.first);
  let expected = { first: kept.first, chain: kept.chain };
  let node = '';
  for (const first of firsts) {
    const { header, count, chain } = await scanSegment(folder, first, torn && first === firsts.at(-1));
    const path = segmentPath(folder, first, 'log');
    if (first !== expected.first || header.previous.toString('hex') !== expected.chain)
      throw damaged(path, 20, 'it does not continue the segment before it');
    if (node !== '' && header.node !== node) throw damaged(path, 52, 'it belongs to another node');
    node = header.node;
    expected = { first: first + count, chain: chain.digest('hex') };
  }
  if (firsts.length === 0) throw damaged(folder, 0, 'it has no segments');
  return { node, first: kept.first, end: expected.first };
}

/** Returns the leaf hash of an entry in hexadecimal. Rejects with JournalError if the entry is missing. */
export async function leafAt(folder: string, index: number): Promise<string> {
  const first = segmentsAmong(await readdir(folder)).findLast((candidate) => candidate <= index);
  if (first === undefined) throw damaged(folder, 0, `it has no entry ${index}`);
  return (await segmentUpTo(folder, first, index + 1)).lastLeaf;
}
