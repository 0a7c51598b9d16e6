/**
 * A `History` says how far a server had come when some party last saw it.
 *
 * A store can go back in time, through a failover, a snapshot or a copy, and it cannot notice that itself. So nodes,
 * hosts and the content bucket each keep a history, and one function compares it with the store. Indexes alone would
 * not do, because a store that went back gives them out again. Each position therefore names an event, whose id is
 * random and whose entry is authenticated.
 */
import type { JournalEntry, ReadFilter } from './contract.ts';

export interface History {
  /** The id of the log. A restore, or an accepted loss of keys or rights, begins another. */
  readonly log: string;
  /** How many gaps the log had recorded. */
  readonly gaps: number;
  /** When this was true, in milliseconds since the epoch. */
  readonly time: number;
  /** The size of the journal, and the id of its last entry. */
  readonly logged: { readonly size: number; readonly event: string };
  /** The entry of the last change to a key or a right that a caller may rely on. Its index is `from` or later. */
  readonly decided?: { readonly from: number; readonly event: string } | undefined;
}

/** A time in which the server may have answered calls that its journal does not have. */
export interface Gap {
  /** Gaps are counted from 1. */
  readonly number: number;
  /** The journal's size when the loss was found. */
  readonly index: number;
  /** In milliseconds since the epoch. */
  readonly from: number;
  readonly to: number;
}

/**
 * `contained`: the store has all of the history, or has recorded a gap for the rest. `lacks-events`: it is behind, or on
 * another branch. `lacks-decided`: it has also lost a change to a key or a right. `other-log`: the history is that of
 * another server, or from before a restore. `expired`: retention has removed the entry that would show it.
 */
export type Comparison = 'contained' | 'lacks-events' | 'lacks-decided' | 'other-log' | 'expired';

/** The history of a running server. */
export interface ServerHistory {
  /** Includes every event that any node has acknowledged. Its JSON has at most 255 bytes. */
  current(): Promise<History>;
  compare(history: History): Promise<Comparison>;
  /**
   * Returns since when running nodes have confirmed each start, in milliseconds since the epoch. Before that time, the
   * store may have been copied or put back, because a reboot cannot be told from a copy whose original is off.
   */
  confirmedSince(): Promise<number>;
}

/** The side of a comparison that the store provides. */
export interface StoredHistory {
  readonly log: string;
  /** The latest gaps, oldest first. */
  readonly gaps: readonly Gap[];
  readonly first: number;
  readonly size: number;
  read(index: number, filter?: ReadFilter): AsyncIterable<JournalEntry>;
  /** Yields the events that have no index yet. */
  unnumbered?(): AsyncIterable<{ readonly id: string }>;
}

/** The clocks of nodes differ by less than this. */
const SKEW_MS = 120_000;

/** Rejects with JournalError if the journal is damaged. */
export async function compareHistory(history: History, store: StoredHistory): Promise<Comparison> {
  const { log, logged, decided } = history;
  if (log !== store.log) return 'other-log';
  if (decided !== undefined && !(await hasDecided(decided, store))) return 'lacks-decided';
  if (logged.size === 0) return 'contained';
  if (logged.size <= store.first) return 'expired';
  if ((await eventAt(logged.size - 1, store)) === logged.event) return 'contained';
  return isInGap(history, store.gaps) ? 'contained' : 'lacks-events';
}

/** Returns the id of an entry, or the empty string if the journal has none with this index. */
export async function eventAt(index: number, journal: Pick<StoredHistory, 'read'>): Promise<string> {
  for await (const entry of journal.read(index)) return entry.index === index ? entry.id : '';
  return '';
}

async function hasDecided({ from, event }: NonNullable<History['decided']>, store: StoredHistory) {
  if (from < store.first) return true;
  for await (const { id } of store.read(from, 'own')) if (id === event) return true;
  for await (const { id } of store.unnumbered?.() ?? []) if (id === event) return true;
  return false;
}

/** The time keeps a copy from taking a gap of its own as the reason why it lacks the original's entries. */
function isInGap({ gaps, time, logged }: History, recorded: readonly Gap[]): boolean {
  const gap = recorded.find(({ number }) => number === gaps + 1);
  return gap !== undefined && logged.size > gap.index && time > gap.from - SKEW_MS && time < gap.to + SKEW_MS;
}

/** Returns undefined unless the value has the form of a history. It keeps only the members that others may hold. */
export function parseHistory(value: unknown): History | undefined {
  const { log, gaps, time, logged } = Object(value);
  const { size, event } = Object(logged);
  const hasCounts = [gaps, time, size].every((count) => Number.isSafeInteger(count) && count >= 0);
  if (!hasCounts || typeof log !== 'string' || typeof event !== 'string') return undefined;
  return { log, gaps, time, logged: { size, event } };
}
