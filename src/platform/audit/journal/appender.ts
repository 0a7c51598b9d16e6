/**
 * Writes this node's audit events to the journal (the audit log's storage) in batches, each with a MAC. The
 * events of a call that changes the database are stored in that call's commit. Other events are queued, and
 * the events of concurrent calls share one write (group commit).
 */

import { setImmediate as nextTurn } from 'node:timers/promises';
import { messageOf } from '@lockholm/base/errors';
import { assertDefined } from '@lockholm/base/ids';
import { MIB } from '@lockholm/base/lru-cache';
import { isConflict } from '../../database/conflict.ts';
import { eventsOf, type RowRef, type Store, type StoreChange } from '../../database/contract.ts';
import { type EncodedEvent, JournalError } from '../contract.ts';
import { batchMac, writerKeys } from './batch-mac.ts';
import { CommitDelay } from './commit-delay.ts';
import { checkEventSize, encodeBatch, type Head, type LogRecord, recordSize } from './format.ts';
import type { LogParts } from './head.ts';
import type { OwnBatches } from './numbering.ts';
import type { NewBatch } from './store.ts';
import { Writer } from './writers.ts';

/** Once a batch has this size, later calls go into the next batch. The events of one call are never split. */
const BATCH_BYTES = MIB;

/**
 * Fences off a node whose MAC key is outdated. It names the database row that will exist once a rotation of
 * the seal replaces that key. The store refuses an append if the row exists.
 */
export type AppendFence = () => RowRef | undefined;

interface PendingBatch extends PromiseWithResolvers<void> {
  readonly events: LogRecord[];
  bytes: number;
}

/** Queues events, and stores them as authenticated batches. */
export class Appender {
  /** Why the last insert failed, until one succeeds. */
  failure: JournalError | undefined;
  /** Gives this process's batches their sequence numbers. */
  writer = new Writer();
  /** Called after each batch that has been stored. */
  readonly listeners = new Set<() => void>();
  /** The decoded form of the batches that this process has encoded. */
  readonly ownBatches: OwnBatches = new WeakMap();
  readonly #parts: LogParts;
  readonly #head: () => Head;
  readonly #fence: AppendFence;
  readonly #commitDelay = new CommitDelay();
  /** The events that were already stored as part of a commit, identified by their envelope buffers. */
  readonly #committed = new WeakSet<Uint8Array>();
  readonly #pendingCommits = new Set<Promise<unknown>>();
  readonly #queue: PendingBatch[] = [];
  #flushing: Promise<void> | undefined;
  #lastAppend: Promise<void> = Promise.resolve();

  constructor(parts: LogParts, head: () => Head, fence: AppendFence = () => undefined) {
    this.#fence = fence;
    this.#parts = parts;
    this.#head = head;
  }

  /**
   * Queues an event and its copies for other accounts, and resolves when they are durable. Throws RangeError
   * for an event that the format cannot hold.
   */
  append(event: EncodedEvent): Promise<void> {
    if (this.#committed.has(event.envelope)) return Promise.resolve();
    const events = event.copies === undefined ? [event] : [event, ...event.copies];
    for (const each of events) checkEventSize(each);
    let batch = this.#queue.at(-1);
    if (batch === undefined || batch.bytes >= BATCH_BYTES) {
      batch = { ...Promise.withResolvers<void>(), events: [], bytes: 0 };
      this.#queue.push(batch);
    }
    for (const each of events) {
      batch.events.push(each);
      batch.bytes += recordSize(each);
    }
    this.#commitDelay.notify(batch.events.length);
    this.#flushing ??= this.#flushQueue();
    this.#lastAppend = batch.promise;
    return batch.promise;
  }

  /** Commits a change together with its events. Appending them afterwards does nothing. */
  async commit(store: Store, change: StoreChange): ReturnType<Store['commit']> {
    const events = eventsOf(change);
    for (const each of events) checkEventSize(each);
    const { event: _event, copies: _copies, ...rows } = change;
    const committing = this.#writeBatch(events, (encoded) =>
      this.#parts.store.commit(encoded, (batch) => store.commit({ ...rows, batch })),
    );
    this.#pendingCommits.add(committing);
    const result = await committing.finally(() => this.#pendingCommits.delete(committing));
    for (const { envelope } of events) this.#committed.add(envelope);
    return result;
  }

  /** Resolves when all earlier appends and commits have settled. */
  async settled(): Promise<void> {
    await Promise.allSettled([this.#lastAppend, ...this.#pendingCommits]);
  }

  /**
   * Inserts batches until none is pending. It yields first, so that events of the same event loop turn share
   * a batch.
   */
  async #flushQueue(): Promise<void> {
    await nextTurn();
    for (let batch = this.#queue[0]; batch !== undefined; batch = this.#queue[0]) {
      await this.#commitDelay.waitFor(batch.events);
      this.#queue.shift();
      try {
        await this.#writeBatch(batch.events, (encoded) => this.#parts.store.append(encoded, this.#fence()));
        batch.resolve();
      } catch (error) {
        this.failure = journalFailure(error);
        // Fail the queued batches too, because their calls have already waited as long as this one.
        for (const { reject } of [batch, ...this.#queue.splice(0)]) reject(this.failure);
      }
    }
    this.#flushing = undefined;
  }

  /**
   * Encodes the events as the writer's next batch, adds its MAC, and stores it with `send`. The outcome is
   * recorded in the writer, whose later batches tell numbering which batches to expect (writers.ts).
   */
  async #writeBatch<T>(events: readonly LogRecord[], send: (batch: NewBatch) => Promise<T>): Promise<T> {
    const { id, size } = this.#head();
    if (this.writer.isIdle) this.writer = new Writer();
    const { writer } = this;
    writer.key ??= assertDefined((await writerKeys(this.#parts.authenticator, id, writer.name))[0], 'key');
    const header = writer.begin(size);
    let isSent = false;
    try {
      const { data, decoded } = encodeBatch(header, events, this.#parts.store.compressesBatches);
      const mac = batchMac(writer.name, writer.key, data);
      this.ownBatches.set(data, decoded);
      isSent = true;
      const result = await send({ data, mac, rawBytes: decoded.bytes });
      writer.settle(header.number, 'stored');
      this.failure = undefined;
      for (const listener of this.listeners) listener();
      return result;
    } catch (error) {
      // After any other error, such as a lost connection, the store may have the batch.
      const isRefused = isConflict(error) || journalFailure(error).code === 'full';
      writer.settle(header.number, isSent && !isRefused ? 'unknown' : 'refused');
      throw error;
    }
  }
}

/** Errors that clear once disk space is freed: disk full, quota exceeded, file too large. */
const FULL: ReadonlySet<unknown> = new Set(['full', 'ENOSPC', 'EDQUOT', 'EFBIG']);

/** Converts an error of the storage or the engine to a JournalError. */
export function journalFailure(error: unknown): JournalError {
  if (error instanceof JournalError) return error;
  const { code } = Object(error);
  return FULL.has(code)
    ? new JournalError(
        'full',
        `The audit log cannot be written: no space (${code}). Free some disk space.`,
        error,
      )
    : new JournalError('unavailable', `The audit log cannot be used: ${messageOf(error)}.`, error);
}
