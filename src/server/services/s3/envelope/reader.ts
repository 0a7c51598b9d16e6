/**
 * Reads an object file. The manifest is verified first, which binds the file to the name and generation in
 * the index.
 */
import { timingSafeEqual } from 'node:crypto';
import type { ObjectBinding } from './binding.ts';
import type { Content, Range } from './content.ts';
import { open } from './gcm.ts';
import {
  CHUNK_SIZE,
  chunkCount,
  chunkNonce,
  chunkOffset,
  HEADER_SIZE,
  type Header,
  MANIFEST_MAX,
  manifestOffset,
  parseHeader,
  SEALED_CHUNK_SIZE,
} from './layout.ts';
import { type Manifest, parseManifest } from './manifest.ts';
import { altered } from './object-errors.ts';
import type { ObjectKey } from './object-key.ts';
import { batchSize, returnBuffer, takeBuffer } from './read-buffers.ts';
import type { SealedBytes, Source } from './sealed-bytes.ts';
import { innerSize, parseEnd } from './two-layers.ts';

/** The limit for `SealedBytes.readSmall`, in bytes. Every object of one chunk is below it. */
const SMALL_FILE = 128 * 1024;

export interface ObjectToRead {
  readonly stored: SealedBytes;
  readonly binding: ObjectBinding;
  /** The plaintext size in bytes, according to the index. */
  readonly size: number;
  /** The range that the caller is going to read, if known. It only saves a request to a bucket. */
  readonly willRead?: Range | undefined;
}

/** Decrypts one sealed object. No byte of a chunk is returned before its tag is verified. */
export class ObjectReader implements Content {
  readonly manifest: Manifest;
  readonly #object: ObjectToRead;
  readonly #streamKey: Buffer;
  readonly #file: Source | undefined;
  /** The content of a small file, kept until the reader is closed. */
  #whole: Buffer | undefined;
  /** The pooled buffer that backs `#whole`, if any. */
  #borrowed: Buffer | undefined;

  private constructor(
    object: ObjectToRead,
    manifest: Manifest,
    streamKey: Buffer,
    file: Source | undefined,
    whole: Buffer | undefined,
    borrowed?: Buffer,
  ) {
    this.#object = object;
    this.manifest = manifest;
    this.#streamKey = streamKey;
    this.#file = file;
    this.#whole = whole;
    this.#borrowed = borrowed;
  }

  /**
   * Opens the object and verifies its manifest. Rejects with AlteredObject, MissingObject, or ENOENT if the
   * file does not exist. The caller still has to erase `key`.
   */
  static open(object: ObjectToRead, key: ObjectKey): Promise<ObjectReader> {
    return key.outer === undefined
      ? ObjectReader.#openFile(object, key)
      : ObjectReader.#openInner(object, key, key.outer);
  }

  /** Opens the inner layer of an object with two layers. */
  static async #openInner(object: ObjectToRead, key: ObjectKey, outerKey: ObjectKey): Promise<ObjectReader> {
    const { size, binding } = object;
    const outer = await ObjectReader.#openFile(
      { ...object, size: innerSize(size), willRead: undefined },
      outerKey,
    );
    let kept = false;
    try {
      const start = await readAt(outer, 0, HEADER_SIZE);
      const contents = manifestOffset(size);
      const sealed = parseEnd(await readAt(outer, contents, innerSize(size) - contents));
      if (sealed === undefined) throw altered(binding.generation, 'its inner object has no valid manifest');
      const { manifest, streamKey } = verify(object, key, start, sealed);
      kept = true;
      return new ObjectReader(object, manifest, streamKey, outer, undefined);
    } finally {
      if (!kept) await outer.close();
    }
  }

  static async #openFile(object: ObjectToRead, key: ObjectKey): Promise<ObjectReader> {
    const { stored } = object;
    const contents = manifestOffset(object.size);
    if (contents + MANIFEST_MAX < SMALL_FILE)
      return ObjectReader.#fromBuffer(object, key, await stored.readSmall(contents + MANIFEST_MAX + 1));
    const batch = batchSize();
    // A file of one batch is read at once, so that a whole range is verified before any of it is returned.
    if (contents <= chunkOffset(batch)) {
      const buffer = takeBuffer(batch);
      const whole = await stored.readInto(buffer.subarray(0, contents + MANIFEST_MAX + 1));
      return ObjectReader.#fromBuffer(object, key, whole, buffer);
    }
    const file = await stored.open();
    let kept = false;
    try {
      const sealed = await readAt(file, contents, MANIFEST_MAX + 1);
      // The header is read last, so that one request can serve it and the chunks that follow it.
      const { willRead } = object;
      if (willRead !== undefined && willRead.start < CHUNK_SIZE)
        file.willReadTo?.(sealedEndOf(willRead, object.size));
      const { manifest, streamKey } = verify(object, key, await readAt(file, 0, HEADER_SIZE), sealed);
      kept = true;
      return new ObjectReader(object, manifest, streamKey, file, undefined);
    } finally {
      if (!kept) await file.close();
    }
  }

  static #fromBuffer(object: ObjectToRead, key: ObjectKey, whole: Buffer, borrowed?: Buffer): ObjectReader {
    const sealed = whole.subarray(manifestOffset(object.size));
    const { manifest, streamKey } = verify(object, key, whole.subarray(0, HEADER_SIZE), sealed);
    return new ObjectReader(object, manifest, streamKey, undefined, whole, borrowed);
  }

  /** If the file is in memory, returns the whole range and closes the reader. Otherwise returns undefined. */
  bytes({ start, end }: Range): Buffer[] | undefined {
    const whole = this.#whole;
    if (whole === undefined) return undefined;
    const [first, last] = chunksOf(start, end);
    const sealed = whole.subarray(
      chunkOffset(first),
      Math.min(chunkOffset(last + 1), manifestOffset(this.#object.size)),
    );
    try {
      return this.#openBatch(sealed, first, { start, end });
    } finally {
      this.#releaseMemory();
    }
  }

  /**
   * Yields plaintext in batches, and may throw AlteredObject midway. The caller MUST iterate it or call
   * `close`.
   */
  async *read({ start, end }: Range): AsyncGenerator<readonly Buffer[]> {
    const file = this.#file;
    if (file === undefined) throw new TypeError('the object is in memory');
    const [first, last] = chunksOf(start, end);
    const batch = batchSize();
    let buffer = takeBuffer(batch);
    let other = takeBuffer(batch);
    let next: Promise<Buffer> | undefined;
    try {
      const readBatch = async (from: number): Promise<Buffer> => {
        const to = Math.min(from + batch, last + 1);
        const length = Math.min(chunkOffset(to), manifestOffset(this.#object.size)) - chunkOffset(from);
        [buffer, other] = [other, buffer];
        const sealed = await file.fill(buffer.subarray(0, length), chunkOffset(from));
        if (sealed.length < length) throw altered(this.#object.binding.generation, 'it ends too early');
        return sealed;
      };
      file.willReadTo?.(sealedEndOf({ start, end }, this.#object.size));
      next = readBatch(first);
      for (let from = first; from <= last; from += batch) {
        const sealed = await next;
        if (from + batch <= last) {
          next = readBatch(from + batch);
          next.catch(() => undefined);
        }
        yield this.#openBatch(sealed, from, { start, end });
      }
    } finally {
      // A pending read still writes to its buffer, so wait for it before the buffer is reused.
      await next?.catch(() => undefined);
      returnBuffer(buffer);
      returnBuffer(other);
      await this.close();
    }
  }

  /** Implements `Source` for the inner layer: reads plaintext and leaves the reader open. */
  async fill(buffer: Buffer, position: number): Promise<Buffer> {
    const end = Math.min(position + buffer.length, this.#object.size);
    const [first, last] = chunksOf(position, end);
    const from = chunkOffset(first);
    const sealedEnd = Math.min(chunkOffset(last + 1), manifestOffset(this.#object.size));
    const sealed =
      this.#whole?.subarray(from, sealedEnd) ??
      (await this.#file?.fill(Buffer.allocUnsafe(sealedEnd - from), from)) ??
      Buffer.alloc(0);
    if (sealed.length < sealedEnd - from) throw altered(this.#object.binding.generation, 'it ends too early');
    let size = 0;
    for (const plain of this.#openBatch(sealed, first, { start: position, end })) {
      buffer.set(plain, size);
      size += plain.length;
    }
    return buffer.subarray(0, size);
  }

  async close(): Promise<void> {
    this.#releaseMemory();
    await this.#file?.close();
  }

  #releaseMemory(): void {
    this.#streamKey.fill(0);
    this.#whole = undefined;
    if (this.#borrowed !== undefined) returnBuffer(this.#borrowed);
    this.#borrowed = undefined;
  }

  #openBatch(sealed: Buffer, first: number, range: Range): Buffer[] {
    const { size, binding } = this.#object;
    const count = chunkCount(size);
    const out: Buffer[] = [];
    for (let at = 0, index = first; at < sealed.length; at += SEALED_CHUNK_SIZE, index++) {
      const chunk = sealed.subarray(at, at + SEALED_CHUNK_SIZE);
      const plain = open(this.#streamKey, chunkNonce(index, index === count - 1), undefined, chunk);
      if (plain === undefined) throw altered(binding.generation, `chunk ${index} is not authentic`);
      const from = Math.max(0, range.start - index * CHUNK_SIZE);
      const to = Math.min(plain.length, range.end - index * CHUNK_SIZE);
      if (from < to) out.push(from === 0 && to === plain.length ? plain : plain.subarray(from, to));
    }
    return out;
  }
}

/** Checks the header, the key commitment, the manifest and the size, in that order. Throws AlteredObject. */
function verify({ binding, size }: ObjectToRead, key: ObjectKey, start: Buffer, sealed: Buffer) {
  const refuse = (what: string) => altered(binding.generation, what);
  const header: Header | undefined = parseHeader(start);
  if (header === undefined) throw refuse('it has no valid object header');
  const { key: streamKey, commitment } = key.streamKey(header.salt);
  if (!timingSafeEqual(commitment, header.commitment)) throw refuse('it was encrypted under another key');
  const opened = sealed.length <= MANIFEST_MAX ? key.openManifest(binding, header.bytes, sealed) : undefined;
  const manifest = opened && parseManifest(opened);
  if (manifest === undefined || manifest.size !== size) throw refuse('its manifest is not authentic');
  return { manifest, streamKey };
}

/** Returns the first and last chunk of a range. For an empty range, both are the chunk at its position. */
const chunksOf = (start: number, end: number): [number, number] => [
  Math.floor(start / CHUNK_SIZE),
  Math.floor(Math.max(start, end - 1) / CHUNK_SIZE),
];

/** Returns the offset in the file at which the last chunk of a range ends. */
const sealedEndOf = ({ start, end }: Range, size: number): number =>
  Math.min(chunkOffset(chunksOf(start, end)[1] + 1), manifestOffset(size));

const readAt = (source: Source, position: number, length: number): Promise<Buffer> =>
  source.fill(Buffer.allocUnsafe(length), position);
