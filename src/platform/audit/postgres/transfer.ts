/** Reads a journal for a backup, and writes one for a restore. Indexes and leaves stay as they are. */
import { DAY_MS } from '../../../core/clock.ts';
import { MIB } from '../../../core/lru-cache.ts';
import { type JournalEntry, JournalError } from '../contract.ts';
import { entryTime } from '../entry.ts';
import { type LogRecord, recordSize } from './format.ts';
import { createHead, extendLog, hasHead, type LogParts, readHead, type StoredHead } from './head.ts';
import { siftBatches } from './numbering.ts';
import { LogReader } from './reader.ts';
import { WriterStates } from './writers.ts';

const CHUNK_BYTES = 4 * MIB;

/** The journal at the instant of a transaction. */
export interface LogSnapshot {
  /** The name in the ids of derived rows. */
  readonly name: string;
  readonly first: number;
  readonly size: number;
  readonly lastTime: number;
  /** Returns the first index of each partition, in order. */
  partitions(): Promise<readonly number[]>;
  /** Yields the entries from `index`, or from `first` if that is later. */
  read(index: number): AsyncIterable<JournalEntry>;
  /** Yields the events that have no index yet, each once. The rows of the transaction may depend on them. */
  unnumbered(): AsyncIterable<LogRecord>;
}

/**
 * `parts.database` MUST be a REPEATABLE READ transaction, such as a cut of the store. Retention drops nothing until it
 * ends. Rejects with JournalError or StoreError.
 */
export async function snapshotLog(parts: LogParts): Promise<LogSnapshot> {
  // Dropping a partition ignores snapshots, so only a lock keeps it.
  await parts.database.query('LOCK ONLY lockholm.log_block IN ACCESS SHARE MODE');
  const { head, waiting } = await readHead(parts);
  const { name, first, size, lastTime } = head;
  const reader = new LogReader(parts, () => head);
  async function* unnumbered() {
    const writers = new WriterStates(head);
    for (let [from, newest] = waiting ?? [1n, 0n]; from <= newest; ) {
      const { events, taken } = await siftBatches(parts, head, writers, [from, newest]);
      yield* events;
      from = BigInt(taken.at(-1) ?? newest) + 1n;
    }
  }
  return {
    name,
    first,
    size,
    lastTime,
    partitions: () => reader.segments(),
    read: (index) => reader.read(Math.max(index, first)),
    unnumbered,
  };
}

export interface RestoredLog extends Pick<LogSnapshot, 'name' | 'first'> {
  /** The indexes at which partitions begin. By default, one begins with each day. */
  readonly segments?: readonly number[];
  /** In order from `first` on. An event without an index gets the next one. */
  readonly entries: AsyncIterable<LogRecord & { readonly index?: number }>;
}

/**
 * Fills a database that has no journal, and returns the journal's size. For a journal from files, `name` is the name of
 * its node. `parts.database` SHOULD be a transaction, so that a failure leaves nothing. Rejects with JournalError.
 */
export async function restoreLog(
  parts: LogParts,
  { name, first, segments, entries }: RestoredLog,
): Promise<number> {
  if (await hasHead(parts.database)) throw occupied();
  await createHead(parts, name, first);
  let stored: StoredHead = await readHead(parts);
  const starts = segments && new Set(segments);
  let events: LogRecord[] = [];
  let [bytes, begun, now] = [0, 0, 0];
  const flush = async () => {
    const extended = await extendLog(parts, stored, {
      events,
      now,
      isNewSegment: starts?.has(stored.head.size),
    });
    if (extended === undefined) throw occupied();
    [stored, events, bytes] = [extended, [], 0];
  };
  for await (const entry of entries) {
    const [expected, time] = [stored.head.size + events.length, entryTime(entry)];
    if ((entry.index ?? expected) !== expected)
      throw new JournalError('corrupt', `Entry ${expected} is missing from the journal that is restored.`);
    // Segments follow the times of the events, so that retention continues where it was.
    if (bytes >= CHUNK_BYTES || (bytes > 0 && (starts?.has(expected) ?? time - begun >= DAY_MS)))
      await flush();
    if (bytes === 0) begun = time;
    now = bytes === 0 ? time : Math.max(now, time);
    events.push(entry);
    bytes += recordSize(entry);
  }
  await flush();
  return stored.head.size;
}

const occupied = (): JournalError =>
  new JournalError('unavailable', 'The database already has a journal. Restore into an empty database.');
