/**
 * The main thread's connection to the worker thread that runs SQLite. The calls of one event loop turn share
 * a message. When the worker ends, every pending and every later call rejects with `unavailable`.
 */
import type { Worker } from 'node:worker_threads';
import { PendingCalls } from '@lockholm/base/wire/pending-calls';
import { StoreError } from '../contract.ts';
import {
  OPENED,
  type OperationName,
  type Operations,
  type RebuildMessage,
  type Reply,
  type Request,
} from './messages.ts';
import type { RebuildProgress } from './rebuild.ts';

/** Matches the worker's replies to calls by sequence number, and rejects failed calls with StoreError. */
export class Channel {
  readonly #worker: Worker;
  readonly #calls = new PendingCalls<unknown>();
  readonly #opening = Promise.withResolvers<unknown>();
  readonly #failing = Promise.withResolvers<StoreError>();
  #queue: Request[] = [];
  #ended: StoreError | undefined;
  /** Resolves when the worker has opened the database. */
  readonly opened = this.#opening.promise;
  /** Resolves if the worker has had a fatal error, or has ended before `end` was called. */
  readonly failed = this.#failing.promise;
  /** Called with the message of each reply that reports corruption. */
  onCorruption: ((message: string) => void) | undefined;

  constructor(worker: Worker, onRebuild?: RebuildProgress) {
    this.#worker = worker;
    worker.on('message', (message: readonly Reply[] | RebuildMessage) => {
      if ('percent' in message) onRebuild?.(message.percent);
      else for (const reply of message) this.#settle(reply);
    });
    worker.on('error', (error) => this.#fail(`the store's worker failed: ${String(error)}`));
    worker.on('messageerror', (error) =>
      this.#fail(`the store's worker sent an unreadable message: ${error.message}`),
    );
    worker.on('exit', () => this.#fail("the store's worker ended"));
  }

  call<Name extends OperationName>(
    op: Name,
    args: Operations[Name]['args'],
  ): Promise<Operations[Name]['result']> {
    if (this.#ended) return Promise.reject(this.#ended);
    if (this.#queue.length === 0) setImmediate(() => this.#flush());
    const enqueue = (seq: number) => this.#queue.push({ seq, op, ...args } as unknown as Request);
    return this.#calls.start(enqueue) as Promise<Operations[Name]['result']>;
  }

  /** Rejects all pending calls, and stops the worker. */
  end(why: string): void {
    this.#ended ??= new StoreError('unavailable', why);
    const ended = this.#ended;
    this.#opening.reject(ended);
    this.#calls.rejectAll(() => ended);
    void this.#worker.terminate();
  }

  #fail(why: string): void {
    if (!this.#ended) this.#failing.resolve(new StoreError('unavailable', why));
    this.end(why);
  }

  #flush(): void {
    const batch = this.#queue;
    this.#queue = [];
    if (!this.#ended) this.#worker.postMessage(batch);
  }

  #settle(reply: Reply): void {
    const call = reply.seq === OPENED ? this.#opening : this.#calls.take(reply.seq);
    if (!('failure' in reply)) return void call?.resolve(reply.value);
    const { code, message, isFatal } = reply.failure;
    const error = new StoreError(code, message);
    if (code === 'corrupt') this.onCorruption?.(message);
    if (isFatal) this.#failing.resolve(error);
    call?.reject(error);
  }
}
