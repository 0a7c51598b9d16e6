/**
 * Reads encrypted content from an external bucket with ranged GET requests.
 *
 * To hide the latency of the external storage service, `prefetch` sends a request at once, and several
 * requests can be in flight. Only the first chunk of each response is read ahead. The rest stays in the
 * connection until `fill` needs it, so a large range does not take more memory.
 */

import { release } from '@lockholm/base/release-buffer';
import type { BucketClient } from '@lockholm/platform/bucket/client';
import { BucketError } from '@lockholm/platform/bucket/errors';
import type { Range } from '../../envelope/content.ts';
import { altered, missing } from '../../envelope/object-errors.ts';
import type { Source } from '../../envelope/sealed-bytes.ts';

/** Serves a read from the prefetched range that continues at its position, or else from its own GET. */
export class RangedSource implements Source {
  readonly #client: BucketClient;
  readonly #key: string;
  /** The content's unique name, for error messages. */
  readonly #generation: string;
  readonly #downloads = new Set<Download>();
  #isClosed = false;

  constructor(client: BucketClient, key: string, generation: string) {
    this.#client = client;
    this.#key = key;
    this.#generation = generation;
  }

  prefetch(range: Range): void {
    this.#start(range);
  }

  async fill(buffer: Buffer, position: number): Promise<Buffer> {
    const end = position + buffer.length;
    const download =
      this.#downloads.values().find((each) => each.at === position && each.end >= end) ??
      this.#start({ start: position, end });
    try {
      const filled = await download.fill(buffer);
      if (download.at === download.end) this.#downloads.delete(download);
      return filled;
    } catch (error) {
      this.#downloads.delete(download);
      throw this.#translate(error);
    }
  }

  /** Cancels all requests, and does not wait for their responses. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const download of this.#downloads) download.cancel();
    this.#downloads.clear();
  }

  #start(range: Range): Download {
    if (this.#isClosed) throw new Error('the object is closed');
    const download = new Download(this.#client, this.#key, range);
    this.#downloads.add(download);
    return download;
  }

  #translate(error: unknown): unknown {
    if (!(error instanceof BucketError)) return error;
    const generation = Buffer.from(this.#generation, 'hex');
    if (error.code === 'missing') return missing(generation, error);
    return error.code === 'damaged' ? altered(generation, error.message.replace(/\.$/, '')) : error;
  }
}

/** One range, which is requested at once and read in sequence. */
class Download {
  /** The offset of the next byte that `fill` returns. */
  at: number;
  readonly end: number;
  readonly #cancelled = new AbortController();
  readonly #chunks: AsyncGenerator<Buffer>;
  /** The bytes that were taken from `#chunks`, but not asked for yet. */
  #ahead: Promise<Buffer | undefined> | Buffer | undefined;

  constructor(client: BucketClient, key: string, { start, end }: Range) {
    this.at = start;
    this.end = end;
    this.#chunks = client.read(key, { start, end, mayEndEarly: true, signal: this.#cancelled.signal });
    const first = this.#nextChunk();
    // A failure is reported by `fill`, if the range is read at all.
    first.catch(() => undefined);
    this.#ahead = first;
  }

  /** Returns the filled part of the buffer, which is shorter if the object ends first. */
  async fill(buffer: Buffer): Promise<Buffer> {
    let size = 0;
    while (size < buffer.length) {
      const chunk = await (this.#ahead ?? this.#nextChunk());
      // A cancelled range must not look like an object that is too short.
      this.#cancelled.signal.throwIfAborted();
      if (chunk === undefined) break;
      const copied = chunk.copy(buffer, size);
      this.#ahead = copied < chunk.length ? chunk.subarray(copied) : undefined;
      if (copied === chunk.length) release(chunk);
      size += copied;
    }
    this.at += size;
    // Reading to the end frees the connection for the next request.
    if (this.at === this.end) await this.#nextChunk();
    return buffer.subarray(0, size);
  }

  cancel(): void {
    this.#cancelled.abort();
    this.#chunks.return(undefined).catch(() => undefined);
  }

  async #nextChunk(): Promise<Buffer | undefined> {
    return (await this.#chunks.next()).value;
  }
}
