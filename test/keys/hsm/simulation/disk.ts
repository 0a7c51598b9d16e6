/** The files of simulated HSMs, in memory. The HSM's own code reads and writes them through `node:fs`. */
import fs from 'node:fs';
import { replaceBuiltin } from '../../../support/replace-builtin.ts';

/** The contents of the log, both slots of the superblock, and the audit log. */
export type DiskImage = readonly Buffer[];
export const EMPTY_DISK: DiskImage = Array.from({ length: 4 }, () => Buffer.alloc(0));

/** No real descriptor is this large. */
let nextDescriptor = 1_000_000_000;
const openFiles = new Map<number, MemoryFile>();

class MemoryFile {
  readonly descriptor = nextDescriptor++;
  readonly #beforeWrite: () => void;
  #memory: Buffer;
  size: number;

  constructor(content: Buffer, beforeWrite: () => void) {
    this.#memory = Buffer.from(content);
    this.size = content.length;
    this.#beforeWrite = beforeWrite;
  }

  get content(): Buffer {
    return this.#memory.subarray(0, this.size);
  }

  read(into: Buffer, at: number, length: number, position: number): number {
    return position >= this.size ? 0 : this.content.copy(into, at, position, position + length);
  }

  write(data: Uint8Array, at: number, length: number, position: number): number {
    this.#beforeWrite();
    this.resize(Math.max(this.size, position + length));
    this.#memory.set(data.subarray(at, at + length), position);
    return length;
  }

  resize(size: number): void {
    if (size > this.#memory.length) this.#memory = Buffer.concat([this.#memory], 2 * size);
    if (size > this.size) this.#memory.fill(0, this.size, size);
    this.size = size;
  }
}

/** The open files of one run of an HSM. Each write is durable at once, as with O_DSYNC. */
export class Disk {
  readonly #files: readonly MemoryFile[];

  /** `beforeWrite` lets the caller take an image between any two writes. */
  constructor(image: DiskImage, beforeWrite: () => void) {
    this.#files = image.map((content) => new MemoryFile(content, beforeWrite));
    for (const file of this.#files) openFiles.set(file.descriptor, file);
  }

  get descriptors() {
    const [log = -1, slotA = -1, slotB = -1, audit = -1] = this.#files.map(({ descriptor }) => descriptor);
    return { log, slotA, slotB, audit };
  }

  image(): DiskImage {
    return this.#files.map(({ content }) => Buffer.from(content));
  }

  close(): void {
    for (const { descriptor } of this.#files) openFiles.delete(descriptor);
  }
}

/** Serves the descriptors of every Disk from memory, until the result is disposed of. */
export function useMemoryDisks(): Disposable {
  const stack = new DisposableStack();
  const serve = <Args extends unknown[]>(
    name: 'readSync' | 'writeSync' | 'ftruncateSync' | 'fstatSync',
    inMemory: (file: MemoryFile, ...args: Args) => unknown,
  ): void => {
    const real = fs[name];
    const replacement = (descriptor: number, ...args: Args): unknown => {
      const file = openFiles.get(descriptor);
      return file === undefined ? Reflect.apply(real, fs, [descriptor, ...args]) : inMemory(file, ...args);
    };
    stack.use(replaceBuiltin(fs, name, replacement));
  };
  serve('readSync', (file, ...args: Parameters<MemoryFile['read']>) => file.read(...args));
  serve('writeSync', (file, ...args: Parameters<MemoryFile['write']>) => file.write(...args));
  serve('ftruncateSync', (file, size: number) => file.resize(size));
  serve('fstatSync', ({ size }) => ({ size: BigInt(size), ctimeNs: 0n, nlink: 1n }));
  return stack;
}
