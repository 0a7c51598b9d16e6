/** Tracks how much space is left for tenants' database rows, either on SQLite's disk or in PostgreSQL. */

import { type FreeSpace, spaceForRows } from '@lockholm/base/files/disk-space';
import { coalesceRuns } from '@lockholm/base/scheduling/coalesce-runs';

export interface SpaceSource {
  /** Returns the free space. It may return the same object until it has measured again. */
  free(): FreeSpace;
  /** Returns the bytes of deleted rows, which the database keeps for new rows. */
  reusable(): Promise<number>;
}

/**
 * Other processes also fill the disk, so a measurement expires after this time, or after this many bytes of
 * commits.
 */
const MEASURE_EVERY_MS = 100;
const MEASURE_EVERY_BYTES = 256 * 1024;

/** Estimates the remaining space from the last measurement and the commits since. */
export class RowSpace {
  readonly #source: SpaceSource;
  #free: FreeSpace | undefined;
  #measureAt = 0;
  #reusable = 0;
  /** The bytes of commits in progress, and of those that have ended since the measurement. */
  #pending = 0;
  #written = 0;

  /** Measures again, including the space of deleted rows. */
  readonly refresh = coalesceRuns(async () => {
    this.#reusable = await this.#source.reusable();
    this.#measureAt = 0;
  });

  constructor(source: SpaceSource) {
    this.#source = source;
  }

  /** Returns the bytes that are still available for rows, or infinity if that is not known. */
  room(): number {
    const now = performance.now();
    if (this.#free === undefined || now >= this.#measureAt || this.#written > MEASURE_EVERY_BYTES) {
      const free = this.#source.free();
      if (free !== this.#free) this.#written = 0;
      this.#free = free;
      this.#measureAt = now + MEASURE_EVERY_MS;
    }
    return Math.max(0, spaceForRows(this.#free, this.#reusable) - this.#pending - this.#written);
  }

  /**
   * Reserves space for a commit, until the first measurement after `ended` resolves. `ended` MUST NOT reject.
   */
  take(bytes: number, ended: Promise<unknown>): void {
    this.#pending += bytes;
    this.#reusable = Math.max(0, this.#reusable - bytes);
    void ended.then(() => {
      this.#pending -= bytes;
      this.#written += bytes;
    });
  }
}
