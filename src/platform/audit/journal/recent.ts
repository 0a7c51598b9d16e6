/**
 * Keeps the entries that this process has just numbered. The views and the tree read each entry once within seconds,
 * and would otherwise have to verify, decompress and parse it.
 */
import { MIB } from '../../../core/lru-cache.ts';
import type { JournalEntry } from '../contract.ts';
import type { EntryFacts } from '../entry.ts';
import { type LogRecord, recordSize } from './format.ts';

const KEEP_MS = 2500;
const KEEP_BYTES = 32 * MIB;

/** Lockholm's own events never have `facts`. */
type RecentEntry = JournalEntry & { readonly facts: EntryFacts | undefined };

interface Run {
  readonly first: number;
  readonly entries: readonly RecentEntry[];
  readonly bytes: number;
  readonly time: number;
}

export class RecentEntries {
  readonly #runs: Run[] = [];
  #bytes = 0;

  add(first: number, events: readonly LogRecord[]): void {
    // Readers need members of Lockholm's own events that only their encoded form has.
    const entries = events.map(({ id, envelope, body, facts }, i) => ({
      id,
      envelope,
      body,
      index: first + i,
      facts: facts?.type === 'LockholmEvent' ? undefined : facts,
    }));
    const bytes = events.reduce((sum, event) => sum + recordSize(event), 0);
    this.#runs.push({ first, entries, bytes, time: performance.now() });
    this.#bytes += bytes;
    this.evict();
  }

  /** Returns consecutive entries that begin at `index`, or undefined if that entry is not in memory. */
  from(index: number): readonly RecentEntry[] | undefined {
    const run = this.#runs.findLast(({ first }) => first <= index);
    return run && index < run.first + run.entries.length ? run.entries.slice(index - run.first) : undefined;
  }

  evict(): void {
    const oldest = performance.now() - KEEP_MS;
    while (this.#runs[0] !== undefined && (this.#bytes > KEEP_BYTES || this.#runs[0].time < oldest))
      this.#bytes -= this.#runs.shift()?.bytes ?? 0;
  }
}
