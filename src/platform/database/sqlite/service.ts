/** Handles batches of requests: first all writes, in groups, then reads and long-running operations. */

import type { DatabaseSync } from 'node:sqlite';
import type { StoreError } from '../contract.ts';
import { Cuts } from './cuts.ts';
import { erase } from './erase.ts';
import { diagnose } from './failures.ts';
import type { Reply, Request, RequestOf, WorkerOptions } from './messages.ts';
import { Reads } from './reads.ts';
import { type Write, Writes } from './writes.ts';

/** The maximum number of writes in one transaction, which bounds the latency of the first. */
const GROUP = 512;

type Question = Exclude<Request, Write | RequestOf<'erase' | 'close'>>;
const isWrite = (request: Request): request is Write =>
  request.op === 'commit' || request.op === 'dropOutbox';

/** The worker's request handler. After a fatal error, every request except `close` fails with that error. */
export class Service {
  readonly #db: DatabaseSync;
  readonly #path: string;
  readonly #send: (replies: readonly Reply[]) => void;
  readonly #reads: Reads;
  readonly #writes: Writes;
  readonly #cuts: Cuts;
  #failure: StoreError | undefined;

  constructor(db: DatabaseSync, options: WorkerOptions, send: (replies: readonly Reply[]) => void) {
    this.#db = db;
    this.#path = options.path;
    this.#send = send;
    this.#cuts = new Cuts(options.path);
    this.#reads = new Reads(db);
    this.#writes = new Writes(db, this.#reads, options.path, options.keepChanges);
  }

  /** A cut is a barrier: no write is moved ahead of it. */
  handle(batch: readonly Request[]): void {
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
        return this.#reads.count(request.table, request.prefix);
      case 'changes':
        return this.#reads.changes(request.position, request.limit);
      case 'position':
        return this.#reads.meta('position');
      case 'cut':
        return this.#cuts.open(request.seq);
      case 'readCut':
        return this.#cuts.next(request.cut, request.since);
      case 'closeCut':
        return this.#cuts.close(request.cut);
      case 'outbox':
        return this.#reads.outbox(request.limit);
    }
  }

  async #long(request: RequestOf<'erase' | 'close'>): Promise<void> {
    const { seq } = request;
    try {
      if (this.#failure && request.op !== 'close') throw this.#failure;
      this.#send([{ seq, value: await this.#run(request) }]);
    } catch (error) {
      this.#send([this.#failed(seq, error)]);
    }
  }

  async #run(request: RequestOf<'erase' | 'close'>): Promise<unknown> {
    if (request.op === 'erase') {
      // Cuts keep old pages.
      await this.#cuts.idle();
      return erase(this.#db);
    }
    this.#cuts.closeAll();
    this.#db.close();
    return undefined;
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
    const { error, fatal } = diagnose(cause, this.#path);
    if (fatal) {
      this.#failure ??= error;
      this.#cuts.closeAll();
    }
    return { seq, failure: { code: error.code, message: error.message } };
  }
}
