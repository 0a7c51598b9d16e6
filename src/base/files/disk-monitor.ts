/** Detects full disks, for the health checks and for code that must stop writing before a write fails. */
import { open, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { randomUUID } from '../crypto/random.ts';
import { repeat } from '../scheduling/repeat.ts';
import { filler, freeSpace } from './disk-space.ts';

const MIB = 1024 * 1024;

export interface MonitoredFolder {
  readonly folder: string;
  /** The folder's name in messages, such as `database` or `journal` (the audit log). */
  readonly name: string;
  /** Whether the last write there failed because the disk was full. */
  readonly refused?: () => boolean;
}

export interface MonitorOptions {
  /** A disk with less free space counts as full. Default 1 MiB: SQLite grows its log by whole pages. */
  readonly lowBytes?: number;
  /** A full disk counts as usable again once this many bytes can be written. Default 8 MiB. */
  readonly reserveBytes?: number;
  /** The interval between checks, in milliseconds. Default: 500. */
  readonly everyMs?: number;
  /** Called when the first folder becomes full, and when none is full any more. */
  readonly onChange?: (isFull: boolean) => void;
  readonly disk?: Disk;
}

interface Disk {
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

/** Writes a test file of `bytes`. The file is unlinked first, so that a kill leaves nothing behind. */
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
