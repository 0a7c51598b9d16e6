/**
 * Writes an encrypted ("sealed") object: the header, the chunks as they arrive, and the manifest with the
 * object's size and digests (layout.ts). The file has no effect until a database row refers to it. `finish`
 * makes the file durable. A small object gets no file: `finish` returns its bytes, and the caller appends
 * them to a shared pack file.
 */
import { Gmac } from '@lockholm/base/crypto/gcm';
import { randomBytes } from '@lockholm/base/crypto/random';
import { release } from '@lockholm/base/release-buffer';
import type { ObjectBinding } from './binding.ts';
import { createSealer, type Sealer } from './chunk-sealer.ts';
import { encodeHeader, MANIFEST_MAX, SALT_SIZE } from './layout.ts';
import { encodeManifest, type Manifest } from './manifest.ts';
import type { ObjectKey } from './object-key.ts';
import { PACKED_MAX } from './pack-location.ts';
import type { Sink } from './sealed-bytes.ts';

/** The number of bytes per write. */
const BATCH = 1024 * 1024;

/** The header and key of a new stream. They can be sent to another thread. */
export interface StreamStart {
  readonly header: Uint8Array;
  /** 32 bytes, which the writer of the stream erases. */
  readonly streamKey: Uint8Array;
}

/** Starts a stream with its own key, derived from a random salt. */
export function startStream(key: ObjectKey): StreamStart {
  const salt = randomBytes(SALT_SIZE);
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
  /** Set to save memory by writing all ciphertext at once, instead of collecting a batch. */
  readonly unbuffered?: Unbuffered | undefined;
}

export interface Unbuffered {
  /**
   * The length of the plaintext in bytes. It MUST be undefined for an object that may fit in a pack. Without
   * the length, up to one chunk stays in memory.
   */
  readonly exactLength: number | undefined;
}

/** Frees only ciphertext. The header and the manifest belong to the caller, and are never this large. */
function releaseCiphertext(part: Uint8Array): void {
  if (part.length > MANIFEST_MAX) release(part);
}

/** Encrypts plaintext into a sink. It fills one batch while it writes another, which bounds its memory. */
export class SealedFile {
  readonly #sink: Sink;
  readonly #ownFile: boolean;
  readonly #unbuffered: Unbuffered | undefined;
  readonly #streamKey: Uint8Array;
  readonly #sealer: Sealer;
  readonly #gmac = new Gmac();
  /** The next batch. The sink gets the buffers that the cipher returned, without a copy. */
  readonly #ready: Uint8Array[] = [];
  #readyBytes = 0;
  /** The write of the previous batch. */
  #writing: Promise<void> | undefined;

  constructor({ ownFile, unbuffered, header, streamKey }: SealedFileOptions, sink: Sink) {
    this.#sink = sink;
    this.#ownFile = ownFile;
    this.#unbuffered = unbuffered;
    this.#streamKey = streamKey;
    this.#sealer = createSealer(streamKey, unbuffered?.exactLength);
    this.#add([header]);
  }

  /**
   * Encrypts a piece of plaintext. If a promise is returned, the caller MUST await it before reusing the
   * piece or calling again.
   */
  write(piece: Buffer): Promise<void> | undefined {
    if (this.#sink.isBuffered) return this.#writeThrough(piece);
    const sealed = [...this.#sealer.push(piece)];
    this.#add(sealed);
    if (this.#unbuffered && sealed.length > 0) return this.#flush().then(() => this.#writing);
    return this.#readyBytes >= BATCH ? this.#flush() : undefined;
  }

  /**
   * Writes the last chunk and the manifest. For a small object, nothing is written and the whole ciphertext
   * is returned instead.
   */
  async finish(sealedManifest: Uint8Array): Promise<Buffer | undefined> {
    this.#add([...this.#sealer.finish(), sealedManifest]);
    this.#streamKey.fill(0);
    const isSmall = this.#writing === undefined && this.#readyBytes <= PACKED_MAX;
    if (isSmall && !this.#ownFile) {
      const whole = Buffer.concat(this.#ready);
      this.#gmac.update(whole);
      return whole;
    }
    await this.#flush();
    await this.#writing;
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

  /**
   * Passes each result of the cipher to the sink, and frees it before the next chunk is encrypted. The next
   * result then gets the same memory, which is still in the processor's cache.
   */
  async #writeThrough(piece: Buffer): Promise<void> {
    // The first batch has only the header.
    if (this.#writing === undefined) await this.#flush();
    await this.#writing;
    for (const part of this.#sealer.push(piece)) {
      this.#gmac.update(part);
      await this.#sink.write(part);
      releaseCiphertext(part);
    }
  }

  #add(parts: readonly Uint8Array[]): void {
    for (const part of parts) {
      this.#ready.push(part);
      this.#readyBytes += part.length;
    }
  }

  /** Waits for the previous write, then starts writing the current batch. */
  async #flush(): Promise<void> {
    const batch = this.#ready.splice(0);
    this.#readyBytes = 0;
    for (const part of batch) this.#gmac.update(part);
    await this.#writing;
    this.#writing = this.#sink.write(...batch).then(() => batch.forEach(releaseCiphertext));
    // The next flush, `finish` or `abort` awaits the write.
    this.#writing.catch(() => undefined);
  }
}
