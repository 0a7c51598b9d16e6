/**
 * Writes a sealed object: the header, the chunks as they arrive, and the sealed manifest. The file has no effect until
 * a row refers to it. `finish` makes it durable, except for a small object, which goes into a pack.
 */
import { type FileHandle, open, rm } from 'node:fs/promises';
import { takeRandom } from '../../../core/random-pool.ts';
import { checkNotReplaced, writeWhole } from '../../../platform/database/durable-file.ts';
import { Batch } from './batch.ts';
import type { ObjectBinding } from './binding.ts';
import { ChunkSealer } from './chunk-sealer.ts';
import { encodeHeader, MANIFEST_MAX, SALT_SIZE, SEALED_CHUNK_SIZE } from './layout.ts';
import { encodeManifest, type Manifest } from './manifest.ts';
import type { ObjectKey } from './object-key.ts';
import { PACKED_MAX } from './pack-location.ts';

/** The number of bytes per write. */
const BATCH = 1024 * 1024;
/** A batch can overshoot by one chunk, and the last batch also holds the final chunk and the manifest. */
const BATCH_MEMORY = BATCH + 2 * SEALED_CHUNK_SIZE + MANIFEST_MAX;
/** A background sync starts after this many batches, so that the final sync is short. */
const SYNC_EVERY = 16;
const FILE_MODE = 0o600;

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
  /** The file MUST NOT exist yet. */
  readonly path: string;
  /** Whether to write a file even if the object is small enough for a pack. */
  readonly ownFile: boolean;
}

/** Encrypts plaintext into a file. It fills one batch while it writes another, which bounds its memory. */
export class SealedFile {
  readonly #path: string;
  readonly #ownFile: boolean;
  readonly #streamKey: Uint8Array;
  readonly #sealer: ChunkSealer;
  #file: FileHandle | undefined;
  #ready = new Batch(BATCH_MEMORY);
  /** The batch that is being written, or the last one. */
  #written: Batch | undefined;
  #writing: Promise<void> | undefined;
  #batches = 0;
  /** The size of the file once pending writes have finished. */
  #end = 0;
  #syncing: Promise<void> | undefined;

  constructor({ path, ownFile, header, streamKey }: SealedFileOptions) {
    this.#path = path;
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
   * Resolves with the bytes of a small object, which has no file. Otherwise resolves when the content is durable; the
   * name of the file is durable once its folder is synced too.
   */
  async finish(sealedManifest: Uint8Array): Promise<Buffer | undefined> {
    this.#sealer.finish(this.#ready);
    this.#ready.add(sealedManifest);
    this.#streamKey.fill(0);
    const isSmall = this.#file === undefined && this.#ready.size <= PACKED_MAX;
    if (isSmall && !this.#ownFile) return this.#ready.bytes;
    await this.#flush();
    await this.#writing;
    await this.#syncing;
    await this.#file?.datasync();
    if (this.#file !== undefined) checkNotReplaced(this.#path, this.#file);
    await this.#close();
    return undefined;
  }

  /** Removes what was written. */
  async abort(): Promise<void> {
    this.#streamKey.fill(0);
    await this.#writing?.catch(() => undefined);
    await this.#syncing?.catch(() => undefined);
    await this.#close();
    await rm(this.#path, { force: true });
  }

  /** Waits for the previous write, then starts writing the current batch. */
  async #flush(): Promise<void> {
    await this.#writing;
    const batch = this.#ready;
    this.#ready = this.#written ?? new Batch(BATCH_MEMORY);
    this.#ready.clear();
    this.#written = batch;
    this.#file ??= await open(this.#path, 'wx', FILE_MODE);
    this.#batches += 1;
    if (this.#batches % SYNC_EVERY === 0) await this.#startSync(this.#file);
    this.#writing = writeWhole(this.#file, batch.bytes, this.#end);
    this.#end += batch.size;
    // The next flush, `finish` or `abort` awaits the write.
    this.#writing.catch(() => undefined);
  }

  /** Starts to write the data so far to the disk, while more arrives. Only one such sync runs at a time. */
  async #startSync(file: FileHandle): Promise<void> {
    await this.#syncing;
    this.#syncing = file.datasync();
    this.#syncing.catch(() => undefined);
  }

  async #close(): Promise<void> {
    const file = this.#file;
    this.#file = undefined;
    await file?.close();
  }
}
