/**
 * A disk in memory that promises only what POSIX does. At a power cut, each unsynced write or change of a
 * name is kept or lost independently, and writes tear at 512 bytes. Writes also fail now and then, as on a
 * full disk.
 */
import { basename, dirname } from 'node:path';
import type { Disk, DiskFile } from '../../../src/keys/volume-host/store/disk.ts';
import type { Random } from '../../support/random.ts';

interface Write {
  readonly position: number;
  readonly bytes: Buffer;
  isDurable: boolean;
}
/** A file is the list of its writes, and a folder is an empty list. */
type Inode = Write[];
interface NameChange {
  readonly path: string;
  readonly inode: Inode | undefined;
  isDurable: boolean;
}

export class ModelDisk {
  readonly #random: Random;
  #names: NameChange[] = [];
  /** The process dies when this many more operations have begun. */
  stepsLeft = Infinity;

  constructor(random: Random) {
    this.#random = random;
  }

  /** Returns the view of a new process, and a promise of its death. A dead process's calls never return. */
  start(): { disk: Disk; died: Promise<void> } {
    const { promise: died, resolve } = Promise.withResolvers<void>();
    let isDead = false;
    this.stepsLeft = Infinity;
    const later = async <T>(effect: () => T): Promise<T> => {
      for (let turns = this.#random.below(40); turns >= 0; turns--) await undefined;
      isDead ||= --this.stepsLeft < 0;
      if (!isDead) return effect();
      resolve();
      return new Promise(() => undefined);
    };
    const sync = (changes: readonly { isDurable: boolean }[]) =>
      later(() => {
        for (const change of changes) change.isDurable = true;
      });
    const fileOf = (inode: Inode): DiskFile => ({
      size: () => sizeOf(inode),
      read: (into, position) => read(inode, into, position),
      readAsync: (into, position) => later(() => read(inode, into, position)),
      write: (bytes, position) => isDead || this.#write(inode, bytes, position),
      // Some systems cannot punch holes, and leave the old content for the next user of the slot.
      punch: (position, length) =>
        isDead ||
        this.#random.below(2) ||
        this.#write(inode, Buffer.alloc(Math.min(length, sizeOf(inode) - position)), position),
      sync: () => sync([...inode]),
      close: () => undefined,
    });
    const disk: Disk = {
      open: (path) => fileOf(this.#find(path) ?? (isDead ? [] : this.#name(path, []))),
      list: (folder) => later(() => this.#children(folder).map((path) => basename(path))),
      createFolder: (path) => later(() => this.#find(path) ?? this.#name(path, [])),
      rename: (from, to) => later(() => this.#name(to, this.#find(from)) && this.#name(from, undefined)),
      remove: (path) => later(() => this.#remove(path)),
      syncFolder: (folder) => sync(this.#names.filter(({ path }) => dirname(path) === folder)),
      hasSpace: () => true,
    };
    return { disk, died };
  }

  cutPower(): void {
    this.#names = this.#names.filter(({ isDurable }) => isDurable || this.#random.below(2));
    for (const { path } of [...this.#names])
      if (this.#find(dirname(path)) === undefined && dirname(path) !== '/') this.#remove(path);
    for (const change of this.#names) {
      change.isDurable = true;
      change.inode?.splice(
        0,
        Infinity,
        ...change.inode.flatMap((write) => (write.isDurable ? write : this.#tear(write))),
      );
    }
  }

  #tear({ position, bytes }: Write): Write[] {
    const cut = 512 * this.#random.below(Math.min(16, bytes.length / 512 + 1));
    return [
      { position, bytes: bytes.subarray(0, cut), isDurable: true },
      { position: position + cut, bytes: bytes.subarray(cut), isDurable: true },
    ].filter(() => this.#random.below(2));
  }

  #write(inode: Inode, bytes: Buffer, position: number): void {
    const fails =
      this.stepsLeft < Infinity && position + bytes.length > sizeOf(inode) && this.#random.below(10) === 0;
    const length = fails ? 512 * this.#random.below(bytes.length / 512) : bytes.length;
    inode.push({ position, bytes: Buffer.from(bytes.subarray(0, length)), isDurable: false });
    if (fails) throw Object.assign(new Error('no space'), { code: 'ENOSPC' });
  }

  #find(path: string): Inode | undefined {
    return this.#names.findLast((change) => change.path === path)?.inode;
  }

  #children(folder: string): string[] {
    return [...new Set(this.#names.map(({ path }) => path))].filter(
      (path) => dirname(path) === folder && this.#find(path),
    );
  }

  #name<T extends Inode | undefined>(path: string, inode: T): T {
    this.#names.push({ path, inode, isDurable: false });
    return inode;
  }

  #remove(path: string): void {
    for (const each of [...this.#children(path), path]) this.#name(each, undefined);
  }
}

const sizeOf = (inode: Inode): number =>
  Math.max(0, ...inode.map(({ position, bytes }) => position + bytes.length));

function read(inode: Inode, into: Buffer, start: number): number {
  into.fill(0);
  for (const { position, bytes } of inode)
    if (position < start + into.length && position + bytes.length > start)
      bytes.copy(into, Math.max(0, position - start), Math.max(0, start - position));
  return into.length;
}
