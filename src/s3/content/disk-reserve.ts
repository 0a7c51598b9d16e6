/**
 * Keeps uploads from filling the disk. The database and the audit log need free space for every call, even to
 * delete an object.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { type FreeSpace, spaceForContent } from '@lockholm/base/files/disk-space';
import type { Reservation } from '@lockholm/platform/api/ledger';

const MIB = 1024 * 1024;
/**
 * The most bytes that an upload keeps in memory, in the buffers for its encryption and in the shared memory
 * of its worker thread.
 */
const BUFFERED_MAX = 4 * MIB;
/**
 * The estimated disk space of an upload besides its body: its database row, its audit event, and block
 * padding.
 */
const OVERHEAD = 16 * 1024;
const MEASURE_EVERY_MS = 250;
/** The maximum time that an upload waits for deleted objects, or a refused upload, to free their space. */
const RECLAIM_WAIT_MS = 2_000;

/**
 * Tracks the disk space that is available to uploads. It measures the disk a few times a second and before it
 * refuses an upload. Between measurements, it subtracts the bytes that arrive.
 */
export class DiskReserve {
  readonly #measure: () => FreeSpace;
  readonly #reclaim: (shortfall: number) => Promise<void>;
  /** The estimated number of bytes that uploads may still use. */
  #bytes = 0;
  /** The estimated number of files that uploads may still create. */
  #files = 0;
  #measureAt = 0;
  /** Bytes of uploads in progress that a measurement may miss, because they may still be in memory. */
  #buffered = 0;
  /** Pending while an upload that was refused midway removes its file. */
  #cleanup: Promise<void> | undefined;

  /** `reclaim` frees the space of deleted objects, and MUST NOT reject. */
  constructor(measure: () => FreeSpace, reclaim: (shortfall: number) => Promise<void>) {
    this.#measure = measure;
    this.#reclaim = reclaim;
  }

  /** The warning for the operator, if uploads have less than 1 MiB left. */
  get problem(): string | undefined {
    const { bytes, files } = spaceForContent(this.#measure());
    return bytes < MIB || files === 0 ? 'the disk has no space left for S3 uploads' : undefined;
  }

  /**
   * Adds a disk space check to `quota`, an upload's reservation against the account's storage limit.
   *
   * @param length The declared size of the body, in bytes.
   * @throws An error that `isDiskFull` recognises, if `length` does not fit. `grow` rejects with the same
   *   error if the bytes that arrive do not fit.
   */
  async reserve(length: number, quota: Reservation): Promise<Reservation> {
    await this.#whenFits(length + OVERHEAD, () => {
      this.#bytes -= OVERHEAD;
      this.#files -= 1;
    });
    let buffered = 0;
    const setBuffered = (bytes: number): void => {
      this.#buffered += bytes - buffered;
      buffered = bytes;
    };
    let cleanup: PromiseWithResolvers<void> | undefined;
    const onRefusal = (): void => {
      cleanup = Promise.withResolvers();
      this.#cleanup = waitBriefly(cleanup.promise).then(() => {
        this.#cleanup = undefined;
      });
    };
    const grow = (bytes: number) =>
      this.#whenFits(
        bytes,
        () => {
          this.#bytes -= bytes;
          setBuffered(Math.min(buffered + bytes, BUFFERED_MAX));
        },
        onRefusal,
      );
    return {
      grow: (bytes) => quota.grow(bytes)?.then(() => grow(bytes)) ?? grow(bytes),
      [Symbol.dispose]() {
        setBuffered(0);
        cleanup?.resolve();
        quota[Symbol.dispose]();
      },
    };
  }

  /**
   * Calls `take` if `bytes` fit on the disk, after reclaiming space if necessary. `take` runs synchronously
   * after the check, so that two uploads cannot get the same space.
   */
  #whenFits(bytes: number, take: () => void, onRefusal?: () => void): Promise<void> | undefined {
    if (this.#fits(bytes)) return void take();
    return waitBriefly(this.#reclaim(bytes - Math.max(0, this.#bytes))).then(async () => {
      // Uploads that run out of space together are refused one at a time, so that the rest can finish.
      while (this.#cleanup !== undefined) await this.#cleanup;
      if (this.#fits(bytes)) return take();
      onRefusal?.();
      throw reserveReached();
    });
  }

  #fits(bytes: number): boolean {
    const now = performance.now();
    if (now >= this.#measureAt || bytes > this.#bytes || this.#files <= 0) {
      const space = spaceForContent(this.#measure());
      this.#bytes = space.bytes - this.#buffered;
      this.#files = space.files;
      this.#measureAt = now + MEASURE_EVERY_MS;
    }
    return bytes <= this.#bytes && this.#files > 0;
  }
}

/**
 * Returns the reserve for a server with an external content bucket. An upload then needs local disk space
 * only for its database row and its audit event.
 */
export const forRowsOnly = (disk: DiskReserve): Pick<DiskReserve, 'problem' | 'reserve'> => ({
  get problem() {
    return disk.problem;
  },
  async reserve(_, quota) {
    await disk.reserve(0, quota);
    return quota;
  },
});

const waitBriefly = (work: Promise<void>): Promise<void> =>
  Promise.race([work, sleep(RECLAIM_WAIT_MS, undefined, { ref: false })]);

const reserveReached = (): Error =>
  Object.assign(new Error('the rest of the disk is reserved for the database and the audit log'), {
    code: 'full',
  });
