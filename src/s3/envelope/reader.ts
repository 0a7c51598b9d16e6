/**
 * Decrypts and authenticates one stored object (see layout.ts for the format). The file has a header,
 * encrypted chunks, and a manifest with the object's size and digests. The manifest is verified first, which
 * proves that the file belongs to the name and the unique content id (generation) in the object's database
 * row.
 *
 * The size in that row determines the offsets of the header, the manifest and every chunk. Everything that a
 * read needs is therefore prefetched when the file is opened, which takes one round trip to an external
 * bucket. The prefetched bytes are not used until the manifest is verified, because the reader is constructed
 * only then.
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
  /** The identity that the file must have been encrypted for. */
  readonly binding: ObjectBinding;
  /** The plaintext size in bytes, according to the object's row. */
  readonly size: number;
  /**
   * The range that the caller is going to read: by default everything, and NO_DATA for the manifest alone.
   * Reading another range works too, but needs one request per batch if the content is in an external bucket.
   */
  readonly willRead?: Range | undefined;
}

/** Decrypts one encrypted ("sealed") object. No byte of a chunk is returned before its tag is verified. */
export class ObjectReader implements Content {
  readonly manifest: Manifest;
  readonly #object: ObjectToRead;
  readonly #streamKey: Buffer;
  readonly #file: Source | undefined;
  /** The content of a small file, kept until the reader is closed. */
  #whole: Buffer | undefined;
  /** The pooled buffer that backs `#whole`, if any. */
  #borrowed: Buffer | undefined;
  /** The chunk in which the last `fill` ended. The next one usually begins in it. */
  #lastChunk: { readonly index: number; readonly plain: Buffer } | undefined;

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
      ? ObjectReader.#openFile(object, key, dataRanges(object))
      : ObjectReader.#openInner(object, key, key.outer);
  }

  /**
   * Opens the inner layer of an object with two layers of encryption (DSSE-KMS). The plaintext of the outer
   * layer is itself a sealed object.
   */
  static async #openInner(object: ObjectToRead, key: ObjectKey, outerKey: ObjectKey): Promise<ObjectReader> {
    const { size, binding } = object;
    const end = { start: manifestOffset(size), end: innerSize(size) };
    const ranges = [...withHeader(dataRanges(object), size), end];
    const outer = await ObjectReader.#openFile({ ...object, size: end.end }, outerKey, ranges);
    let kept = false;
    try {
      // Read the header last, so that its chunk is still cached in the outer reader when the data is read.
      const sealed = parseEnd(await readAt(outer, end.start, end.end - end.start));
      const start = await readAt(outer, 0, HEADER_SIZE);
      if (sealed === undefined) throw altered(binding.generation, 'its inner object has no valid manifest');
      const { manifest, streamKey } = verify(object, key, start, sealed);
      kept = true;
      return new ObjectReader(object, manifest, streamKey, outer, undefined);
    } finally {
      if (!kept) await outer.close();
    }
  }

  /** Opens one layer. `ranges` are the plaintext ranges that will be read, sorted by their start. */
  static async #openFile(
    object: ObjectToRead,
    key: ObjectKey,
    ranges: readonly Range[],
  ): Promise<ObjectReader> {
    const { stored } = object;
    const contents = manifestOffset(object.size);
    if (contents + MANIFEST_MAX < SMALL_FILE)
      return ObjectReader.#fromBuffer(object, key, await stored.readSmall(contents + MANIFEST_MAX + 1));
    const batch = batchSize();
    // A file of one batch is read at once, so that a whole range is verified before any of it is returned.
    if (contents <= chunkOffset(batch) && !isManifestOnly(object)) {
      const buffer = takeBuffer(batch);
      const whole = await stored.readInto(buffer.subarray(0, contents + MANIFEST_MAX + 1));
      return ObjectReader.#fromBuffer(object, key, whole, buffer);
    }
    const file = await stored.open();
    let kept = false;
    try {
      file.prefetch?.({ start: contents, end: contents + MANIFEST_MAX + 1 });
      for (const range of withHeader(ranges, object.size)) file.prefetch?.(range);
      const sealed = await readAt(file, contents, MANIFEST_MAX + 1);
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
      // Closing cancels a pending read. It may still write to its buffer, so wait before that is reused.
      await this.close();
      await next?.catch(() => undefined);
      returnBuffer(buffer);
      returnBuffer(other);
    }
  }

  /** Implements `Source` for the inner layer: reads plaintext and leaves the reader open. */
  async fill(buffer: Buffer, position: number): Promise<Buffer> {
    const end = Math.min(position + buffer.length, this.#object.size);
    const [first, last] = chunksOf(position, end);
    // Reading a chunk twice would interrupt the sequence of a prefetched range.
    const chunks = this.#lastChunk?.index === first ? [this.#lastChunk.plain] : [];
    if (first + chunks.length <= last) chunks.push(...(await this.#readChunks(first + chunks.length, last)));
    let size = 0;
    for (const [i, plain] of chunks.entries()) {
      size += plain.copy(buffer, size, i === 0 ? position - first * CHUNK_SIZE : 0);
      this.#lastChunk = { index: first + i, plain };
    }
    return buffer.subarray(0, size);
  }

  /** Returns the plaintext of each chunk from `first` to `last`. */
  async #readChunks(first: number, last: number): Promise<Buffer[]> {
    const { size, binding } = this.#object;
    const from = chunkOffset(first);
    const sealedEnd = Math.min(chunkOffset(last + 1), manifestOffset(size));
    const sealed =
      this.#whole?.subarray(from, sealedEnd) ??
      (await this.#file?.fill(Buffer.allocUnsafe(sealedEnd - from), from)) ??
      Buffer.alloc(0);
    if (sealed.length < sealedEnd - from) throw altered(binding.generation, 'it ends too early');
    return this.#openBatch(sealed, first, { start: 0, end: size });
  }

  async close(): Promise<void> {
    this.#releaseMemory();
    await this.#file?.close();
  }

  #releaseMemory(): void {
    this.#streamKey.fill(0);
    this.#whole = undefined;
    this.#lastChunk = undefined;
    if (this.#borrowed !== undefined) returnBuffer(this.#borrowed);
    this.#borrowed = undefined;
  }

  /**
   * Decrypts consecutive chunks, starting with number `first`, and returns their plaintext within `range`.
   */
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

const isManifestOnly = ({ willRead }: ObjectToRead): boolean =>
  willRead !== undefined && willRead.start >= willRead.end;

/** Returns the range of the plaintext that will be read, if there is one. */
const dataRanges = (object: ObjectToRead): Range[] =>
  isManifestOnly(object) ? [] : [object.willRead ?? { start: 0, end: object.size }];

/**
 * Converts plaintext ranges into the file ranges of their chunks, and adds the header's range. If the first
 * chunk is included, it shares one range with the header.
 */
function withHeader(ranges: readonly Range[], size: number): Range[] {
  const sealed = ranges.map(({ start, end }) => {
    const [first, last] = chunksOf(start, end);
    return { start: chunkOffset(first), end: Math.min(chunkOffset(last + 1), manifestOffset(size)) };
  });
  const [first, ...others] = sealed;
  return first?.start === HEADER_SIZE
    ? [{ start: 0, end: first.end }, ...others]
    : [{ start: 0, end: HEADER_SIZE }, ...sealed];
}

const readAt = (source: Source, position: number, length: number): Promise<Buffer> =>
  source.fill(Buffer.allocUnsafe(length), position);
