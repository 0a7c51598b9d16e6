/**
 * The file-based, append-only journal of one node: docs/formats/journal.md. Appends that arrive during a write are
 * batched into the next one (group commit). Each write is durable before it is acknowledged.
 */
import { mkdir } from 'node:fs/promises';
import { setImmediate as turn } from 'node:timers/promises';
import { type Clock, DAY_MS, systemClock } from '../../../core/clock.ts';
import { repeat } from '../../../core/repeat.ts';
import {
  type AccountRange,
  type AccountStep,
  type EncodedEvent,
  type JournalEntry,
  JournalError,
  type ServerJournal,
} from '../contract.ts';
import { entryTime, eventId } from '../entry.ts';
import { writeAccountIndex } from './account-index.ts';
import { AccountReader } from './account-reader.ts';
import { Batch } from './batch.ts';
import { CommitDelay } from './commit-delay.ts';
import { type Recovered, recover } from './recovery.ts';
import { removeSegments } from './retention.ts';
import { offsetBefore, type SegmentInfo, writeSegmentIndex } from './segment-index.ts';
import { SegmentReader, type Sizes } from './segment-reader.ts';
import { SegmentWriter } from './segment-writer.ts';

export interface JournalOptions {
  /** The permanent name of this node: 1 to 64 bytes of letters, digits and `._:/@-`. */
  readonly node: string;
  /** The combined size of a segment's two files at which a new segment is started. Default: 256 MiB. */
  readonly segmentBytes?: number;
  /** A segment is removed once its last event is older than this. By default, nothing is removed. */
  readonly retentionDays?: number;
  /** While this returns true, retention removes nothing. */
  readonly isRetentionPaused?: () => boolean;
  /** Returns an index from which entries are still needed, besides that of `keepFrom`. */
  readonly needed?: () => number;
  readonly clock?: Clock;
  /** Called when old segments could not be removed. Removing is retried. */
  readonly report?: (error: Error) => void;
}

/** The durable sizes of a segment's files. */
export interface SegmentExtent extends Sizes {
  readonly first: number;
}

/** The durable part of a journal at one instant. Its bytes never change. */
export interface JournalExtent {
  readonly first: number;
  readonly size: number;
  /** The id of the last event; empty if none was appended since the journal was opened. */
  readonly lastEvent: string;
  readonly closed: readonly SegmentExtent[];
  readonly last: SegmentExtent;
}

const SEGMENT_BYTES = 256 * 1024 * 1024;
const HOUR_MS = 3_600_000;
/** Errors that clear once disk space is freed: disk full, quota exceeded, file too large. */
const FULL = new Set(['ENOSPC', 'EDQUOT', 'EFBIG']);

/**
 * Opens or creates the journal in `folder`. If it is damaged, rejects with JournalError `corrupt` and leaves its
 * records unchanged. The caller MUST hold the data folder's lock, because two writers would corrupt the journal.
 */
export async function openJournal(folder: string, options: JournalOptions): Promise<FileJournal> {
  await mkdir(folder, { recursive: true, mode: 0o700 });
  try {
    const recovered = await recover(folder, options.node);
    const { last, kept } = recovered;
    const writer = last
      ? await SegmentWriter.resume(folder, last)
      : await SegmentWriter.create(folder, nextHeader(recovered.closed.at(-1), kept.chain, options.node));
    return new FileJournal(folder, options, recovered, writer);
  } catch (error) {
    throw error instanceof JournalError ? error : failure(error);
  }
}

const nextHeader = (before: SegmentInfo | undefined, chain: string, node: string) => ({
  first: before ? before.first + before.count : 0,
  previous: Buffer.from(before?.chain ?? chain, 'hex'),
  node,
});

function failure(cause: unknown): JournalError {
  const code = (cause as NodeJS.ErrnoException | undefined)?.code ?? '';
  return FULL.has(code)
    ? new JournalError(
        'full',
        `The journal cannot be written: no space (${code}). Free some disk space.`,
        cause,
      )
    : new JournalError('unavailable', `The journal cannot be written: ${String(cause)}`, cause);
}

/** The only writer of a journal folder, created by `openJournal`. It also rotates and expires segments. */
export class FileJournal implements ServerJournal {
  readonly isShared = false;
  readonly #folder: string;
  readonly #options: JournalOptions;
  readonly #closed: SegmentInfo[];
  readonly #accountReader: AccountReader;
  #writer: SegmentWriter;
  /** The batch that collects appends while the other batch is being written. */
  #filling = new Batch();
  #spare = new Batch();
  readonly #commitDelay = new CommitDelay();
  #work: Promise<void> | undefined;
  #lastAppend: Promise<void> = Promise.resolve();
  #failure: JournalError | undefined;
  #closing = false;
  #keepFrom = Number.POSITIVE_INFINITY;
  readonly #listeners = new Set<(entry: JournalEntry) => void>();
  #lastEvent: EncodedEvent | undefined;
  readonly #lastTimeFound: number;
  readonly #stopExpiring: () => void;
  /** Bytes of a torn write that were truncated when the journal was opened. */
  readonly torn: Sizes;
  /** Called with each durable write. The concatenated leaf hashes are valid only during the call. */
  onWrite: ((first: number, events: readonly EncodedEvent[], leaves: Buffer) => void) | undefined;

  constructor(folder: string, options: JournalOptions, recovered: Recovered, writer: SegmentWriter) {
    this.#folder = folder;
    this.#options = options;
    this.#closed = [...recovered.closed];
    this.#accountReader = new AccountReader(folder, options.report ?? process.emitWarning);
    this.#writer = writer;
    this.#lastTimeFound = recovered.last?.lastTime || (recovered.closed.at(-1)?.lastTime ?? 0);
    this.torn = recovered.last?.torn ?? { log: 0, bodies: 0 };
    this.#stopExpiring = repeat(HOUR_MS, () => this.#expire());
  }

  /** Rejects with RangeError for an event that the format cannot hold, else with JournalError. */
  append(event: EncodedEvent): Promise<void> {
    if (this.#closing) return Promise.reject(new JournalError('closed', 'the journal is closed'));
    if (this.#failure !== undefined && this.#failure.code !== 'full') return Promise.reject(this.#failure);
    try {
      for (const each of [event, ...(event.copies ?? [])]) this.#lastAppend = this.#filling.add(each);
      this.#commitDelay.notify(this.#filling.events.length);
      this.#work ??= this.#run();
      return this.#lastAppend;
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** A file has one writer, so this journal never lags. */
  async catchUp(): Promise<void> {}

  /** Resolves when all earlier appends have settled. */
  async settled(): Promise<void> {
    await this.#lastAppend.catch(() => undefined);
  }

  /**
   * Why the last write failed, until one succeeds. The journal recovers from `full`; after `unavailable` it must be
   * reopened.
   */
  get failure(): JournalError | undefined {
    return this.#failure;
  }
  get name(): string {
    return this.#options.node;
  }
  get size(): number {
    return this.#writer.first + this.#writer.count;
  }
  /** Index of the oldest entry that is kept. */
  get first(): number {
    return this.#closed[0]?.first ?? this.#writer.first;
  }
  /** Index of the first entry of the current segment, which retention never removes. */
  get lastSegment(): number {
    return this.#writer.first;
  }
  get extent(): JournalExtent {
    const { log, bodies } = this.#writer.sizes;
    return {
      first: this.first,
      size: this.size,
      lastEvent: this.#lastEvent?.id ?? '',
      closed: [...this.#closed],
      last: { first: this.lastSegment, log, bodies },
    };
  }

  get lastTime(): number {
    return this.#lastEvent === undefined ? this.#lastTimeFound : entryTime(this.#lastEvent);
  }

  /** Calls `listener` with each new entry once it is durable, in order. */
  subscribe(listener: (entry: JournalEntry) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Protects the entries from `index` on against retention. Until this is called, no entry is protected. */
  keepFrom(index: number): void {
    this.#keepFrom = index;
  }

  /** Yields entries from `index`, or from `first` if that is later. Rejects with JournalError `corrupt` on damage. */
  async *read(index: number): AsyncGenerator<JournalEntry> {
    let next = index;
    while (next < this.size) {
      next = Math.max(next, this.first);
      const before = next;
      for await (const entry of this.#readSegment(next)) {
        yield entry;
        next = entry.index + 1;
      }
      if (next === before && next >= this.first)
        throw new JournalError('corrupt', `entry ${next} of the journal cannot be found`);
    }
  }

  async *readAccount(range: AccountRange): AsyncGenerator<AccountStep> {
    const [current, { byAccount }] = [this.#writer.info(this.lastTime), this.#writer];
    const segments = [...this.#closed, current];
    for (const segment of range.newestFirst ? segments.reverse() : segments) {
      try {
        yield* this.#accountReader.read(segment, range, segment === current ? byAccount : undefined);
      } catch (error) {
        // Retention may have removed the segment in the meantime.
        if (segment.first >= this.first) throw error;
      }
    }
  }

  async close(): Promise<void> {
    this.#closing = true;
    this.#stopExpiring();
    await this.#work;
    await (this.#failure === undefined ? this.#writer.finish() : this.#writer.close());
  }

  async *#readSegment(index: number): AsyncGenerator<JournalEntry> {
    const writer = this.#writer;
    const info = this.#closed.findLast(({ first }) => first <= index);
    const isLast = index >= writer.first || info === undefined;
    const { first, marks } = isLast ? writer : info;
    const sizes = (): Sizes => (isLast ? writer.sizes : info);
    const reader = await SegmentReader.open(this.#folder, first, offsetBefore(marks, index), sizes).catch(
      (error: unknown) => {
        // Retention may have removed the segment in the meantime.
        if (first >= this.first) throw error;
      },
    );
    if (reader === undefined) return;
    try {
      for await (const record of reader.records()) {
        if (record.index < index) continue;
        const [envelope, body] = [Buffer.from(record.envelope), Buffer.from(record.body)];
        yield { id: eventId(envelope), envelope, body, index: record.index };
      }
      if (reader.stop?.why === 'damage') throw reader.damage();
    } finally {
      await reader.close();
    }
  }

  /** Writes batches until no event is pending. It yields first, so that events of the same turn share a batch. */
  async #run(): Promise<void> {
    await turn();
    while (this.#filling.events.length > 0) {
      await this.#commitDelay.waitFor(this.#filling.events);
      const batch = this.#filling;
      this.#filling = this.#spare;
      try {
        await this.#write(batch);
      } catch (error) {
        this.#fail(failure(error), batch);
        continue;
      }
      this.#acknowledge(batch);
      batch.clear();
      this.#spare = batch;
    }
    this.#work = undefined;
  }

  async #write(batch: Batch): Promise<void> {
    if (this.#failure !== undefined) {
      await this.#writer.rollBack();
      this.#failure = undefined;
    }
    const { log, bodies } = this.#writer.sizes;
    if (log + bodies >= (this.#options.segmentBytes ?? SEGMENT_BYTES)) await this.#rotate();
    await this.#writer.append(batch.chunk);
  }

  async #rotate(): Promise<void> {
    const old = this.#writer;
    const info = old.info(this.lastTime);
    await old.finish();
    await writeAccountIndex(this.#folder, info, old.byAccount);
    await writeSegmentIndex(this.#folder, info);
    this.#writer = await SegmentWriter.create(this.#folder, nextHeader(info, info.chain, this.#options.node));
    this.#closed.push(info);
    await this.#expire();
  }

  #acknowledge(batch: Batch): void {
    const { events } = batch;
    let index = this.size - events.length;
    this.#lastEvent = events.at(-1);
    this.onWrite?.(index, events, batch.chunk.leaves);
    for (const event of events) {
      if (this.#listeners.size > 0) this.#notify({ ...event, index });
      index += 1;
    }
    batch.resolve();
  }

  /** An error of a listener is rethrown as uncaught: it must end the process, but not fail the write. */
  #notify(entry: JournalEntry): void {
    for (const listener of this.#listeners) {
      try {
        listener(entry);
      } catch (error) {
        queueMicrotask(() => {
          throw error;
        });
      }
    }
  }

  /** Rejects all pending appends, in order. */
  #fail(error: JournalError, batch: Batch): void {
    this.#failure = error;
    // No caller has the promise of an empty batch, so its rejection would be unhandled.
    for (const refused of [batch, this.#filling]) if (refused.events.length > 0) refused.reject(error);
    this.#filling = new Batch();
    this.#spare = new Batch();
  }

  /** Removes expired segments. The time is capped at a day after the last entry, in case the clock runs ahead. */
  async #expire(): Promise<void> {
    const { retentionDays, clock = systemClock, report = process.emitWarning } = this.#options;
    if (retentionDays === undefined || this.#options.isRetentionPaused?.()) return;
    const limit = Math.min(clock.now(), this.lastTime + DAY_MS) - retentionDays * DAY_MS;
    const needed = Math.min(this.#keepFrom, this.#options.needed?.() ?? Infinity);
    const kept = this.#closed.findIndex(
      ({ first, count, lastTime }) => lastTime >= limit || first + count > needed,
    );
    const old = this.#closed.splice(0, kept === -1 ? this.#closed.length : kept);
    try {
      await removeSegments(this.#folder, old);
    } catch (error) {
      this.#closed.unshift(...old);
      report(new Error(`old journal segments were not removed: ${String(error)}`));
    }
  }
}
