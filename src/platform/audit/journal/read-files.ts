/**
 * Reads a journal from its files alone, with or without a running server. It checks every hash and writes nothing. The
 * last entries may not be durable yet, so a server that is killed may not have acknowledged them.
 */

import { readdir, stat } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { type JournalEntry, JournalError } from '../contract.ts';
import { eventId } from '../entry.ts';
import { isExpired } from './retention.ts';
import { HEADER_SIZE, segmentPath, segmentsAmong } from './segment-file.ts';
import { readSegmentIndex, type SegmentInfo } from './segment-index.ts';
import { type SeekOffset, SegmentReader, type SegmentRecord, type Sizes } from './segment-reader.ts';
import { isAtEnd, measureTornWrite } from './torn-write.ts';

const POLL_MS = 200;

export interface ReadOptions {
  /** Entries of closed segments that ended before this time may be left out, ms since the epoch. */
  readonly since?: number;
  /** Continues with entries that are appended later, until the signal aborts. */
  readonly follow?: AbortSignal;
  /** Begins at this entry. */
  readonly from?: number;
}

/** Returns the entries in order. Rejects with JournalError. */
export async function* readJournalFiles(
  folder: string,
  options: ReadOptions = {},
): AsyncGenerator<JournalEntry> {
  let first = await firstSegment(folder, options);
  while (first !== undefined) {
    const isClosed: boolean = yield* readSegment(folder, first, options);
    const here: number = first;
    first = isClosed ? (await journalSegments(folder)).find((index) => index > here) : undefined;
  }
}

export interface LastEntries {
  readonly entries: readonly JournalEntry[];
  /** Index after the last entry that was read. */
  readonly next: number;
}

/**
 * Returns the last `limit` entries that match, in order. Segments are read from the last one until there are `enough`.
 */
export async function lastEntries(
  folder: string,
  matches: (entry: JournalEntry) => boolean,
  limit: number,
  enough = limit,
): Promise<LastEntries> {
  let found: JournalEntry[] = [];
  let next = 0;
  for (const first of (await journalSegments(folder)).toReversed()) {
    const here: JournalEntry[] = [];
    for await (const entry of readSegment(folder, first)) {
      next = Math.max(next, entry.index + 1);
      if (matches(entry) && here.push(entry) > limit) here.shift();
    }
    found = [...here, ...found].slice(-limit);
    if (found.length >= enough) break;
  }
  return { entries: found, next };
}

/** Returns the first index of each segment, in order. Rejects with JournalError `unavailable` without a journal. */
async function journalSegments(folder: string): Promise<readonly number[]> {
  try {
    const firsts = segmentsAmong(await readdir(folder));
    const last = firsts.at(-1);
    // A segment that is being created has no record yet.
    const complete = last !== undefined && (await hasHeaders(folder, last));
    return complete ? firsts : firsts.slice(0, -1);
  } catch (error) {
    throw new JournalError('unavailable', `There is no journal in ${folder} that can be read.`, error);
  }
}

async function hasHeaders(folder: string, first: number): Promise<boolean> {
  const sizes = await Promise.all(
    (['log', 'bodies'] as const).map((kind) => stat(segmentPath(folder, first, kind)).catch(() => undefined)),
  );
  return sizes.every((found) => found !== undefined && found.size >= HEADER_SIZE);
}

/** Concurrent calls are journalled out of time order, but by no more than this. */
const SLACK_MS = 3_600_000;

async function firstSegment(folder: string, { from = 0, since }: ReadOptions): Promise<number | undefined> {
  const firsts = await journalSegments(folder);
  for (const first of firsts) {
    const info = await readSegmentIndex(folder, first);
    if (info === undefined || !isBefore(info, from, since)) return first;
  }
  return undefined;
}

const isBefore = (info: SegmentInfo, from: number, since: number | undefined): boolean =>
  info.first + info.count <= from || (since !== undefined && info.lastTime < since - SLACK_MS);

/** Yields the entries of a segment, then returns whether a later segment exists. */
async function* readSegment(
  folder: string,
  first: number,
  { from = 0, follow }: ReadOptions = {},
): AsyncGenerator<JournalEntry, boolean> {
  let mark: SeekOffset | undefined;
  for (;;) {
    // Check this before reading, because a segment is complete only once there is a later one.
    const isClosed = (await journalSegments(folder)).some((index) => index > first);
    let end: PartEnd;
    try {
      end = yield* readPart(folder, first, from, mark);
    } catch (error) {
      if (await isExpired(folder, first)) return true;
      throw error;
    }
    if (isClosed && !end.isWhole) throw end.damage;
    if (isClosed) return true;
    if (!end.isWhole) await checkEnd(folder, first, end.mark);
    if (follow === undefined || !(await poll(follow))) return false;
    mark = end.mark;
  }
}

interface PartEnd {
  readonly mark: SeekOffset;
  /** Whether both files have no data after the mark, only preallocated space. */
  readonly isWhole: boolean;
  readonly damage: JournalError;
}

/** Reads the records that exist now, from `mark` on. */
async function* readPart(
  folder: string,
  first: number,
  from: number,
  mark: SeekOffset | undefined,
): AsyncGenerator<JournalEntry, PartEnd> {
  let sizes: Sizes = { log: 0, bodies: 0 };
  const reader = await SegmentReader.open(folder, first, mark, () => sizes);
  try {
    const log = (await reader.files.log.stat()).size;
    sizes = { log, bodies: (await reader.files.bodies.stat()).size };
    for await (const record of reader.records()) if (record.index >= from) yield copyEntry(record);
    return { mark: reader.mark, isWhole: await isAtEnd(reader), damage: reader.damage() };
  } finally {
    await reader.close();
  }
}

/** Rejects unless the incomplete record is part of a write in progress, or of one that a kill interrupted. */
async function checkEnd(folder: string, first: number, mark: SeekOffset): Promise<void> {
  await delay(POLL_MS);
  // A running server may have written during the first check, so check twice.
  await checkRecord(folder, first, mark).catch(() => checkRecord(folder, first, mark));
}

/** Rejects unless the record is complete by now, or is a torn write. */
async function checkRecord(folder: string, first: number, mark: SeekOffset): Promise<void> {
  const reader = await SegmentReader.open(folder, first, mark);
  try {
    do {
      if (reader.take() !== undefined) return;
    } while (await reader.more());
    await measureTornWrite(reader);
  } finally {
    await reader.close();
  }
}

/** Resolves with false once the signal has aborted. */
const poll = (follow: AbortSignal): Promise<boolean> =>
  delay(POLL_MS, true, { signal: follow }).catch(() => false);

function copyEntry({ index, envelope, body }: SegmentRecord): JournalEntry {
  const kept = Buffer.from(envelope);
  return { id: eventId(kept), envelope: kept, body: Buffer.from(body), index };
}
