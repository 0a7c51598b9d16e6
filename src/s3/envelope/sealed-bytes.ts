/**
 * The interfaces through which the encryption code reads and writes encrypted ("sealed") objects, whether
 * they are in local files or in an external bucket.
 */
import type { Range } from './content.ts';

/** A stored sealed object. All methods fail with ENOENT or MissingObject if it does not exist. */
export interface SealedBytes {
  /** Returns the first bytes, up to `maxBytes`. A file is read synchronously, so the number MUST be small. */
  readSmall(maxBytes: number): Buffer | Promise<Buffer>;
  /**
   * Reads an object of at most a few MiB into the buffer. Equivalent to `open`, `fill` at offset 0, and
   * `close`.
   */
  readInto(buffer: Buffer): Promise<Buffer>;
  /** Opens the object for random access. The caller MUST close the result. */
  open(): Promise<Source>;
}

/**
 * An opened sealed object, or the plaintext of the outer layer of an object that is encrypted twice
 * (DSSE-KMS).
 */
export interface Source {
  /** Fills the buffer and returns the filled part, which is shorter if the source ends first. */
  fill(buffer: Buffer, position: number): Promise<Buffer>;
  /**
   * Starts to fetch a range that calls of `fill` are going to read in sequence. Several ranges may be on
   * their way at once. If one fails, only its `fill` rejects. `close` cancels those that were not read.
   */
  prefetch?(range: Range): void;
  close(): Promise<void>;
}

/** Receives the bytes of a sealed object in order. Each call MUST have settled before the next. */
export interface Sink {
  /** Whether the sink copies the bytes into batches of its own, so that small writes are cheap. */
  readonly isBuffered?: boolean;
  /** Appends bytes. The caller may reuse the buffers once the promise has settled. */
  write(...parts: Uint8Array[]): Promise<void>;
  /** Resolves when the bytes are durable. */
  finish(): Promise<void>;
  /** Discards what was written. */
  abort(): Promise<void>;
}
