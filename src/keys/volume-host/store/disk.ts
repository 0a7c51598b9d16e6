/**
 * The file system interface of the volume store, and its real implementation. Tests substitute a simulated
 * disk that can lose power.
 */
import { closeSync, constants, fdatasync, fstatSync, openSync, read, readSync, writeSync } from 'node:fs';
import { mkdir, readdir, rename, rm } from 'node:fs/promises';
import { promisify } from 'node:util';
import { loadFfi } from '@lockholm/base/ffi';
import { freeSpace, spaceForContent } from '@lockholm/base/files/disk-space';
import { syncFolder } from '@lockholm/base/files/durable-file';

/**
 * An open file. `read` and `write` are synchronous, so that changing a block is one step and needs no lock.
 */
export interface DiskFile {
  size(): number;
  /** Fills the buffer, or throws. */
  read(into: Buffer, position: number): void;
  /** Reads on another thread, and resolves with the number of bytes read. */
  readAsync(into: Buffer, position: number): Promise<number>;
  /** If this throws, a part of the bytes may have been written. */
  write(bytes: Buffer, position: number): void;
  /**
   * Returns the space of a range to the file system, where that is possible. The content is then unspecified.
   */
  punch(position: number, length: number): void;
  /** Makes all earlier writes durable. */
  sync(): Promise<void>;
  close(): void;
}

/** A file system. Creating, renaming or removing a file is durable only after `syncFolder` of its folder. */
export interface Disk {
  open(path: string, mode: 'existing' | 'create'): DiskFile;
  list(folder: string): Promise<readonly string[]>;
  createFolder(path: string): Promise<unknown>;
  rename(from: string, to: string): Promise<void>;
  /** Removes a file or a whole folder, if it exists. */
  remove(path: string): Promise<void>;
  syncFolder(path: string): Promise<void>;
  /**
   * Whether that many bytes fit without using the space that is reserved for the database and the audit log.
   */
  hasSpace(folder: string, bytes: number): boolean;
}

export const realDisk: Disk = {
  open: (path, mode) =>
    fileOf(openSync(path, constants.O_RDWR | (mode === 'create' ? constants.O_CREAT : 0), 0o600)),
  list: (folder) => readdir(folder),
  createFolder: (path) => mkdir(path, { recursive: true, mode: 0o700 }),
  rename,
  remove: (path) => rm(path, { recursive: true, force: true }),
  syncFolder,
  hasSpace(folder, bytes) {
    const free = spaceForContent(freeSpace(folder));
    return free.bytes >= bytes && free.files > 0;
  },
};

const readLater = promisify(read);
const syncLater = promisify(fdatasync);

const fileOf = (fd: number): DiskFile => ({
  size: () => fstatSync(fd).size,
  read(into, position) {
    if (readSync(fd, into, 0, into.length, position) < into.length) throw new Error('a file is too short');
  },
  readAsync: async (into, position) => (await readLater(fd, into, 0, into.length, position)).bytesRead,
  write(bytes, position) {
    for (let at = 0; at < bytes.length; ) at += writeSync(fd, bytes, at, bytes.length - at, position + at);
  },
  punch: (position, length) => punchHole(fd, position, length),
  async sync() {
    await syncLater(fd);
    if (fstatSync(fd).nlink === 0) throw new Error('a file was removed while it was written');
  },
  close: () => closeSync(fd),
});

/** FALLOC_FL_KEEP_SIZE | FALLOC_FL_PUNCH_HOLE in fallocate(2). */
const PUNCH_HOLE = 3;
const loadLibc = () =>
  loadFfi().dlopen(null, { fallocate: { arguments: ['i32', 'i32', 'i64', 'i64'], return: 'i32' } });
let libc: ReturnType<typeof loadLibc> | undefined;

/**
 * Deallocates a range with fallocate(2), which Node does not expose. If that fails, the space stays in the
 * file until it is reused for another block.
 */
function punchHole(fd: number, position: number, length: number): void {
  if (process.platform !== 'linux') return;
  libc ??= loadLibc();
  libc.functions.fallocate(fd, PUNCH_HOLE, BigInt(position), BigInt(length));
}
