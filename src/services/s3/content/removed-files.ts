/**
 * Keeps unreferenced files for some days, because an older backup may refer to them. They are set aside in
 * `objects/removed`, in one folder per hour. They are limited to a share of the free disk space, so that they never
 * fill the disk.
 */

import { link, mkdir, rename, rm, rmdir, stat, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { DAY_MS } from '../../../core/clock.ts';
import { ignoreMissing, isMissingFile, listIfExists } from '../../../platform/database/missing-files.ts';
import { spaceForObjects } from './disk-reserve.ts';

const HOUR_MS = 3_600_000;
const FOLDER_MODE = 0o700;
/** The largest share of the free disk space that they may take. */
const SHARE = 1 / 4;
const CHECK_MS = 1000;
/** The unit of `blocks` in stat(2), in bytes. */
const STAT_BLOCK_SIZE = 512;

export interface RemovedFilesParts {
  readonly folder: string;
  /** How many days files are kept; 0 deletes them at once. The value may change at run time. */
  readonly days: () => number;
  /** Milliseconds since the epoch. While the clock may be wrong, it returns the last trusted time. */
  readonly trustedTime: () => Promise<number>;
  readonly failed: (error: unknown) => void;
  /** Returns the free disk space in bytes. */
  readonly free?: () => number;
}

/** Sets files aside, and deletes them, oldest first, when they expire or disk space runs low. */
export class RemovedFiles {
  readonly #parts: RemovedFilesParts;
  readonly #free: () => number;
  #bytes = 0;
  #closed = false;
  #work: Promise<void>;
  #isBusy = false;
  readonly #timers: readonly NodeJS.Timeout[];

  private constructor(parts: RemovedFilesParts) {
    this.#parts = parts;
    this.#free = parts.free ?? (() => spaceForObjects(parts.folder).bytes);
    this.#work = this.#measure()
      .then(() => this.#removeOld())
      .catch(parts.failed);
    this.#timers = [
      setInterval(() => this.#limit(), CHECK_MS).unref(),
      setInterval(() => this.#runIfIdle(() => this.#removeOld()), HOUR_MS).unref(),
    ];
  }

  static async open(parts: RemovedFilesParts): Promise<RemovedFiles> {
    await mkdir(parts.folder, { recursive: true, mode: FOLDER_MODE });
    return new RemovedFiles(parts);
  }

  /** The disk space that set-aside files take. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Sets a file aside. A crash may undo the move; the next start then finds the file again. */
  async add(path: string, name: string): Promise<void> {
    await this.#add(path, name, rename, unlink);
  }

  /** Keeps a hard link to a file that is about to be replaced or deleted. */
  async keepCopy(path: string, name: string): Promise<void> {
    await this.#add(path, name, link, async () => undefined);
  }

  /** The names of all files that end in `suffix`. */
  async names(suffix: string): Promise<Set<string>> {
    const names = new Set<string>();
    for (const hour of await this.#hours())
      for (const name of await listIfExists(join(this.#parts.folder, hour)))
        if (name.endsWith(suffix)) names.add(name);
    return names;
  }

  /** Puts the oldest file of that name back. Resolves with false if there is none. */
  async restore(name: string, path: string): Promise<boolean> {
    for (const hour of await this.#hours())
      try {
        await rename(join(this.#parts.folder, hour, name), path);
        return true;
      } catch (error) {
        if (!isMissingFile(error)) throw error;
      }
    return false;
  }

  /** Deletes all set-aside files. It is called when the disk is full, and never rejects. */
  async freeDiskSpace(): Promise<void> {
    if (this.#isBusy) await this.#work;
    this.#shrink(() => 0);
    await this.#work;
  }

  /** Deletes the files that exceed their share of the disk now, without waiting for the timer. */
  async trim(): Promise<void> {
    if (this.#isBusy) await this.#work;
    this.#limit();
    await this.#work;
  }

  async close(): Promise<void> {
    this.#closed = true;
    for (const timer of this.#timers) clearInterval(timer);
    await this.#work;
  }

  async #add(
    path: string,
    name: string,
    move: (from: string, to: string) => Promise<void>,
    otherwise: (path: string) => Promise<void>,
  ): Promise<void> {
    try {
      if (this.#parts.days() === 0) return await otherwise(path);
      const { blocks } = await stat(path);
      const hour = String(Math.floor((await this.#parts.trustedTime()) / HOUR_MS));
      const folder = join(this.#parts.folder, hour);
      // The folder may be new, or may have been emptied and removed just now.
      while (!(await move(path, join(folder, name)).then(() => true, ignoreMissing))) {
        await stat(path);
        await mkdir(folder, { recursive: true, mode: FOLDER_MODE });
      }
      this.#bytes += blocks * STAT_BLOCK_SIZE;
    } catch (error) {
      if (isMissingFile(error)) return;
      // The disk may be too full for a directory entry, or the file system may lack hard links.
      await otherwise(path);
    }
  }

  #limit(): void {
    const max = (): number => this.#free() * SHARE;
    if (this.#bytes > 0 && this.#bytes > max()) this.#shrink(max);
  }

  #shrink(limit: () => number): void {
    this.#runIfIdle(async () => {
      for (const hour of await this.#hours()) {
        if (this.#bytes <= limit() || this.#closed) return;
        await this.#empty(hour, () => this.#bytes <= limit());
      }
    });
  }

  async #removeOld(): Promise<void> {
    const oldest = (await this.#parts.trustedTime()) - this.#parts.days() * DAY_MS;
    for (const hour of await this.#hours()) {
      if ((Number(hour) + 1) * HOUR_MS > oldest || this.#closed) return;
      await this.#empty(hour, () => false);
    }
  }

  async #empty(hour: string, isEnough: () => boolean): Promise<void> {
    const folder = join(this.#parts.folder, hour);
    for (const name of await listIfExists(folder)) {
      if (isEnough() || this.#closed) return;
      const path = join(folder, name);
      const bytes = await allocatedBytes(path);
      await rm(path, { force: true });
      this.#bytes -= bytes;
    }
    // This fails if a file was added in the meantime.
    await rmdir(folder).catch(() => undefined);
  }

  async #measure(): Promise<void> {
    for (const hour of await this.#hours())
      for (const name of await listIfExists(join(this.#parts.folder, hour))) {
        if (this.#closed) return;
        const bytes = await allocatedBytes(join(this.#parts.folder, hour, name));
        this.#bytes += bytes;
      }
  }

  /** Returns the names of the hourly folders, oldest first. */
  async #hours(): Promise<readonly string[]> {
    const names = (await listIfExists(this.#parts.folder)).filter((name) => /^\d+$/.test(name));
    return names.sort((a, b) => Number(a) - Number(b));
  }

  /** Runs the work in the background. It is skipped if other work is running; the timers try again later. */
  #runIfIdle(work: () => Promise<void>): void {
    if (this.#isBusy || this.#closed) return;
    this.#isBusy = true;
    this.#work = this.#work
      .then(work)
      .catch(this.#parts.failed)
      .finally(() => {
        this.#isBusy = false;
      });
  }
}

/** Returns the disk space that a file takes, or 0 if it has been removed or restored. */
const allocatedBytes = async (path: string): Promise<number> =>
  ((await stat(path).catch(ignoreMissing))?.blocks ?? 0) * STAT_BLOCK_SIZE;
