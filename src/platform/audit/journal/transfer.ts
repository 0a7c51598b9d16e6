/**
 * Reads a snapshot of the audit log for a backup.
 *
 * The *journal* is the log's storage. New events wait in *batches* until they are numbered (given indexes).
 * The *head* records the extent of the numbered entries, which expire in whole *segments*.
 */

import type { JournalEntry, ReadFilter } from '../contract.ts';
import type { LogRecord } from './format.ts';
import { type LogParts, readHead, type StoredHead } from './head.ts';
import { type FilteredPage, filterBatches } from './numbering.ts';
import { LogReader } from './reader.ts';
import type { BatchRange, JournalReadSnapshot } from './store.ts';
import { WriterStates } from './writers.ts';

const EMPTY_RANGE: BatchRange = [1n, 0n];

/** The journal as it is in one read snapshot of the database. */
export interface LogSnapshot {
  /** The name of the node that began the journal. */
  readonly name: string;
  readonly first: number;
  readonly size: number;
  readonly lastTime: number;
  /** Returns the first index of each segment, in order. */
  partitions(): Promise<readonly number[]>;
  /** Yields the entries from `index`, or from `first` if that is later. */
  read(index: number, filter?: ReadFilter, onGap?: () => void): AsyncIterable<JournalEntry>;
  readonly stored: StoredHead;
  /** The events that have no index yet, without duplicates. The snapshot's rows may depend on them. */
  readonly unnumbered: readonly LogRecord[];
  /** The ids of all waiting batches. */
  readonly taken: readonly bigint[];
  /** The states of the processes that store batches, as they will be after those batches are numbered. */
  readonly writers: WriterStates;
}

/**
 * Reads the head and all waiting batches. If the head equals `known`, the result has that very object.
 * Rejects with JournalError or StoreError.
 */
export async function snapshotLog(
  parts: LogParts<JournalReadSnapshot['journal']>,
  known?: StoredHead,
): Promise<LogSnapshot> {
  const { head, mac, waiting } = await readHead(parts, known);
  const { name, first, size, lastTime } = head;
  const reader = new LogReader(parts, () => head);
  const writers = new WriterStates(head);
  const pages: FilteredPage[] = [];
  for (let [from, newest] = waiting ?? EMPTY_RANGE; from <= newest; ) {
    const page = await filterBatches(parts, head, writers, [from, newest]);
    pages.push(page);
    from = (page.taken.at(-1) ?? newest) + 1n;
  }
  return {
    name,
    first,
    size,
    lastTime,
    partitions: () => reader.segments(),
    read: (index, filter, onGap) => reader.read(Math.max(index, first), filter, onGap),
    stored: { head, mac },
    unnumbered: pages.flatMap(({ events }) => events),
    taken: pages.flatMap(({ taken }) => taken),
    writers,
  };
}
