/** Checks and repairs the files of a journal when it is opened: docs/formats/journal.md, "Recovery". */
import { open, readdir, stat } from 'node:fs/promises';
import { JournalError } from '../contract.ts';
import { writeAccountIndex } from './account-index.ts';
import { type RetentionStart, readRetentionStart, removeSegment } from './retention.ts';
import { damaged, HEADER_SIZE, type SegmentHeader, segmentPath, segmentsAmong } from './segment-file.ts';
import { readSegmentIndex, type SegmentInfo, writeSegmentIndex } from './segment-index.ts';
import { SegmentReader } from './segment-reader.ts';
import { type ScannedSegment, scanSegment } from './segment-scan.ts';

export interface Recovered {
  readonly closed: readonly SegmentInfo[];
  /** Undefined in a new journal. */
  readonly last: (ScannedSegment & { readonly first: number }) | undefined;
  readonly kept: RetentionStart;
}

/**
 * Checks the chain of segments and truncates a torn write. If the journal is damaged, throws JournalError `corrupt` and
 * leaves its records unchanged. Index files may have been rebuilt.
 */
export async function recover(folder: string, node: string): Promise<Recovered> {
  const kept = await readRetentionStart(folder);
  const firsts = await presentSegments(folder, kept);
  const closed: SegmentInfo[] = [];
  let expected: RetentionStart = kept;
  for (const first of firsts.slice(0, -1)) {
    const { info, header } = await closedSegment(folder, first, expected);
    checkContinuity(folder, first, header, expected, node);
    closed.push(info);
    expected = { first: info.first + info.count, chain: info.chain };
  }
  const first = firsts.at(-1);
  if (first === undefined) {
    if (kept.first > 0) throw missing(folder, kept.first);
    return { closed, last: undefined, kept };
  }
  checkContinuity(folder, first, await readHeader(folder, first), expected, node);
  const scanned = await scanSegment(folder, first, true);
  await truncateAndSync(folder, first, scanned);
  return { closed, last: { ...scanned, first }, kept };
}

/** Removes segments whose removal or creation was interrupted, and returns the others. */
async function presentSegments(folder: string, kept: RetentionStart): Promise<readonly number[]> {
  const firsts = segmentsAmong(await readdir(folder));
  for (const first of firsts.filter((index) => index < kept.first)) await removeSegment(folder, first);
  const present = firsts.filter((index) => index >= kept.first);
  const last = present.at(-1);
  if (last === undefined || !(await isPartlyCreated(folder, last))) return present;
  if (present.length === 1 && kept.first > 0) throw missing(folder, kept.first);
  await removeSegment(folder, last);
  return present.slice(0, -1);
}

/** Whether the creation of the segment was interrupted: it has no records, and a header is missing or incomplete. */
async function isPartlyCreated(folder: string, first: number): Promise<boolean> {
  const [log, bodies] = await Promise.all([
    sizeOf(segmentPath(folder, first, 'log')),
    sizeOf(segmentPath(folder, first, 'bodies')),
  ]);
  return Math.max(log, bodies) <= HEADER_SIZE && Math.min(log, bodies) < HEADER_SIZE;
}

async function sizeOf(path: string): Promise<number> {
  return stat(path).then(
    ({ size }) => size,
    () => 0,
  );
}

async function closedSegment(folder: string, first: number, expected: RetentionStart) {
  const header = await readHeader(folder, first);
  const known = await readSegmentIndex(folder, first);
  const sizes = [
    await sizeOf(segmentPath(folder, first, 'log')),
    await sizeOf(segmentPath(folder, first, 'bodies')),
  ];
  if (known !== undefined && known.log === sizes[0] && known.bodies === sizes[1])
    return { info: known, header };
  if (first !== expected.first) throw missing(folder, expected.first);
  const scanned = await scanSegment(folder, first, false);
  const info: SegmentInfo = {
    first,
    count: scanned.count,
    ...scanned.end,
    chain: scanned.hasLostEntries
      ? (await readHeader(folder, first + scanned.count)).previous.toString('hex')
      : scanned.chain.digest('hex'),
    lastTime: scanned.lastTime,
    marks: scanned.marks,
  };
  await writeAccountIndex(folder, info, scanned.byAccount);
  await writeSegmentIndex(folder, info);
  return { info, header };
}

function checkContinuity(
  folder: string,
  first: number,
  header: SegmentHeader,
  expected: RetentionStart,
  node: string,
): void {
  const path = segmentPath(folder, first, 'log');
  if (first !== expected.first) throw missing(folder, expected.first);
  if (header.previous.toString('hex') !== expected.chain) {
    throw damaged(path, 20, 'it does not continue the segment before it');
  }
  if (header.node !== node) {
    throw new JournalError(
      'corrupt',
      `${path} belongs to node ${header.node}, and this is node ${node}. Each node has a journal folder of its own.`,
    );
  }
}

const missing = (folder: string, first: number): JournalError =>
  new JournalError(
    'corrupt',
    `The journal is incomplete: ${segmentPath(folder, first, 'log')} is missing. Restore it from a backup.`,
  );

async function readHeader(folder: string, first: number): Promise<SegmentHeader> {
  const reader = await SegmentReader.open(folder, first);
  await reader.close();
  return reader.header;
}

/**
 * Truncates a torn write, and syncs the files. A killed server may have left a write that is not durable yet, and later
 * writes must not become durable before it.
 */
async function truncateAndSync(folder: string, first: number, { end, torn }: ScannedSegment): Promise<void> {
  const isTorn = torn.log > 0 || torn.bodies > 0;
  for (const kind of ['log', 'bodies'] as const) {
    const file = await open(segmentPath(folder, first, kind), 'r+');
    try {
      if (isTorn) await file.truncate(end[kind]);
      await file.sync();
    } finally {
      await file.close();
    }
  }
}
