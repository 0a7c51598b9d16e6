/**
 * Sends and receives frames, the length-prefixed messages between Lockholm's processes, on a socket. The
 * frames of one event loop turn, or all replies to one received chunk, are batched into one write. Frames
 * added during a write form the next batch.
 */
import type { Socket } from 'node:net';
import { Reader, WRITER_SIZE, Writer } from './codec.ts';
import { FrameParser, writeFrame } from './frames.ts';

export interface FrameHandlers {
  /**
   * Called for each frame. If it throws, the socket closes with that error. `body` stays valid after the
   * call, unless `reuseBuffer` is set.
   */
  frame(id: number, code: number, body: Reader): void;
  /** Called once, when the socket closes. `reason` is undefined for an orderly close. */
  closed(reason: Error | undefined): void;
}

export interface FrameSocketOptions {
  /**
   * Pauses reading while the other end does not read its replies. This backpressure bounds a server's memory.
   */
  readonly pauseWhenBlocked: boolean;
  /** Returns the largest length that the next frame may have. Default: MAX_FRAME. */
  readonly maxFrame?: () => number;
  /** Set if `frame` keeps no reference to a body after it returns, so that the buffer can be reused. */
  readonly reuseBuffer?: boolean;
  /**
   * Flushes a batch once it has this many frames, so that the other end can start. Default: no early flush.
   */
  readonly early?: number;
}

/** The number of unsent bytes above which reading pauses. */
const MAX_UNSENT = 1024 * 1024;
/** How long an enlarged buffer is kept for reuse. Allocating one costs more than encrypting its content. */
const KEPT_MS = 1_000;

/** One end of a framed connection. A malformed frame closes the socket instead of throwing. */
export class FrameSocket {
  readonly #socket: Socket;
  readonly #handlers: FrameHandlers;
  readonly #options: FrameSocketOptions;
  readonly #writer = new Writer();
  /** The buffer for the next batch, used while a write is in flight. */
  #spare: Buffer<ArrayBuffer> | undefined;
  #bytesInFlight = 0;
  /** The number of frames in the current batch. */
  #count = 0;
  #shrinking: NodeJS.Timeout | undefined;
  #scheduled = false;
  /**
   * Set while a chunk is being parsed. No flush is scheduled then, because one follows the parsing anyway.
   */
  #isReceiving = false;
  #paused = false;
  /** Whether the receiver has paused reading with `hold`. */
  #held = false;
  #closed = false;

  constructor(socket: Socket, handlers: FrameHandlers, options: FrameSocketOptions) {
    this.#socket = socket;
    this.#handlers = handlers;
    this.#options = options;
    const parser = new FrameParser(
      (id, code, buffer, start, end) => {
        if (!this.#closed) handlers.frame(id, code, new Reader(buffer, start, end));
      },
      options.maxFrame,
      options.reuseBuffer,
    );
    socket.on('data', (chunk: Buffer) => this.#receive(parser, chunk));
    socket.on('error', (error) => this.close(error));
    socket.on('end', () => this.close());
    socket.on('close', () => this.close());
    socket.resume();
  }

  get closed(): boolean {
    return this.#closed;
  }

  /** Appends a frame to this turn's batch and returns its size in bytes. Throws as `writeFrame` does. */
  send(id: number, code: number, body: (writer: Writer) => void): number {
    if (this.#closed) return 0;
    const size = writeFrame(this.#writer, id, code, body);
    this.#count += 1;
    if (this.#count === this.#options.early) this.flush();
    if (!this.#scheduled && !this.#isReceiving) {
      this.#scheduled = true;
      setImmediate(() => {
        this.#scheduled = false;
        this.flush();
      });
    }
    return size;
  }

  flush(): void {
    if (this.#bytesInFlight === 0 && !this.#closed) this.#write();
  }

  #write(): void {
    const size = this.#writer.length;
    if (size === 0) return;
    const memory = this.#writer.exchange(this.#spare ?? Buffer.allocUnsafe(WRITER_SIZE));
    this.#spare = undefined;
    this.#count = 0;
    this.#bytesInFlight += size;
    this.#socket.write(memory.subarray(0, size), () => this.#written(memory, size));
  }

  #written(memory: Buffer<ArrayBuffer>, size: number): void {
    // Erase the buffer, because batches hold plaintext and, between engines, the root key.
    memory.fill(0, 0, size);
    this.#bytesInFlight -= size;
    if (this.#closed) return;
    this.#spare = memory;
    if (memory.length > WRITER_SIZE) this.#shrinking ??= setTimeout(() => this.#shrink(), KEPT_MS).unref();
    this.flush();
    this.#applyBackpressure();
  }

  #shrink(): void {
    this.#shrinking = undefined;
    this.#spare = undefined;
    if (this.#writer.length === 0) this.#writer.exchange(Buffer.allocUnsafe(WRITER_SIZE));
  }

  /** Pauses or resumes reading, for a receiver that has too many unanswered requests. */
  hold(held: boolean): void {
    this.#held = held;
    this.#applyBackpressure();
  }

  /** Sends the current batch unless the socket is blocked, then closes it. Later calls do nothing. */
  close(reason?: Error): void {
    if (this.#closed) return;
    const isStuck = this.#bytesInFlight > 0 && this.#socket.writableNeedDrain;
    if (!isStuck && !this.#socket.destroyed) this.#write();
    this.#closed = true;
    clearTimeout(this.#shrinking);
    this.#writer.truncate(0);
    if (isStuck || this.#socket.destroyed) this.#socket.destroy();
    else this.#socket.destroySoon();
    this.#handlers.closed(reason);
  }

  #receive(parser: FrameParser, chunk: Buffer): void {
    if (this.#closed) return;
    try {
      this.#isReceiving = true;
      parser.push(chunk);
    } catch (error) {
      this.close(error instanceof Error ? error : new Error(String(error)));
      return;
    } finally {
      this.#isReceiving = false;
    }
    // Replies to the frames of this chunk are sent at once.
    this.flush();
    this.#applyBackpressure();
  }

  #applyBackpressure(): void {
    const unsent = this.#bytesInFlight + this.#writer.length;
    const pause = this.#held || (this.#options.pauseWhenBlocked && unsent > MAX_UNSENT);
    if (this.#closed || pause === this.#paused) return;
    this.#paused = pause;
    if (pause) this.#socket.pause();
    else this.#socket.resume();
  }
}
