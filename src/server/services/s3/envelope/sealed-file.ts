/**
 * Writes a sealed object: the header, the chunks as they arrive, and the sealed manifest. The file has no
 * effect until a row refers to it. `finish` makes it durable, except for a small object, which goes into a
 * pack.
 */
import { Gmac } from '../../../../base/crypto/gcm.ts';
import { takeRandom } from '../../../../base/crypto/random-pool.ts';
import { Batch } from './batch.ts';
import type { ObjectBinding } from './binding.ts';
import { ChunkSealer } from './chunk-sealer.ts';
import { encodeHeader, MANIFEST_MAX, SALT_SIZE, SEALED_CHUNK_SIZE } from './layout.ts';
import { encodeManifest, type Manifest } from './manifest.ts';
import type { ObjectKey } from './object-key.ts';
import { PACKED_MAX } from './pack-location.ts';
import type { Sink } from './sealed-bytes.ts';

/** The number of bytes per write. */
const BATCH = 1024 * 1024;
/** A batch can overshoot by one chunk, and the last batch also holds the final chunk and the manifest. */
const BATCH_MEMORY = BATCH + 2 * SEALED_CHUNK_SIZE + MANIFEST_MAX;

/** The header and key of a new stream. They can be sent to another thread. */
export interface StreamStart {
  readonly header: Uint8Array;
  /** 32 bytes, which the writer of the stream erases. */
  readonly streamKey: Uint8Array;
}

/** Starts a stream with its own key, derived from a random salt. */
export function startStream(key: ObjectKey): StreamStart {
  const salt = takeRandom(SALT_SIZE);
  const { key: streamKey, commitment } = key.streamKey(salt);
  return { header: encodeHeader(salt, commitment), streamKey };
}

/** Returns the sealed manifest that ends a stream. */
export const endStream = (
  key: ObjectKey,
  binding: ObjectBinding,
  { header }: StreamStart,
  manifest: Manifest,
): Buffer => key.sealManifest(binding, header, encodeManifest(manifest));

export interface SealedFileOptions extends StreamStart {
  /** Whether to write a file even if the object is small enough for a pack. */
  readonly ownFile: boolean;
}

/** Encrypts plaintext into a sink. It fills one batch while it writes another, which bounds its memory. */
export class SealedFile {
  readonly #sink: Sink;
  readonly #ownFile: boolean;
  readonly #streamKey: Uint8Array;
  readonly #sealer: ChunkSealer;
  readonly #gmac = new Gmac();
  #ready = new Batch(BATCH_MEMORY);
  /** The batch that is being written, or the last one. */
  #written: Batch | undefined;
  #writing: Promise<void> | undefined;

  constructor({ ownFile, header, streamKey }: SealedFileOptions, sink: Sink) {
    this.#sink = sink;
    this.#ownFile = ownFile;
    this.#streamKey = streamKey;
    this.#sealer = new ChunkSealer(streamKey);
    this.#ready.add(header);
  }

  /** Copies the piece. If it returns a promise, the caller MUST wait for it before the next call. */
  write(piece: Buffer): Promise<void> | undefined {
    this.#sealer.push(piece, this.#ready);
    return this.#ready.size >= BATCH ? this.#flush() : undefined;
  }

  /**
   * Resolves with the bytes of a small object, which has no file. Otherwise resolves when the sink has
   * finished.
   */
  async finish(sealedManifest: Uint8Array): Promise<Buffer | undefined> {
    this.#sealer.finish(this.#ready);
    this.#ready.add(sealedManifest);
    this.#streamKey.fill(0);
    const isSmall = this.#written === undefined && this.#ready.size <= PACKED_MAX;
    if (isSmall && !this.#ownFile) {
      this.#gmac.update(this.#ready.bytes);
      return this.#ready.bytes;
    }
    await this.#flush();
    await this.#writing;
    this.#ready.release();
    this.#written?.release();
    await this.#sink.finish();
    return undefined;
  }

  /** Returns the checksum of all sealed bytes. It can be called only once, after `finish`. */
  gmac(): string {
    return this.#gmac.digest();
  }

  /** Removes what was written. */
  async abort(): Promise<void> {
    this.#streamKey.fill(0);
    await this.#writing?.catch(() => undefined);
    await this.#sink.abort();
  }

  /** Waits for the previous write, then starts writing the current batch. */
  async #flush(): Promise<void> {
    this.#gmac.update(this.#ready.bytes);
    await this.#writing;
    const batch = this.#ready;
    this.#ready = this.#written ?? new Batch(BATCH_MEMORY);
    this.#ready.clear();
    this.#written = batch;
    this.#writing = this.#sink.write(batch.bytes);
    // The next flush, `finish` or `abort` awaits the write.
    this.#writing.catch(() => undefined);
  }
}
