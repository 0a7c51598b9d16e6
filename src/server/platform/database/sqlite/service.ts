/** Handles batches of requests: first all writes, in groups, then reads and long-running operations. */

import type { DatabaseSync } from 'node:sqlite';
import { TaskQueue } from '../../../../base/scheduling/task-queue.ts';
import { StoreError } from '../contract.ts';
import { checkpoint, isWalLong, setAutomaticCheckpoints } from './checkpoint.ts';
import { Cuts } from './cuts.ts';
import { erase } from './erase.ts';
import { diagnose } from './failures.ts';
import type { Reply, Request, RequestOf, WorkerOptions } from './messages.ts';
import { Reads } from './reads.ts';
import { Writeback } from './writeback.ts';
import { type Write, Writes } from './writes.ts';

/** The maximum number of writes in one transaction, which bounds the latency of the first. */
const GROUP = 512;

type Question = Exclude<Request, Write | RequestOf<'erase' | 'close'>>;
const isWrite = (request: Request): request is Write =>
  request.op === 'commit' || request.op === 'dropBatches';

/** Another thread has the write lock, and a cut would keep it from emptying the WAL. */
const waitsForLock = (request: Request): boolean =>
  isWrite(request) || request.op === 'cut' || request.op === 'erase' || request.op === 'close';

/** The worker's request handler. After a fatal error, every request except `close` fails with that error. */
export class Service {
  readonly #db: DatabaseSync;
  readonly #path: string;
  readonly #send: (replies: readonly Reply[]) => void;
  readonly #reads: Reads;
  readonly #writes: Writes;
  readonly #cuts: Cuts;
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
    this.#cuts = new Cuts(options.path);
    this.#reads = new Reads(db);
    this.#writes = new Writes(db, this.#reads, options.path, options.keepChanges);
    this.#writeback = new Writeback(options.path);
  }

  /** A cut is a barrier: no write is moved ahead of it. */
  handle(requests: readonly Request[]): void {
    const waiting = this.#waitingForLock;
    const batch = waiting === undefined ? requests : requests.filter((request) => !waitsForLock(request));
    if (waiting !== undefined) for (const request of requests.filter(waitsForLock)) waiting.push(request);
    let from = 0;
    for (const [i, { op }] of batch.entries()) {
      if (op !== 'cut' && i < batch.length - 1) continue;
      this.#handle(batch.slice(from, i + 1));
      from = i + 1;
    }
  }

  #handle(batch: readonly Request[]): void {
    const writes = batch.filter(isWrite);
    for (let at = 0; at < writes.length; at += GROUP) this.#write(writes.slice(at, at + GROUP));
    const replies: Reply[] = [];
    for (const request of batch) {
      if (isWrite(request)) continue;
      if (request.op === 'erase' || request.op === 'close') void this.#long(request);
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

  #answer(request: Question): unknown {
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
        return this.#reads.usage(request.account);
      case 'reusableBytes':
        return this.#reads.reusableBytes();
      case 'changes':
        return this.#reads.changes(request.position, request.limit);
      case 'position':
        return this.#reads.meta('position');
      case 'cut':
        return this.#cuts.open(request.seq);
      case 'readCut':
        return this.#cuts.next(request.cut, request.since);
      case 'readLedger':
        return this.#cuts.ledger(request.cut);
      case 'closeCut':
        return this.#closeCut(request.cut);
      case 'batchIds':
        return this.#reads.batchIds();
      case 'batches':
        return this.#reads.batches(request.ids, request.bytes);
    }
  }

  #long(request: RequestOf<'erase' | 'close'>): Promise<void> {
    const { seq, op } = request;
    // An earlier erasure may be waiting for them.
    if (op === 'close') this.#cuts.closeAll();
    return this.#longRequests.run(async () => {
      try {
        this.#send([{ seq, value: op === 'erase' ? await this.#erase() : this.#close() }]);
      } catch (error) {
        this.#send([this.#failed(seq, error)]);
      }
    });
  }

  #close(): void {
    this.#db.close();
    this.#writeback.close();
  }

  #erase(): Promise<'erased'> {
    return this.#lendWriteLock(() => erase(this.#path));
  }

  #closeCut(cut: number): void {
    this.#cuts.close(cut);
    if (this.#isCheckpointDue || !this.#db.isOpen || !isWalLong(this.#db)) return;
    this.#isCheckpointDue = true;
    setAutomaticCheckpoints(this.#db, false);
    // If this fails, the next commit copies the WAL, or reports the fault of the disk.
    void this.#longRequests.run(() => this.#emptyWal()).catch(() => undefined);
  }

  /** Writes wait only for the second pass, which copies what they have added during the first. */
  async #emptyWal(): Promise<void> {
    const path = this.#path;
    try {
      await this.#cuts.idle();
      this.#requireUsable();
      await this.#awaitThread(() => checkpoint({ path, mode: 'PASSIVE' }));
      await this.#lendWriteLock(() => checkpoint({ path, mode: 'TRUNCATE' }));
    } finally {
      this.#isCheckpointDue = false;
      if (this.#db.isOpen) setAutomaticCheckpoints(this.#db, true);
    }
  }

  /** Runs the work of another thread once no cut is open. Reads continue meanwhile, and writes wait. */
  async #lendWriteLock<T>(work: () => Promise<T>): Promise<T> {
    // Cuts keep old pages.
    do await this.#cuts.idle();
    while (this.#cuts.isAnyOpen);
    this.#requireUsable();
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
    return { seq, failure: { code, message } };
  }

  #diagnose(cause: unknown): StoreError {
    const { error, fatal } = diagnose(cause, this.#path);
    if (fatal) {
      this.#failure ??= error;
      this.#cuts.closeAll();
    }
    return error;
  }
}
