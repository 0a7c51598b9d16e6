/**
 * Temporary storage for sets of lines that do not fit in memory. Lines are hashed into 256 partitions, which
 * are read one at a time. Two large sets can thus be compared partition by partition, as in a database's hash
 * join. The file is only appended to, which is far cheaper than an index of random names.
 */

import { type FileHandle, open, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { randomUUID } from '../crypto/random.ts';
import { writeWhole } from './durable-file.ts';

export const PARTITIONS = 256;
const BUFFERED_LINES = 65_536;
/**
 * The most lines that stay in memory if the file cannot be written. This lets a job that frees disk space run
 * on a full disk.
 */
const MAX_BUFFERED_LINES = 1_048_576;

/** Returns the default partition of a line. */
const partitionOf = (line: string): number => crc32(line) % PARTITIONS;

interface Partition {
  readonly buffered: string[];
  /** Where the partition's lines are in the file, as alternating offsets and sizes. */
  readonly pieces: number[];
}

/**
 * A set of lines in a temporary file. Calls of `flushIfFull` and `read` MUST NOT overlap. `add` may be called
 * at any time.
 */
export class SpillFile implements AsyncDisposable {
  /** The number of lines that were added. */
  size = 0;
  readonly #folder: string;
  readonly #partitions = new Map<number, Partition>();
  #file: FileHandle | undefined;
  #end = 0;
  #written = 0;
  #flushAt = BUFFERED_LINES;

  /** The file is created in `folder` and unlinked at once, so a crash does not leave its content behind. */
  constructor(folder: string) {
    this.#folder = folder;
  }

  /** Adds a line. Throws RangeError if the line contains a line feed. */
  add(line: string, partition = partitionOf(line)): void {
    if (line.includes('\n')) throw new RangeError('a line cannot contain a line feed');
    this.#partitions.getOrInsertComputed(partition, () => ({ buffered: [], pieces: [] })).buffered.push(line);
    this.size += 1;
  }

  /**
   * Writes the buffered lines if there are enough. A caller that adds many lines MUST await this after each
   * line.
   */
  flushIfFull(): Promise<void> | undefined {
    return this.size < this.#flushAt ? undefined : this.#flush();
  }

  /** Returns the distinct lines of a partition, including those that are added during the call. */
  async read(partition: number): Promise<Set<string>> {
    const lines = new Set<string>();
    const pieces = this.#partitions.get(partition)?.pieces ?? [];
    for (let i = 0; i < pieces.length; i += 2) {
      const [at = 0, size = 0] = pieces.slice(i, i + 2);
      const piece = await this.#file?.read(Buffer.allocUnsafe(size), 0, size, at);
      // A short read is an error, because a missing line could make the caller delete a file that is in use.
      if (piece?.bytesRead !== size) throw new Error('a temporary file was cut short');
      for (const line of piece.buffer.toString().split('\n')) lines.add(line);
    }
    for (const line of this.#partitions.get(partition)?.buffered ?? []) lines.add(line);
    return lines;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#file?.close();
  }

  async #flush(): Promise<void> {
    this.#flushAt = this.size + BUFFERED_LINES;
    try {
      await this.#write();
    } catch (error) {
      if (this.size - this.#written >= MAX_BUFFERED_LINES) throw error;
    }
  }

  async #write(): Promise<void> {
    this.#file ??= await openWithoutName(this.#folder);
    const all = [...this.#partitions.values()]
      .filter(({ buffered }) => buffered.length > 0)
      .map((partition) => ({
        partition,
        lines: partition.buffered.length,
        bytes: Buffer.from(partition.buffered.join('\n')),
      }));
    await writeWhole(this.#file, Buffer.concat(all.map(({ bytes }) => bytes)), this.#end);
    for (const { partition, lines, bytes } of all) {
      partition.buffered.splice(0, lines);
      partition.pieces.push(this.#end, bytes.length);
      this.#end += bytes.length;
      this.#written += lines;
    }
  }
}

/** Key-value pairs in a temporary file, for a comparison of their keys with the lines of a `SpillFile`. */
export class SpilledPairs implements AsyncDisposable {
  readonly #file: SpillFile;

  constructor(folder: string) {
    this.#file = new SpillFile(folder);
  }

  get size(): number {
    return this.#file.size;
  }

  /** Adds a pair. The key MUST NOT contain a space. The caller MUST await the result. */
  add(key: string, value: string): Promise<void> | undefined {
    this.#file.add(`${key} ${value}`, partitionOf(key));
    return this.#file.flushIfFull();
  }

  /** Yields the distinct pairs of each partition, in the order in which they were first added. */
  async *read(): AsyncGenerator<readonly (readonly [key: string, value: string])[]> {
    for (let partition = 0; partition < PARTITIONS; partition++)
      yield Array.from(await this.#file.read(partition), (line) => {
        const space = line.indexOf(' ');
        return [line.slice(0, space), line.slice(space + 1)] as const;
      });
  }

  /** Yields the distinct pairs whose keys are among the lines of `keys`, or those whose keys are not. */
  async *select(which: 'in' | 'not-in', keys: SpillFile): AsyncGenerator<readonly [string, string]> {
    for await (const pairs of this.read()) {
      if (pairs[0] === undefined) continue;
      const known = await keys.read(partitionOf(pairs[0][0]));
      yield* pairs.filter(([key]) => known.has(key) === (which === 'in'));
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#file[Symbol.asyncDispose]();
  }
}

async function openWithoutName(folder: string): Promise<FileHandle> {
  const path = join(folder, `spill-${randomUUID()}`);
  const file = await open(path, 'wx+', 0o600);
  await unlink(path).catch(async (error: unknown) => {
    await file.close();
    throw error;
  });
  return file;
}
