/**
 * Hashes and encrypts large upload bodies on worker threads (body-worker.ts). MD5, checksums and AES are
 * slower than the network, so a single thread would limit all uploads to the speed of one processor core.
 */

import { availableParallelism } from 'node:os';
import { Worker } from 'node:worker_threads';
import { assertDefined } from '@lockholm/base/ids';
import { programFile } from '@lockholm/base/program-file';
import { release } from '@lockholm/base/release-buffer';
import { FairQueue } from '@lockholm/base/scheduling/fair-queue';
import { currentParty } from '@lockholm/base/scheduling/party';
import { PendingCalls } from '@lockholm/base/wire/pending-calls';
import type { Sink } from '../envelope/sealed-bytes.ts';
import { type BodyWriter, type BodyWriterOptions, createBodyWriter } from './body-writer.ts';
import type { BodyDigests } from './digests.ts';
import { FileSink } from './file-bytes.ts';

/**
 * A body is passed to its thread through slots (buffers) in shared memory: one slot is filled while the
 * thread reads the other. The slots are large because each request wakes both threads.
 */
const SLOTS = 2;
const SLOT_SIZE = 512 * 1024;
/** The maximum number of slots that one thread has pending. One account may use half of them. */
const WRITES_AT_ONCE = 16 * SLOTS;
/** The maximum number of threads. Each thread takes several MiB of memory. */
const THREADS_MAX = 8;
/** Bodies of at least this many bytes are written on a worker thread. */
const LARGE = 2 ** 20;

/** The path of a new file, which the thread writes itself, or a sink on the calling thread. */
export type Destination = string | Sink;

export interface NewBody {
  readonly options: BodyWriterOptions;
  readonly path: string | undefined;
  readonly memory: SharedArrayBuffer;
}

/**
 * The steps of writing a body, in the order in which they are sent. `write` and `digests` each pass a range
 * of the shared memory. `digests` passes the last range.
 */
type BodyStep =
  | { readonly do: 'write' | 'digests'; readonly start: number; readonly size: number }
  | { readonly do: 'finish'; readonly sealedManifest: Uint8Array }
  | { readonly do: 'abort' };

/** A request to perform one step for the body `id`. Only the first request for a body has `create`. */
export type BodyRequest = BodyStep & { readonly id: number; readonly create: NewBody | undefined };

/** There is one reply to each request. */
export interface BodyReply {
  /** The number that was sent with the request. */
  readonly call: number;
  readonly digests?: BodyDigests;
  /** The checksum of the whole ciphertext, in the reply to `finish`. */
  readonly gmac?: string;
  /** The next encrypted bytes, if the body's destination is a sink on the calling thread. */
  readonly sealed?: Uint8Array<ArrayBuffer>[];
  readonly failure?: BodyFailure;
}

/** A system error as plain data, because an Error loses its `code` when it is sent to another thread. */
interface BodyFailure {
  readonly message: string;
  readonly code: string | undefined;
}

/** A pool of worker threads, which are started on demand. */
export class BodyThreads {
  readonly #threads: BodyThread[] = [];
  readonly #max = Math.min(availableParallelism(), THREADS_MAX);

  /**
   * Returns a writer for a body of about `length` bytes. A small body stays on the calling thread. So does an
   * unbuffered one, because it has no memory for slots.
   */
  writerFor(length: number, options: BodyWriterOptions, to: Destination): BodyWriter {
    if (length >= LARGE && options.unbuffered === undefined) return this.create(options, to);
    return createBodyWriter(options, typeof to === 'string' ? new FileSink(to) : to);
  }

  /**
   * Returns a writer on the least busy thread. Starts another thread if all are busy and the limit allows it.
   */
  create(options: BodyWriterOptions, to: Destination): BodyWriter {
    this.#threads.splice(0, Infinity, ...this.#threads.filter((thread) => !thread.ended));
    let thread = this.#threads.toSorted((a, b) => a.bodies - b.bodies)[0];
    if (thread === undefined || (thread.bodies > 0 && this.#threads.length < this.#max)) {
      thread = new BodyThread();
      this.#threads.push(thread);
    }
    return new ThreadBodyWriter(thread, options, to);
  }

  async close(): Promise<void> {
    await Promise.all(this.#threads.map((thread) => thread.close()));
  }
}

/** One worker thread, with its pending requests and its pool of shared memory. */
class BodyThread {
  /** Limits the pending slots, and shares them fairly between callers. */
  readonly writes = new FairQueue(WRITES_AT_ONCE, { slots: WRITES_AT_ONCE / 2 });
  readonly #worker: Worker;
  readonly #calls = new PendingCalls<BodyReply>();
  /** The ids of the bodies that this thread is writing. */
  readonly #bodies = new Set<number>();
  readonly #memories: SharedArrayBuffer[] = [];
  #lastId = 0;
  ended = false;

  constructor() {
    this.#worker = new Worker(programFile('s3/content/body-worker'), {
      execArgv: [],
      env: {},
      name: 'bodies',
    });
    this.#worker.unref();
    this.#worker.on('message', (reply: BodyReply) => this.#settle(reply));
    this.#worker.on('error', (error: Error) => this.#end(error));
    this.#worker.on('exit', () => this.#end(new Error('the thread that writes bodies ended')));
  }

  get bodies(): number {
    return this.#bodies.size;
  }

  open(): { readonly id: number; readonly memory: SharedArrayBuffer } {
    this.#lastId += 1;
    this.#bodies.add(this.#lastId);
    return { id: this.#lastId, memory: this.#memories.pop() ?? new SharedArrayBuffer(SLOTS * SLOT_SIZE) };
  }

  call(request: BodyRequest): Promise<BodyReply> {
    if (!this.#bodies.has(request.id))
      return Promise.reject(new Error('the thread that writes bodies ended'));
    return this.#calls.start((call) => this.#worker.postMessage([call, request]));
  }

  release(id: number, memory: SharedArrayBuffer): void {
    // A body may be aborted after it has finished, and its memory MUST NOT enter the pool twice.
    if (this.#bodies.delete(id)) this.#memories.push(memory);
  }

  async close(): Promise<void> {
    await this.#worker.terminate();
  }

  #settle(reply: BodyReply): void {
    const waiting = this.#calls.take(reply.call);
    if (reply.failure === undefined) waiting?.resolve(reply);
    else waiting?.reject(Object.assign(new Error(reply.failure.message), { code: reply.failure.code }));
  }

  #end(error: Error): void {
    this.ended = true;
    this.#bodies.clear();
    this.#calls.rejectAll(() => error);
  }
}

/** Writes one body by passing its plaintext to a worker thread. */
class ThreadBodyWriter implements BodyWriter {
  readonly #thread: BodyThread;
  readonly #id: number;
  readonly #memory: SharedArrayBuffer;
  readonly #bytes: Buffer;
  /** For each slot, the reply after which it can be reused. */
  readonly #slots: Promise<unknown>[] = Array.from({ length: SLOTS }, () => Promise.resolve());
  readonly #sink: Sink | undefined;
  /** Settles when the sink has taken the bytes of all requests so far. */
  #relayed: Promise<unknown> = Promise.resolve();
  /** Undefined once the first request has been sent. */
  #create: NewBody | undefined;
  #gmac: string | undefined;
  #slot = 0;
  #size = 0;

  constructor(thread: BodyThread, options: BodyWriterOptions, to: Destination) {
    const { id, memory } = thread.open();
    this.#thread = thread;
    this.#id = id;
    this.#memory = memory;
    this.#bytes = Buffer.from(memory);
    this.#sink = typeof to === 'string' ? undefined : to;
    this.#create = { options, path: typeof to === 'string' ? to : undefined, memory };
  }

  write(piece: Buffer): Promise<void> | undefined {
    const taken = this.#copy(piece);
    return taken === piece.length ? undefined : this.#flushAndWrite(piece.subarray(taken));
  }

  async digests(): Promise<BodyDigests> {
    const leave = await this.#thread.writes.enter(currentParty());
    const { digests } = await this.#flush('digests', leave);
    return digests as BodyDigests;
  }

  async finish(sealedManifest: Uint8Array): Promise<undefined> {
    this.#gmac = (await this.#send({ do: 'finish', sealedManifest })).gmac;
    await this.#sink?.finish();
    this.#thread.release(this.#id, this.#memory);
  }

  gmac(): string {
    return assertDefined(this.#gmac, 'checksum');
  }

  async abort(): Promise<void> {
    try {
      await this.#call({ do: 'abort' });
    } finally {
      this.#thread.release(this.#id, this.#memory);
      await this.#relayed.catch(() => undefined);
      await this.#sink?.abort();
    }
  }

  /** Copies as much as fits into the current slot, and returns the number of bytes. */
  #copy(piece: Buffer): number {
    // `set` would copy into shared memory byte by byte if the offsets are not aligned.
    const copied = piece.copy(this.#bytes, this.#slot * SLOT_SIZE + this.#size, 0, SLOT_SIZE - this.#size);
    this.#size += copied;
    return copied;
  }

  async #flushAndWrite(rest: Buffer): Promise<void> {
    let left = rest;
    do {
      const leave = await this.#thread.writes.enter(currentParty());
      this.#flush('write', leave);
      await this.#slots[this.#slot];
      left = left.subarray(this.#copy(left));
    } while (left.length > 0);
  }

  /**
   * Sends the current slot to the thread and advances. The caller MUST await the next slot before filling it.
   */
  #flush(step: 'write' | 'digests', onReply: () => void): Promise<BodyReply> {
    const reply = this.#send({ do: step, start: this.#slot * SLOT_SIZE, size: this.#size }, onReply);
    this.#slots[this.#slot] = reply;
    this.#slot = (this.#slot + 1) % SLOTS;
    this.#size = 0;
    return reply;
  }

  #call(step: BodyStep): Promise<BodyReply> {
    const reply = this.#thread.call({ ...step, id: this.#id, create: this.#create });
    // The worker thread now has its own copy of the key, so erase this one.
    this.#create?.options.streamKey.fill(0);
    this.#create = undefined;
    return reply;
  }

  /** Sends a step, and passes the reply's bytes to the sink. After a failure, all later steps fail too. */
  #send(step: BodyStep, onReply = (): void => undefined): Promise<BodyReply> {
    const reply = this.#call(step);
    reply.then(onReply, onReply);
    const sink = this.#sink;
    if (sink === undefined) return reply;
    const relayed = this.#relayed.then(async () => {
      for (const bytes of (await reply).sealed ?? []) {
        await sink.write(bytes);
        release(new Uint8Array(bytes.buffer));
      }
      return reply;
    });
    relayed.catch(() => undefined);
    this.#relayed = relayed;
    return relayed;
  }
}
