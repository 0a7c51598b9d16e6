/**
 * Detects removed and repeated batches of audit events. Each *writer* (a process that stores batches) gives
 * its batches sequence numbers. A batch's header also has the count of the writer's acknowledged batches, and
 * the numbers of those still in flight. A hash chain would not work, because commits run concurrently and may
 * fail.
 *
 * A later step, *numbering*, gives the stored events their positions in the audit log. It checks each batch
 * against the writer's state in the *head*, the record that describes the log's current extent. See
 * docs/internals/formats/journal-blocks.md.
 */
import type { KeyObject } from 'node:crypto';
import { DAY_MS } from '@lockholm/base/clock';
import { randomBytes } from '@lockholm/base/crypto/random';
import type { BatchHeader, Head, WriterState } from './format.ts';

const HOUR_MS = 3_600_000;
const KEEP_WRITERS = 32;

/** The result of storing a batch. With `unknown`, the batch may have been stored, or may still be. */
export type Outcome = 'stored' | 'refused' | 'unknown';

/** Assigns sequence numbers to the batches of one process, and tracks their outcomes. */
export class Writer {
  readonly name = randomBytes(12).toString('base64url');
  /** The key of its MACs, once an engine has derived it. */
  key: KeyObject | undefined;
  /** The highest number that the store has acknowledged, or -1. */
  acknowledged = -1;
  #next = 0;
  #stored = 0;
  #lastUse = performance.now();
  /** The numbers that may still arrive. */
  readonly #open = new Set<number>();
  /** The numbers whose outcome is unknown, each with the time until which it may still arrive. */
  readonly #unknown = new Map<number, number>();

  /**
   * Whether the writer has been idle for an hour. It MUST then be replaced, because the state of an idle
   * writer is eventually removed from the head.
   */
  get isIdle(): boolean {
    return performance.now() - this.#lastUse > HOUR_MS;
  }

  /** How many of its batches the store has acknowledged. */
  get stored(): number {
    return this.#stored;
  }

  /**
   * Returns the header of the next batch. `base` is the last known size of the audit log. The caller MUST
   * call `settle` with the batch's number.
   */
  begin(base: number): BatchHeader {
    for (const [number, until] of this.#unknown)
      if (until < performance.now()) {
        this.#unknown.delete(number);
        this.#open.delete(number);
      }
    const number = this.#next++;
    const open = [...this.#open];
    this.#open.add(number);
    return { v: 1, writer: this.name, number, stored: this.#stored, open, base };
  }

  settle(number: number, outcome: Outcome): void {
    if (outcome === 'unknown') this.#unknown.set(number, performance.now() + HOUR_MS);
    else this.#open.delete(number);
    if (outcome !== 'stored') return;
    this.#stored += 1;
    this.#lastUse = performance.now();
    this.acknowledged = Math.max(this.acknowledged, number);
  }
}

const NEW_WRITER: WriterState = { next: 0, open: [], stored: 0, size: 0, time: 0 };

/** Decides which authentic batches are new, during one run of numbering. */
export class WriterStates {
  /** How many acknowledged batches have not arrived. */
  missing = 0;
  readonly #head: Head;
  readonly #writers: Map<string, WriterState>;
  readonly #active = new Set<string>();

  constructor(head: Head) {
    this.#head = head;
    this.#writers = new Map(Object.entries(head.writers));
  }

  /** Returns how many batches of a writer have arrived, or undefined if it is not known. */
  storedBy(writer: string): number | undefined {
    return this.#writers.get(writer)?.stored;
  }

  /**
   * Classifies a batch, and records it if it is new. A batch is `stale` if it may be a replay from a writer
   * whose state was removed: its writer is unknown, and its `base` is below `horizon`, the size of the log at
   * the last batch of any removed writer.
   */
  admit(batch: BatchHeader): 'new' | 'repeated' | 'stale' {
    const known = this.#writers.get(batch.writer);
    if (known === undefined && batch.base < this.#head.horizon) return 'stale';
    const state = known ?? NEW_WRITER;
    const awaited = new Set(state.open);
    if (batch.number >= state.next) {
      const open = batch.open.filter((number) => number >= state.next || awaited.has(number));
      // The writer counts only acknowledged batches. Add those that it lists as in flight, but that have
      // already arrived.
      const stored = batch.stored + batch.open.length - open.length;
      this.missing += Math.max(0, stored - state.stored);
      this.#writers.set(batch.writer, { ...state, next: batch.number + 1, open, stored: stored + 1 });
    } else if (awaited.delete(batch.number)) {
      this.#writers.set(batch.writer, { ...state, open: [...awaited], stored: state.stored + 1 });
    } else return 'repeated';
    this.#active.add(batch.writer);
    return 'new';
  }

  /**
   * Returns the fields for the next head. Set `mayForget` only if no batch is left waiting: it allows idle
   * writers to be dropped.
   */
  finish(size: number, time: number, mayForget: boolean): Pick<Head, 'writers' | 'horizon'> {
    const all = [...this.#writers]
      .map(([name, state]) => [name, this.#active.has(name) ? { ...state, size, time } : state] as const)
      .sort(([, a], [, b]) => b.size - a.size);
    const forgotten = new Map(
      all.slice(KEEP_WRITERS).filter(([, state]) => mayForget && state.time < time - DAY_MS),
    );
    return {
      writers: Object.fromEntries(all.filter(([name]) => !forgotten.has(name))),
      horizon: forgotten.values().reduce((most, state) => Math.max(most, state.size), this.#head.horizon),
    };
  }
}
