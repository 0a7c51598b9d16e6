/**
 * Syncs the database's files repeatedly while another thread writes to them, so that no single sync takes
 * long.
 *
 * A vacuum writes all rows to the write-ahead log (WAL), and then to the database. SQLite syncs each
 * file only at the end, when the kernel may hold a gigabyte of dirty pages. That fills the disk's queue for
 * the duration of the sync, and every API call, even a read, waits until its audit event is on the same disk.
 * Frequent syncs are short, and the queue empties between them. They do not throttle the writer, so they
 * still get longer if the disk is slower than the writer.
 *
 * These syncs must not hide a failed write from SQLite. Linux reports a failure to every descriptor that was
 * open at the time, but to a later descriptor only if no other has seen the failure (fsync(2), EIO). The
 * other thread opens its own descriptors, so it starts only after a first sync has succeeded. Other systems
 * may report a failure only once, so nothing is synced on them.
 */
import { closeSync, fdatasync, openSync, realpathSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { SQLITE_IOERR_FSYNC } from './failures.ts';

/** The pause between two syncs. SQLite writes a few megabytes in this time. */
const PAUSE_MS = 10;

/** Holds descriptors of the database and its WAL, and syncs them during another thread's work. */
export class Writeback {
  readonly #files: readonly number[];

  /** A connection MUST have the database at `path` open, so that its WAL exists. */
  constructor(path: string) {
    // If the path is a link, SQLite puts the WAL beside its target.
    const real = realpathSync(path);
    const names = process.platform === 'linux' ? [`${real}-wal`, real] : [];
    this.#files = names.map((name) => openSync(name, 'r'));
  }

  /**
   * Runs `work`, and syncs the store's files repeatedly until it has settled. If a sync fails, this rejects
   * with the error that SQLite has for that.
   */
  async during<T>(work: () => Promise<T>): Promise<T> {
    await this.#sync();
    const ended = new AbortController();
    const working = work().finally(() => ended.abort());
    const syncing = this.#syncUntil(ended.signal);
    await Promise.allSettled([working, syncing]);
    await syncing;
    return working;
  }

  async #syncUntil(signal: AbortSignal): Promise<void> {
    for (await sleep(PAUSE_MS); !signal.aborted; await sleep(PAUSE_MS)) await this.#sync();
  }

  async #sync(): Promise<void> {
    for (const file of this.#files) {
      const error = await new Promise<Error | null>((resolve) => fdatasync(file, resolve));
      if (error) throw Object.assign(error, { errcode: SQLITE_IOERR_FSYNC });
    }
  }

  /**
   * Closes the descriptors. The database MUST be closed first. Closing any descriptor of a file releases the
   * locks that the process has on it (sqlite.org/howtocorrupt.html, section 2.2).
   */
  close(): void {
    for (const file of this.#files) closeSync(file);
  }
}
