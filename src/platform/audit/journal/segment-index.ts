/**
 * The index file of a full segment, which saves a start from reading the segment again. It is only a cache: if it is
 * missing, torn or wrong, the segment is scanned.
 *
 * First line: hex SHA-256 of the second; second line: JSON.
 */
import { hash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { replaceFileDurably } from '../../files/durable-file.ts';
import { segmentPath } from './segment-file.ts';
import type { SeekOffset } from './segment-reader.ts';

/** The index has a mark for about one record in this many. */
const OFFSET_EVERY = 4096;

export interface SegmentInfo {
  readonly first: number;
  readonly count: number;
  /** Bytes of the two files. */
  readonly log: number;
  readonly bodies: number;
  /** Hex; see segment-file.ts. */
  readonly chain: string;
  /** Time of the last record, ms since the epoch. */
  readonly lastTime: number;
  readonly marks: readonly SeekOffset[];
}

/** Creates or replaces the index file, atomically and durably. */
export async function writeSegmentIndex(folder: string, info: SegmentInfo): Promise<void> {
  const line = JSON.stringify({ v: 1, ...info });
  await replaceFileDurably(
    segmentPath(folder, info.first, 'idx'),
    `${hash('sha256', line)}\n${line}\n`,
    0o600,
  );
}

/** Returns undefined if the index file is unreadable, damaged, or for another version or segment. */
export async function readSegmentIndex(folder: string, first: number): Promise<SegmentInfo | undefined> {
  const text = await readFile(segmentPath(folder, first, 'idx'), 'utf8').catch(() => '');
  const [digest, line = ''] = text.split('\n');
  if (digest !== hash('sha256', line)) return undefined;
  const { v, ...info } = JSON.parse(line) as SegmentInfo & { v: number };
  return v === 1 && info.first === first ? info : undefined;
}

/** Whether the index should have a mark at this record, if it begins a write. */
export const isOffsetDue = (marks: readonly SeekOffset[], index: number): boolean =>
  index >= (marks.at(-1)?.index ?? Number.NEGATIVE_INFINITY) + OFFSET_EVERY;

/** Returns the last mark at or before `index`. */
export const offsetBefore = (marks: readonly SeekOffset[], index: number): SeekOffset | undefined =>
  marks.findLast((mark) => mark.index <= index);
