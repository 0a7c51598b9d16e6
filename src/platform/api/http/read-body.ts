/**
 * Reads HTTP request bodies, either whole or as a stream, and limits the memory that incomplete bodies use.
 */

import { AsyncResource } from 'node:async_hooks';
import type { IncomingMessage } from 'node:http';
import { finished } from 'node:stream';
import { forEachPiece, type Pieces, type TakePiece } from './body-stream.ts';
import type { ListenerLimits } from './listener-limits.ts';

const EMPTY = Buffer.alloc(0);

/**
 * Limits the total memory for the incomplete bodies of all connections, whose senders are not authenticated
 * yet.
 *
 * If new bodies were refused at the limit, stalled clients could lock out all others. Instead, the body whose
 * buffer has not grown for the longest time is evicted. A buffer grows by doubling, so a client cannot avoid
 * eviction by sending single bytes.
 */
export class BodyMemory {
  readonly #limit: number;
  /** The size of each body, keyed by the function that evicts it. The most recently grown body is last. */
  readonly #held = new Map<() => void, number>();
  #used = 0;

  /** `limit` in bytes. */
  constructor(limit: number) {
    this.#limit = limit;
  }

  /**
   * Sets the bytes of a body, and evicts others until they fit. Returns false if they exceed the whole limit.
   */
  take(evict: () => void, bytes: number): boolean {
    this.release(evict);
    if (bytes > this.#limit) return false;
    for (const evictOldest of this.#held.keys()) {
      if (this.#used + bytes <= this.#limit) break;
      this.release(evictOldest);
      evictOldest();
    }
    this.#held.set(evict, bytes);
    this.#used += bytes;
    return true;
  }

  release(evict: () => void): void {
    this.#used -= this.#held.get(evict) ?? 0;
    this.#held.delete(evict);
  }
}

/** `too-large`: longer than the limit. `no-memory`: the memory for bodies is used up. */
export type ReadBody = Buffer | 'too-large' | 'no-memory';

const MIN_CAPACITY = 1024;

/**
 * Reads a whole body of at most `limit` bytes. `announced` is the Content-Length, if any. `done` is called
 * once, or never if the client disconnects. It is a callback because a promise costs more on this hot path.
 *
 * A body in several chunks is copied into one buffer, because even a one-byte chunk retains hundreds of
 * bytes.
 */
export function readBody(
  request: IncomingMessage,
  { limit, announced }: { readonly limit: number; readonly announced: number | undefined },
  memory: BodyMemory,
  done: (body: ReadBody) => void,
): void {
  let held: Buffer = EMPTY;
  let size = 0;
  const evict = (): void => finish('no-memory');
  /**
   * Returns false if the body exceeds the memory budget. The old buffer is not counted, as it is dropped at
   * once.
   */
  const grow = (needed: number): boolean => {
    const capacity = Math.min(announced ?? limit, Math.max(needed, 2 * held.length, MIN_CAPACITY));
    if (!memory.take(evict, capacity)) return false;
    const larger = Buffer.allocUnsafeSlow(capacity);
    held.copy(larger, 0, 0, size);
    held = larger;
    return true;
  };
  const release = (): void => memory.release(evict);
  const finish = (body: ReadBody): void => {
    release();
    request.off('data', onData).off('end', onEnd).off('close', release);
    done(body);
  };
  const onData = (chunk: Buffer): void => {
    const needed = size + chunk.length;
    if (needed > limit) finish('too-large');
    else if (chunk.length === announced) {
      // This chunk is the whole body, so it need not be copied.
      held = chunk;
      size = needed;
    } else if (needed > held.length && !grow(needed)) finish('no-memory');
    else {
      chunk.copy(held, size);
      size = needed;
    }
  };
  const onEnd = (): void => finish(held.subarray(0, size));
  request.on('data', onData).on('end', onEnd).on('close', release);
}

/**
 * Discards the rest of a body, because many clients read the response only after they have sent everything.
 * Closes the connection if that exceeds `requestMs` or `discardedBytes`.
 */
export function discardRest(request: IncomingMessage, limits: ListenerLimits): void {
  const close = (): void => void request.socket.destroy();
  const timer = setTimeout(close, limits.requestMs).unref();
  let discarded = 0;
  // Remove the listener of any iterator that was abandoned midway, because it would keep the stream paused.
  request.removeAllListeners('readable');
  request.on('data', ({ length }: Buffer) => {
    discarded += length;
    if (discarded > limits.discardedBytes) close();
  });
  request.once('end', () => clearTimeout(timer)).resume();
}

/**
 * Returns a streamed body, and calls `onStart` when reading starts. The socket stays open if the reader stops
 * early, so that it can still respond. A body that has already arrived is read directly, which is cheaper
 * than the stream's events.
 */
export function piecesOf(request: IncomingMessage, onStart: () => void): Pieces {
  const hasArrived = (): boolean => request.complete && !request.destroyed;
  return {
    [Symbol.asyncIterator]() {
      onStart();
      return hasArrived() ? bufferedChunks(request) : request.iterator({ destroyOnReturn: false });
    },
    pushTo(take) {
      onStart();
      return hasArrived() ? forEachPiece(bufferedChunks(request), take) : pushChunks(request, take);
    },
  };
}

/** Passes a body to `take` as it arrives. The request is paused while `take` is pending, or once it fails. */
async function pushChunks(request: IncomingMessage, take: TakePiece): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  // Events run in the context of the connection. In that context, the upload would count as the server's own
  // work, and escape its account's share of the queues (base/scheduling/party.ts).
  const caller = new AsyncResource('RequestBody');
  let taking: Promise<void> | undefined;
  const onData = (chunk: Buffer): void => {
    try {
      taking = caller.runInAsyncScope(take, undefined, chunk);
    } catch (error) {
      taking = Promise.reject(error);
    }
    if (taking === undefined) return;
    request.pause();
    taking.then(() => request.resume(), reject);
  };
  const stopWatching = finished(request, (error) => (error ? reject(error) : resolve()));
  request.on('data', onData).resume();
  try {
    await promise;
  } finally {
    stopWatching();
    request.off('data', onData);
    await taking;
  }
}

async function* bufferedChunks(request: IncomingMessage): AsyncGenerator<Buffer> {
  for (let chunk = request.read(); chunk !== null; chunk = request.read()) yield chunk;
  // The client has disconnected between two chunks.
  if (request.errored !== null) throw request.errored;
}
