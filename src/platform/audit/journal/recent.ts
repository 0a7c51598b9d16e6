/**
 * A short-lived cache of the audit log entries that this process has just given their indexes. The Merkle
 * tree and the views (data derived from the log) read each entry once within seconds, and would otherwise
 * have to verify, decompress and parse it.
 */
import { MIB } from '@lockholm/base/lru-cache';
import type { JournalEntry } from '../contract.ts';
import type { EntryFacts } from '../entry-facts.ts';
import { type LogRecord, recordSize } from './format.ts';

const KEEP_MS = 2500;
const KEEP_BYTES = 32 * MIB;
/** The most entries that one call returns. */
const STEP = 256;

/**
 * An entry with its parsed fields (`facts`), if they are available. Lockholm's own events never have them
 * here.
 */
type RecentEntry = JournalEntry & { readonly facts: EntryFacts | undefined };

interface Run {
  readonly first: number;
  readonly events: readonly LogRecord[];
  readonly bytes: number;
  readonly time: number;
}

/** Holds runs of consecutive entries, and evicts them by age and by total size. */
export class RecentEntries {
  readonly #runs: Run[] = [];
  #bytes = 0;

  add(first: number, events: readonly LogRecord[]): void {
    const bytes = events.reduce((sum, event) => sum + recordSize(event), 0);
    this.#runs.push({ first, events, bytes, time: performance.now() });
    this.#bytes += bytes;
    this.evict();
  }

  /** Returns consecutive entries that begin at `index`, or undefined if that entry is not in memory. */
  from(index: number): readonly RecentEntry[] | undefined {
    const run = this.#runs.findLast(({ first }) => first <= index);
    if (run === undefined || index >= run.first + run.events.length) return undefined;
    const start = index - run.first;
    return run.events.slice(start, start + STEP).map(({ id, envelope, body, facts }, i) => ({
      id,
      envelope,
      body,
      index: index + i,
      // Drop the parsed fields of Lockholm's own events, because readers need members that only the encoded
      // form has.
      facts: facts?.type === 'LockholmEvent' ? undefined : facts,
    }));
  }

  evict(): void {
    const oldest = performance.now() - KEEP_MS;
    while (this.#runs[0] !== undefined && (this.#bytes > KEEP_BYTES || this.#runs[0].time < oldest))
      this.#bytes -= this.#runs.shift()?.bytes ?? 0;
  }
}
