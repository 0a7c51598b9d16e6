/**
 * Handles full disks: measures free space, guards startup, and monitors disks for health
 * checks. Sandboxed HSMs cannot load this file, and use `diskFull` in keys/hsm/protocol/errors.ts instead.
 */
import { randomUUID } from 'node:crypto';
import { existsSync, readdirSync, rmdirSync, rmSync, statfsSync, statSync, writeFileSync } from 'node:fs';
import { open, unlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { isDiskFull } from '../outage.ts';
import { repeat } from '../scheduling/repeat.ts';
import { startReservePath } from './data-files.ts';
import { DataFolderError, hasMarkerFile } from './data-folder.ts';

/** Returns the startup error for a full disk under `folder`. */
export const diskFull = (folder: string, cause?: unknown): DataFolderError =>
  new DataFolderError(
    'full',
    `the disk under ${folder} is full: free at least 8 MiB, or name a folder on another disk. ` +
      'No stored data is lost',
    undefined,
    cause,
  );

const MIB = 1024 * 1024;

export interface FreeSpace {
  readonly bytes: number;
  /** Free inodes. */
  readonly files: number;
  /** The size of the disk in bytes. */
  readonly total: number;
}

const UNKNOWN = Number.POSITIVE_INFINITY;

/**
 * Measures a disk. Numbers are infinite where the system does not report them, or creates inodes on demand.
 */
export function freeSpace(folder: string): FreeSpace {
  try {
    const { bavail, blocks, bsize, files, ffree } = statfsSync(folder);
    return { bytes: bavail * bsize, files: files === 0 ? UNKNOWN : ffree, total: blocks * bsize };
  } catch {
    return { bytes: UNKNOWN, files: UNKNOWN, total: UNKNOWN };
  }
}

/**
 * One of several accounts may hold this many times the space that is still free, unless it has a limit of its
 * own.
 */
export const SHARE_RATIO = 8;

const RESERVED_FILES = 256;

/** The reserve is 2% of the disk, from 64 MiB to 1 GiB, but at most a third. */
const reserveOf = (total: number): number => Math.min(Math.max(total / 50, 64 * MIB), 1024 * MIB, total / 3);

/** Whether half of the reserve is used up. */
export const isReserveLow = ({ bytes, total }: FreeSpace): boolean => bytes <= reserveOf(total) / 2;

/** Returns the free space beyond the reserve. */
export function spaceForContent({ bytes, files, total }: FreeSpace): Pick<FreeSpace, 'bytes' | 'files'> {
  return { bytes: Math.max(0, bytes - reserveOf(total)), files: Math.max(0, files - RESERVED_FILES) };
}

/**
 * Returns the bytes that tenants' rows may take. They may use a quarter of the reserve, so that accounts can
 * still create keys when content has filled the disk. The rest is for events, and for the calls that revoke
 * and delete. `reusable` is the unused space inside the database. It may be an estimate, so it counts only
 * while half of the reserve is left.
 */
export function spaceForRows(free: FreeSpace, reusable: number): number {
  return Math.max(0, free.bytes - (reserveOf(free.total) * 3) / 4 + (isReserveLow(free) ? 0 : reusable));
}

/** This is enough for a start, and for the calls that then use keys and delete. */
const START_RESERVE = 4 * MIB;

/**
 * Sets space aside in a file, if the disk can spare it. Other programs can fill the reserve that is only kept
 * free.
 */
export function keepStartReserve(data: string): void {
  const path = startReservePath(data);
  if (statSync(path, { throwIfNoEntry: false })?.size === START_RESERVE) return;
  if (spaceForContent(freeSpace(data)).bytes >= 2 * START_RESERVE)
    writeFileSync(path, filler(START_RESERVE), { mode: 0o600 });
}

/** Frees the space that `keepStartReserve` has set aside, if the disk has too little for a start. */
export function releaseStartReserve(data: string): void {
  if (freeSpace(data).bytes < START_RESERVE) rmSync(startReservePath(data), { force: true });
}

/** The free space required for a new data folder: several times its initial size. */
const NEW_FOLDER = 8 * MIB;
/**
 * The files that a first start creates before it needs more space: the marker, the lock and a temporary seal.
 */
const FIRST_FILES = /^(?:VERSION(?:\.\d+\.new)?|lock\.(?:db|db-journal|pid)|seal\.\d+\.new)$/;

/**
 * Runs the first steps of startup. If the disk is full, removes a partly created data folder and rejects with
 * DataFolderError `full`, which names `folderOf(error)`.
 */
export async function withDiskSpace<T>(
  data: string,
  steps: () => Promise<T>,
  folderOf: (error: unknown) => string = () => data,
): Promise<T> {
  const isNew = !hasMarkerFile(data);
  const base = nearestFolder(data);
  if (isNew && freeSpace(base).bytes < NEW_FOLDER) throw diskFull(data);
  try {
    if (!isNew) releaseStartReserve(data);
    return await steps();
  } catch (error) {
    // Without a free inode SQLite reports only that it cannot open the file.
    if (!isDiskFull(error) && freeSpace(base).files > 0) throw error;
    if (isNew) removeNewFolder(data, base);
    throw diskFull(folderOf(error), error);
  }
}

/** The folder itself, or the nearest one above it that exists. */
const nearestFolder = (folder: string): string =>
  existsSync(folder) || dirname(folder) === folder ? folder : nearestFolder(dirname(folder));

/** Removes only what this start created: a folder with any other file in it stays. */
function removeNewFolder(data: string, base: string): void {
  const names = existsSync(data) ? readdirSync(data) : [];
  if (!names.every((name) => FIRST_FILES.test(name))) return;
  for (const name of names) rmSync(join(data, name), { force: true });
  let folder = nearestFolder(data);
  while (folder !== base && readdirSync(folder).length === 0) {
    rmdirSync(folder);
    folder = dirname(folder);
  }
}

export interface MonitoredFolder {
  readonly folder: string;
  /** For messages: `database`, `journal`. */
  readonly name: string;
  /** Whether the last write there failed because the disk was full. */
  readonly refused?: () => boolean;
}

export interface MonitorOptions {
  /** A disk with less free space counts as full. Default 1 MiB: SQLite grows its log by whole pages. */
  readonly lowBytes?: number;
  /** A full disk counts as usable again once this many bytes can be written. Default 8 MiB. */
  readonly reserveBytes?: number;
  /** Default 500. */
  readonly everyMs?: number;
  /** Called when the first folder becomes full, and when none is full any more. */
  readonly onChange?: (isFull: boolean) => void;
  readonly disk?: Disk;
}

export interface Disk {
  /** Free bytes. */
  free(folder: string): number;
  /** Tests whether this many bytes can be written, because the free block count does not reflect quotas. */
  fits(folder: string, bytes: number): Promise<boolean>;
}

/**
 * Polls for full disks. A disk counts as full until `reserveBytes` can be written, so that the state does not
 * flap.
 */
export class DiskSpaceMonitor {
  readonly #folders: readonly MonitoredFolder[];
  readonly #options: Required<Omit<MonitorOptions, 'everyMs'>>;
  readonly #full = new Set<MonitoredFolder>();
  readonly #stopChecking: () => void;
  #checking = false;
  /** The last value passed to `onChange`. `#full` can differ, because `problem` adds to it between checks. */
  #wasFull = false;

  constructor(folders: readonly MonitoredFolder[], { everyMs = 500, ...options }: MonitorOptions = {}) {
    this.#folders = folders;
    this.#options = {
      lowBytes: MIB,
      reserveBytes: 8 * MIB,
      onChange: () => undefined,
      disk: realDisk,
      ...options,
    };
    this.#stopChecking = repeat(everyMs, () => this.check());
  }

  /** The problem that a health check reports. Undefined if no disk is full. */
  get problem(): string | undefined {
    for (const folder of this.#folders) if (folder.refused?.()) this.#full.add(folder);
    const [first] = this.#full;
    return first && `the disk under the ${first.name} is full`;
  }

  stop(): void {
    this.#stopChecking();
  }

  async check(): Promise<void> {
    if (this.#checking) return;
    this.#checking = true;
    for (const folder of this.#folders) {
      if (await this.#isFull(folder)) this.#full.add(folder);
      else this.#full.delete(folder);
    }
    this.#checking = false;
    const isFull = this.#full.size > 0;
    if (isFull === this.#wasFull) return;
    this.#wasFull = isFull;
    this.#options.onChange(isFull);
  }

  async #isFull(folder: MonitoredFolder): Promise<boolean> {
    const { disk, lowBytes, reserveBytes } = this.#options;
    const free = disk.free(folder.folder);
    if (free < lowBytes || folder.refused?.()) return true;
    if (!this.#full.has(folder)) return false;
    return free < reserveBytes || !(await disk.fits(folder.folder, reserveBytes));
  }
}

const realDisk: Disk = {
  free(folder) {
    const { bytes, files } = freeSpace(folder);
    return files === 0 ? 0 : bytes;
  },
  async fits(folder, bytes) {
    try {
      await writeUnnamed(join(folder, `space.${randomUUID()}.new`), bytes);
      return true;
    } catch {
      return false;
    }
  },
};

/**
 * 2^32 over the golden ratio (Knuth, TAOCP volume 3, section 6.4): odd, so that its multiples do not repeat.
 */
const SPREAD = 0x9e3779b1;

/** Zeros take no space on a file system that compresses or leaves holes; words that do not repeat do. */
function filler(bytes: number): Uint32Array {
  const words = new Uint32Array(bytes / 4);
  for (let i = 0; i < words.length; i++) words[i] = Math.imul(i, SPREAD);
  return words;
}

/** Unlinks the file before it writes to it, so that a kill leaves nothing behind. */
async function writeUnnamed(path: string, bytes: number): Promise<void> {
  const file = await open(path, 'wx', 0o600);
  try {
    await unlink(path);
    const chunk = filler(Math.min(bytes, MIB));
    for (let written = 0; written < bytes; written += chunk.byteLength) await file.writeFile(chunk);
    await file.sync();
  } finally {
    await file.close();
  }
}
