/** Reads an object that was uploaded in parts. */
import type { Content, Range } from './content.ts';
import type { Checksum, Manifest } from './manifest.ts';
import type { ObjectKey } from './object-key.ts';
import type { ListedPart, PartSums } from './part-list.ts';
import { ObjectReader, type ObjectToRead } from './reader.ts';

/**
 * Presents the parts as one stream. The next part is opened and verified in parallel with the current one, so
 * that a range across two parts needs only one round trip to an external bucket.
 */
export class PartsReader implements Content {
  /** The size and checksum of the whole object. */
  readonly manifest: Manifest;
  /** The checksums of the object and its parts, if it has any. */
  readonly #sums: PartSums | undefined;
  readonly #parts: readonly ListedPart[];
  readonly #fileOf: (part: ListedPart) => ObjectToRead;
  readonly #key: ObjectKey;
  readonly #closed: () => void;

  /**
   * Takes ownership of the key. `closed` is called whenever the reader is closed, so it MUST be idempotent.
   */
  constructor(
    { size, sums }: { readonly size: number; readonly sums: PartSums | undefined },
    parts: readonly ListedPart[],
    fileOf: (part: ListedPart) => ObjectToRead,
    key: ObjectKey,
    closed: () => void,
  ) {
    const { parts: _, ...checksum } = sums ?? {};
    this.manifest = { size, ...(sums && { checksum: checksum as Checksum }) };
    this.#sums = sums;
    this.#parts = parts;
    this.#fileOf = fileOf;
    this.#key = key;
    this.#closed = closed;
  }

  partChecksum({ start, end }: Range): Checksum | undefined {
    if (this.#sums?.type !== 'COMPOSITE') return undefined;
    const { algorithm, type, parts } = this.#sums;
    let at = 0;
    for (const [index, { size }] of this.#parts.entries()) {
      const value = parts[index];
      if (at === start && at + size === end && value !== undefined) return { algorithm, type, value };
      at += size;
    }
    return undefined;
  }

  /** A multipart object is never held in memory, so callers must use `read`. */
  bytes(): undefined {
    return undefined;
  }

  async *read(range: Range): AsyncGenerator<readonly Buffer[]> {
    let next: Promise<ObjectReader> | undefined;
    try {
      const wanted = partsWithin(this.#parts, range);
      const open = (index: number): Promise<ObjectReader> | undefined => {
        const found = wanted[index];
        const opened =
          found && ObjectReader.open({ ...this.#fileOf(found.part), willRead: found.own }, this.#key);
        opened?.catch(() => undefined);
        return opened;
      };
      next = open(0);
      for (const [index, { own }] of wanted.entries()) {
        const current = next;
        next = open(index + 1);
        const reader = await current;
        if (reader === undefined) return;
        const whole = reader.bytes(own);
        if (whole !== undefined) yield whole;
        else yield* reader.read(own);
      }
    } finally {
      await next?.then((reader) => reader.close()).catch(() => undefined);
      await this.close();
    }
  }

  async close(): Promise<void> {
    this.#key.erase();
    this.#closed();
  }
}

/** Returns the parts that overlap the range. `own` is the overlap, relative to the start of the part. */
export function partsWithin(
  parts: readonly ListedPart[],
  { start, end }: Range,
): readonly { readonly part: ListedPart; readonly own: Range }[] {
  const found: { part: ListedPart; own: Range }[] = [];
  let at = 0;
  for (const part of parts) {
    if (at >= end) break;
    const own = { start: Math.max(0, start - at), end: Math.min(part.size, end - at) };
    if (own.start < own.end) found.push({ part, own });
    at += part.size;
  }
  return found;
}
