/**
 * Handles requests in the worker thread that runs SQLite. In each batch of requests, it first applies all
 * writes in group commits, and then runs the reads and the long-running operations.
 */

import type { DatabaseSync } from 'node:sqlite';
import { setTimeout as sleep } from 'node:timers/promises';
import { TaskQueue } from '@lockholm/base/scheduling/task-queue';
import { StoreError } from '../contract.ts';
import {
  checkpoint,
  countPendingPages,
  LONG_PAGES,
  setAutomaticCheckpoints,
  shrinkWal,
} from './checkpoint.ts';
import { blockedErasure, eraseAll } from './erase.ts';
import { diagnose } from './failures.ts';
import type { Reply, Request, RequestOf, WorkerOptions } from './messages.ts';
import { ReadSnapshots } from './read-snapshots.ts';
import { Reads } from './reads.ts';
import { Sums } from './sums.ts';
import { hasWal, rewriteWal } from './wal-recovery.ts';
import { Writeback } from './writeback.ts';
import { type Write, Writes } from './writes.ts';

/** The maximum number of writes in one transaction, which bounds the latency of the first write. */
const MAX_GROUP_WRITES = 512;

/**
 * Emptying the write-ahead log (WAL) pauses this long between two steps, in which the thread serves other
 * requests.
 */
const STEP_PAUSE_MS = 50;
/** Emptying the WAL fails after another process has blocked this many steps. */
const MAX_BLOCKED_STEPS = 60;

type LongRequest = RequestOf<'erase' | 'eraseAll' | 'close'>;
/** A request that only reads, and is answered at once. */
type ReadRequest = Exclude<Request, Write | LongRequest>;
const isLong = (request: Request): request is LongRequest =>
  request.op === 'erase' || request.op === 'eraseAll' || request.op === 'close';
const isWrite = (request: Request): request is Write =>
  request.op === 'commit' || request.op === 'dropBatches';

/**
 * Returns whether a request must wait while another thread has the write lock. A new read snapshot must wait
 * too, because it would keep that thread from emptying the WAL.
 */
const waitsForLock = (request: Request): boolean =>
  isWrite(request) || request.op === 'readSnapshot' || isLong(request);

/** The worker's request handler. After a fatal error, every request except `close` fails with that error. */
export class Service {
  readonly #db: DatabaseSync;
  readonly #path: string;
  readonly #send: (replies: readonly Reply[]) => void;
  readonly #reads: Reads;
  readonly #sums: Sums;
  readonly #writes: Writes;
  readonly #readSnapshots: ReadSnapshots;
  readonly #writeback: Writeback;
  readonly #longRequests = new TaskQueue();
  #failure: StoreError | undefined;
  /** While another thread has the write lock, the requests that wait for it, in their order. */
  #waitingForLock: Request[] | undefined;
  #isCheckpointDue = false;

  constructor(db: DatabaseSync, options: WorkerOptions, send: (replies: readonly Reply[]) => void) {
    this.#db = db;
    this.#path = options.path;
    this.#send = send;
    this.#readSnapshots = new ReadSnapshots(options.path);
    this.#reads = new Reads(db);
    this.#sums = new Sums(db);
    this.#writes = new Writes(db, this.#reads, options.path, options.keepChanges);
    this.#writeback = new Writeback(options.path);
  }

  /**
   * Handles a batch of requests. A request for a read snapshot is a barrier: no later write is moved ahead of
   * it.
   */
  handle(requests: readonly Request[]): void {
    const waiting = this.#waitingForLock;
    const batch = waiting === undefined ? requests : requests.filter((request) => !waitsForLock(request));
    if (waiting !== undefined) for (const request of requests.filter(waitsForLock)) waiting.push(request);
    let from = 0;
    for (const [i, { op }] of batch.entries()) {
      if (op !== 'readSnapshot' && i < batch.length - 1) continue;
      this.#handle(batch.slice(from, i + 1));
      from = i + 1;
    }
  }

  #handle(batch: readonly Request[]): void {
    const writes = batch.filter(isWrite);
    for (let at = 0; at < writes.length; at += MAX_GROUP_WRITES)
      this.#write(writes.slice(at, at + MAX_GROUP_WRITES));
    const replies: Reply[] = [];
    for (const request of batch) {
      if (isWrite(request)) continue;
      if (isLong(request)) void this.#long(request);
      else replies.push(this.#attempt(request.seq, () => this.#answer(request)));
    }
    if (replies.length > 0) this.#send(replies);
  }

  #write(group: readonly Write[]): void {
    const failure = this.#failure;
    const outcomes = failure ? group.map(() => ({ error: failure })) : this.#writes.apply(group);
    this.#send(
      outcomes.map((outcome, i) => {
        const seq = group[i]?.seq ?? -1;
        return 'error' in outcome ? this.#failed(seq, outcome.error) : { seq, value: outcome.value };
      }),
    );
  }

  #answer(request: ReadRequest): unknown {
    switch (request.op) {
      case 'get':
        return this.#reads.get(request.table, request.id);
      case 'getTogether':
        // This thread is the only writer, so no commit comes between the reads.
        return request.refs.flatMap(({ table, id }) => this.#reads.get(table, id) ?? []);
      case 'scan':
        return this.#reads.scan(request.table, request.prefix, request.options);
      case 'count':
        return this.#reads.count(request.table, request.prefix, request.after);
      case 'usage':
        return this.#sums.usage(request.account);
      case 'tallies':
        return this.#sums.tallies(request.bucket);
      case 'reusableBytes':
        return this.#reads.reusableBytes();
      case 'changes':
        return this.#reads.changes(request.position, request.limit);
      case 'position':
        return this.#reads.meta('position');
      case 'readSnapshot':
        return this.#readSnapshots.open(request.seq);
      case 'queryReadSnapshot':
        return this.#readSnapshots.next(request.readSnapshot, request.since);
      case 'readTable':
        return this.#readSnapshots.nextOf(request.readSnapshot, request.table);
      case 'readLedger':
        return this.#readSnapshots.ledger(request.readSnapshot);
      case 'readTallies':
        return this.#readSnapshots.tallies(request.readSnapshot);
      case 'closeReadSnapshot':
        return this.#closeReadSnapshot(request.readSnapshot);
      case 'batchIds':
        return this.#reads.batchIds();
      case 'batches':
        return this.#reads.batches(request.ids, request.bytes);
    }
  }

  #long({ seq, op }: LongRequest): Promise<void> {
    // Close the read snapshots first, because an earlier erasure may be waiting for them.
    if (op === 'close') this.#readSnapshots.closeAll();
    return this.#longRequests.run(async () => {
      try {
        if (op === 'close') this.#send([{ seq, value: this.#close() }]);
        else this.#send([{ seq, value: await (op === 'erase' ? this.#erase() : this.#eraseAll()) }]);
      } catch (error) {
        this.#send([this.#failed(seq, error)]);
      }
    });
  }

  #close(): void {
    // After a failure, make the WAL durable first. Closing checkpoints the WAL, whose last frames may not be
    // on the disk.
    if (this.#failure && hasWal(this.#path)) rewriteWal(this.#path);
    this.#db.close();
    this.#writeback.close();
  }

  async #erase(): Promise<'erased'> {
    if (!(await this.#emptyWal())) throw blockedErasure();
    return 'erased';
  }

  async #eraseAll(): Promise<'erased'> {
    await this.#awaitReadSnapshots();
    return this.#lendWriteLock(() => eraseAll(this.#path));
  }

  #closeReadSnapshot(readSnapshot: number): void {
    this.#readSnapshots.close(readSnapshot);
    if (this.#isCheckpointDue || !this.#db.isOpen || countPendingPages(this.#db) <= LONG_PAGES) return;
    this.#isCheckpointDue = true;
    setAutomaticCheckpoints(this.#db, false);
    // If this fails, the next commit copies the WAL, or reports the fault of the disk.
    void this.#longRequests.run(() => this.#emptyWal()).catch((error: unknown) => this.#diagnose(error));
  }

  /** Empties the WAL in short steps (checkpoint.ts). Returns false if another process prevents it. */
  async #emptyWal(): Promise<boolean> {
    try {
      for (let blocked = 0; blocked < MAX_BLOCKED_STEPS; await sleep(STEP_PAUSE_MS)) {
        await this.#awaitReadSnapshots();
        this.#isCheckpointDue = true;
        setAutomaticCheckpoints(this.#db, false);
        const isWalLong = countPendingPages(this.#db) > LONG_PAGES;
        const outcome = isWalLong ? await this.#copyWal() : shrinkWal(this.#db, this.#path);
        if (outcome === 'empty') return true;
        if (outcome === 'blocked') blocked += 1;
      }
      return false;
    } finally {
      this.#isCheckpointDue = false;
      if (this.#db.isOpen) setAutomaticCheckpoints(this.#db, true);
    }
  }

  /**
   * Copies the WAL into the database on another thread. Writes are paused only if they outrun the copy,
   * because the WAL would then grow without limit.
   */
  async #copyWal(): Promise<'shorter' | 'blocked'> {
    const before = countPendingPages(this.#db);
    const copy = () => checkpoint(this.#path);
    await this.#awaitThread(copy);
    if (countPendingPages(this.#db) < before) return 'shorter';
    await this.#lendWriteLock(copy);
    return 'blocked';
  }

  /** Resolves when no read snapshot is open, because snapshots keep old pages alive. */
  async #awaitReadSnapshots(): Promise<void> {
    do await this.#readSnapshots.idle();
    while (this.#readSnapshots.isAnyOpen);
    this.#requireUsable();
  }

  /** Runs the work of another thread. Reads continue meanwhile, and writes and new read snapshots wait. */
  async #lendWriteLock<T>(work: () => Promise<T>): Promise<T> {
    const waiting: Request[] = [];
    this.#waitingForLock = waiting;
    try {
      return await this.#awaitThread(work);
    } finally {
      this.#waitingForLock = undefined;
      this.handle(waiting);
    }
  }

  /** Runs the work of another thread. After a fatal error in it, the writes that waited fail too. */
  #awaitThread<T>(work: () => Promise<T>): Promise<T> {
    return this.#writeback.during(work).catch((error: unknown) => {
      throw this.#diagnose(error);
    });
  }

  #requireUsable(): void {
    if (this.#failure) throw this.#failure;
    if (!this.#db.isOpen) throw new StoreError('unavailable', 'the store is closed');
  }

  #attempt(seq: number, work: () => unknown): Reply {
    try {
      if (this.#failure) throw this.#failure;
      return { seq, value: work() };
    } catch (error) {
      return this.#failed(seq, error);
    }
  }

  #failed(seq: number, cause: unknown): Reply {
    const { code, message } = this.#diagnose(cause);
    return { seq, failure: { code, message, ...(this.#failure && { isFatal: true }) } };
  }

  #diagnose(cause: unknown): StoreError {
    const { error, fatal } = diagnose(cause, this.#path);
    if (fatal) {
      this.#failure ??= error;
      this.#readSnapshots.closeAll();
    }
    return error;
  }
}
