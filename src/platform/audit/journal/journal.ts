/**
 * The journal, which stores the events of the audit log: docs/internals/formats/journal-blocks.md. The same
 * protocol runs over files and over PostgreSQL, and a single server is a cluster of one.
 *
 * Every call waits for its event. If it also had to wait for the next index, all nodes would queue for one
 * counter. So writing takes two steps. First, a node stores a batch of events, which are then durable but
 * have no index. Later, *numbering* takes the waiting batches, drops those that are forged or repeated, and
 * appends their events as compressed blocks. The cluster's leader does that every second, and any node does
 * when it needs to read the latest events.
 *
 * The *head* is an authenticated record of the journal's extent. Blocks are grouped into *segments*, which
 * expire as a whole. A *writer* is a process that stores batches.
 */

import { isOwnEvent } from '@lockholm/audit-verifier/log/entry';
import { type Clock, DAY_MS } from '@lockholm/base/clock';
import { assertDefined } from '@lockholm/base/ids';
import { coalesceRuns } from '@lockholm/base/scheduling/coalesce-runs';
import { eventsOf, type Store } from '../../database/contract.ts';
import { DamageReports } from '../../database/damage.ts';
import type { LogAuthenticator } from '../../database/rows-contract.ts';
import { withCommit } from '../../database/with-commit.ts';
import {
  type AccountRange,
  type AccountStep,
  type EncodedEvent,
  type EventFacts,
  type JournalBlock,
  type JournalEntry,
  JournalError,
  type ReadFilter,
  type ServerJournal,
} from '../contract.ts';
import { type EventAccount, JOURNAL_TAMPERED, lockholmEvent } from '../lockholm-event.ts';
import { Appender, type AppendFence, journalFailure } from './appender.ts';
import { ForkDetector } from './fork-detector.ts';
import type { Head } from './format.ts';
import { createHead, type LogParts, readHead, type StoredHead } from './head.ts';
import { expireSegments, replaceLogMacs } from './maintenance.ts';
import { numberBatches, type Tampering } from './numbering.ts';
import { LogReader } from './reader.ts';
import { RecentEntries } from './recent.ts';
import type { JournalStore } from './store.ts';
import { Writer } from './writers.ts';

export interface JournalOptions {
  readonly store: JournalStore;
  readonly clock: Clock;
  readonly encodeEvent: (facts: EventFacts) => EncodedEvent;
  readonly home: EventAccount;
  readonly fence?: AppendFence;
}

/** Numbering fails after this many consecutive runs in which the journal does not grow. */
const FRUITLESS_RUNS = 100;
/** New events are refused once numbering has failed for this long. */
const FAILING_MS = 5000;

/**
 * One node's access to the journal. Until `open` is called, the journal appears empty and refuses appends,
 * because reading and writing need an engine for the MACs.
 */
export class BlockJournal implements ServerJournal {
  /** Receives an entry's index for each damaged block that `open` or a read finds. */
  readonly damage = new DamageReports<number>();
  readonly #options: JournalOptions;
  #opened: { readonly parts: LogParts; readonly reader: LogReader; readonly appender: Appender } | undefined;
  readonly #links = new ForkDetector();
  readonly #recent = new RecentEntries();
  #stored: StoredHead | undefined;
  #isClosed = false;
  #keepFrom = 0;
  /** When this node last found a loss of its own batches that the head does not record. */
  #ownLoss = 0;
  /** When a read last failed on damage that has not been repaired since. */
  #failedRead = 0;
  /**
   * While the head is damaged or numbering keeps failing, new events might never be numbered, so they are
   * refused.
   */
  #damage: JournalError | undefined;
  #failingSince: number | undefined;

  constructor(options: JournalOptions) {
    this.#options = options;
  }

  /**
   * Reads the head. If the store has no journal, creates a journal called `name`. Rejects with
   * JournalError.
   */
  async open(authenticator: LogAuthenticator, name: string): Promise<void> {
    const parts = { store: this.#options.store, authenticator };
    try {
      await createHead(parts, { name });
      this.#stored = await readHead(parts);
      if (this.#head.isImporting) throw parts.store.damaged('the files that were being imported are gone');
    } catch (error) {
      throw journalFailure(error);
    }
    const head = () => this.#head;
    const onDamage = (index: number) => this.damage.report(index);
    for (const index of parts.store.damagedAtOpen ?? []) onDamage(index);
    parts.store.watchDamage?.(onDamage);
    this.#opened = {
      parts,
      reader: new LogReader({ ...parts, isKnown: this.#links.isKnown, onDamage }, head),
      appender: new Appender(parts, head, this.#options.fence),
    };
  }

  get size(): number {
    return this.#stored?.head.size ?? 0;
  }
  /** Index of the oldest entry that is kept. */
  get first(): number {
    return this.#stored?.head.first ?? 0;
  }
  /** Index of the first entry of the current segment, which retention never removes. */
  get lastSegment(): number {
    return this.#stored?.head.segment ?? 0;
  }
  get lastSegmentDay(): number {
    return Math.floor((this.#stored?.head.segmentTime ?? 0) / DAY_MS);
  }
  get lastTime(): number {
    return this.#stored?.head.lastTime ?? 0;
  }
  /** The name of the node that began the journal. It is the same on every node. */
  get name(): string {
    return this.#head.name;
  }
  /** When a part of the journal was last found to be forged or missing, in ms since the epoch; 0 if never. */
  get tamperedAt(): number {
    return Math.max(this.#stored?.head.tampered ?? 0, this.#ownLoss, this.#failedRead);
  }
  /** Why the last append failed, until one succeeds. */
  get failure(): JournalError | undefined {
    return this.#damage ?? this.#opened?.appender.failure;
  }

  /** This node's writer, and how many of its batches the store has acknowledged. */
  get answered(): { readonly writer: string; readonly batches: number } {
    const { name, stored } = this.#open.appender.writer;
    return { writer: name, batches: stored };
  }

  /** Clears the alert about blocks that could not be read. The next failed read raises the alert again. */
  noteRepair(): void {
    this.#failedRead = 0;
  }

  /**
   * Returns whether a store has every block that this node has seen. Rejects with JournalError or StoreError.
   */
  async isContinuedBy(store: JournalStore): Promise<boolean> {
    if (this.#opened === undefined) return true;
    const { head } = await readHead({ ...this.#opened.parts, store });
    return new ForkDetector().follow(store, this.#head, head).then(
      () => true,
      (error: unknown) => (error instanceof JournalError ? false : Promise.reject(error)),
    );
  }

  /** Rejects with RangeError for an event that the format cannot hold, else with JournalError. */
  append(event: EncodedEvent): Promise<void> {
    try {
      return this.#appender.append(event);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** Returns a store whose commits insert their events into this journal, in the same transaction. */
  journalCommits(store: Store): Store {
    return withCommit(store, async (change) =>
      eventsOf(change).length === 0 ? store.commit(change) : this.#appender.commit(store, change),
    );
  }

  /** Resolves when all earlier appends have settled. */
  async settled(): Promise<void> {
    await this.#opened?.appender.settled();
  }

  subscribe(listener: () => void): () => void {
    const { listeners } = this.#open.appender;
    listeners.add(listener);
    return () => listeners.delete(listener);
  }

  readonly catchUp = coalesceRuns(async () => {
    try {
      await this.#catchUp();
      // After recovery from damage, keep the failure until a write succeeds. The request pipeline becomes
      // ready again only after a write, and the retries that attempt a write run only while there is a
      // failure.
      if (this.#damage !== undefined) this.#open.appender.failure = this.#damage;
      [this.#damage, this.#failingSince] = [undefined, undefined];
    } catch (error) {
      const failure = this.#noteFailure(error);
      if (failure.code === 'corrupt') this.#damage = failure;
      throw failure;
    }
  });

  /** Yields entries from `index`, or from `first` if that is later. */
  async *read(index: number, filter?: ReadFilter, onGap?: () => void): AsyncGenerator<JournalEntry> {
    const passDamage = async (at: number, error: JournalError): Promise<void> => {
      await this.catchUp();
      if (onGap === undefined || at < this.first) throw error;
      onGap();
    };
    for (let next = Math.max(index, this.first); next < this.size; next = this.first) {
      try {
        for (let run = this.#recent.from(next); run !== undefined; run = this.#recent.from(next)) {
          for (const entry of run)
            if (filter === undefined || (entry.facts === undefined && isOwnEvent(entry))) yield entry;
          next += run.length;
        }
        for await (const entry of this.#open.reader.read(next, filter, onGap && passDamage)) {
          yield entry;
          next = entry.index + 1;
        }
        return;
      } catch (error) {
        await this.#rethrowUnlessExpired(error, next);
      }
    }
  }

  async *readBlocks(index: number): AsyncGenerator<JournalBlock> {
    let next = index;
    try {
      if (index < this.first) return;
      for await (const block of this.#open.reader.readBlocks(index)) {
        yield block;
        next = block.first + block.count;
      }
    } catch (error) {
      await this.#rethrowUnlessExpired(error, next);
    }
  }

  async *readAccount(range: AccountRange): AsyncGenerator<AccountStep> {
    for (let { from, to } = range; ; ) {
      try {
        for await (const step of this.#open.reader.readAccount({ ...range, from, to })) {
          yield step;
          if (range.newestFirst) to = step.index;
          else from = step.index + 1;
        }
        return;
      } catch (error) {
        await this.#rethrowUnlessExpired(error, from);
        from = this.first;
      }
    }
  }

  /** Returns an index before which all events are older than `time`. */
  async indexBefore(time: number): Promise<number> {
    for (;;) {
      const { first } = this;
      try {
        return await this.#open.reader.indexBefore(time);
      } catch (error) {
        await this.#rethrowUnlessExpired(error, first);
      }
    }
  }

  /**
   * Protects the entries from `index` on against retention. Until this is called, all entries are protected.
   */
  keepFrom(index: number): void {
    this.#keepFrom = index;
  }

  /**
   * Removes the segments that are older than `retentionDays` and end before the index `needed`. `now` is
   * capped at a day after the last entry.
   */
  async expire(
    retentionDays: number,
    needed: number,
    announce?: (first: number) => Promise<void>,
    now = this.#options.clock.now(),
  ): Promise<void> {
    const { parts, reader } = this.#open;
    await this.catchUp();
    const before = Math.min(now, this.lastTime + DAY_MS) - retentionDays * DAY_MS;
    await expireSegments(parts, reader, before, Math.min(needed, this.#keepFrom), announce);
    await this.catchUp();
  }

  /**
   * Replaces the journal's MACs with those under the current MAC key, after a rotation of the seal. It MUST
   * be called before anything is appended under that key.
   */
  async replaceMacs(progress: (blocks: number) => void): Promise<void> {
    const { parts, appender } = this.#open;
    await replaceLogMacs(parts, progress);
    appender.writer = new Writer();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.settled();
    await this.#options.store.close();
  }

  get #open() {
    if (this.#opened === undefined || this.#isClosed)
      throw new JournalError('closed', 'the audit log is closed');
    return this.#opened;
  }
  get #appender(): Appender {
    if (this.#damage !== undefined) throw this.#damage;
    return this.#open.appender;
  }
  get #head(): Head {
    return assertDefined(this.#stored, 'head of the audit log').head;
  }

  /**
   * Numbers the batches that were waiting when the call began. Later ones are left, so that this terminates
   * under load.
   */
  async #catchUp(): Promise<void> {
    const { parts, appender } = this.#open;
    const { clock } = this.#options;
    const { name, acknowledged, isIdle } = appender.writer;
    let newest: bigint | undefined;
    this.#recent.evict();
    for (let fruitless = 0; ; ) {
      const { waiting, ...stored } = await readHead(parts, this.#stored);
      fruitless = stored.head.size > this.size ? 0 : fruitless + 1;
      await this.#accept(stored);
      newest ??= waiting?.[1];
      if (waiting === undefined || newest === undefined || waiting[0] > newest) break;
      if (fruitless > FRUITLESS_RUNS)
        throw new JournalError('unavailable', 'The audit log has too many batches that are not authentic.');
      const run = { range: [waiting[0], newest] as const, now: clock.now(), own: appender.own };
      const numbered = await numberBatches(parts, stored, { ...run, alarm: this.#alarm }).catch(
        this.#numberingFailed,
      );
      if (numbered === undefined || numbered.events.length === 0) continue;
      await this.#accept(numbered.stored);
      if (numbered.hasOwnBatch) this.#recent.add(stored.head.size, numbered.events);
      fruitless = 0;
    }
    // Check for this node's own lost batches. If all of them were removed, no later batch reveals that to
    // another node.
    if (!isIdle && (this.#head.writers[name]?.next ?? 0) <= acknowledged) this.#ownLoss = clock.now();
  }

  readonly #numberingFailed = (error: unknown): never => {
    this.#failingSince ??= performance.now();
    if (performance.now() - this.#failingSince >= FAILING_MS) this.#damage = journalFailure(error);
    throw error;
  };

  async #accept(stored: StoredHead): Promise<void> {
    await this.#links.follow(this.#options.store, this.#head, stored.head);
    this.#stored = stored;
  }

  readonly #alarm = (found: Tampering): EncodedEvent => {
    const { encodeEvent, home, clock } = this.#options;
    return encodeEvent(lockholmEvent(JOURNAL_TAMPERED, home, clock.now(), { ...found }));
  };

  /**
   * Rethrows a read's error, unless the entry has expired. The leader may have removed its segment since this
   * node read the head.
   */
  async #rethrowUnlessExpired(error: unknown, index: number): Promise<void> {
    if (error instanceof JournalError && error.code === 'corrupt') {
      await this.catchUp();
      if (index < this.first) return;
    }
    throw this.#noteFailure(error);
  }

  #noteFailure(error: unknown): JournalError {
    const failure = journalFailure(error);
    if (failure.code === 'corrupt') this.#failedRead = this.#options.clock.now();
    return failure;
  }
}
