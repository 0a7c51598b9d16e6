/**
 * Sends the pages that another thread writes to the disk while that thread is still writing.
 *
 * An erasure writes the whole store to the WAL, and then to the database. SQLite syncs each file only at the
 * end, when the kernel may hold a gigabyte of it. That fills the disk's queue for as long as the sync takes.
 * Every call, even a read, waits until its event is on the same disk. Frequent syncs are short, and the queue
 * empties between them. They do not slow the writer, so they still grow on a disk that is slower than it.
 *
 * Durability does not depend on these syncs, and their errors are ignored. That is safe only on Linux, which
 * reports a failed write to every descriptor of the file, and so to SQLite's too (fsync(2), EIO).
 */
import { closeSync, fdatasync, openSync, realpathSync } from 'node:fs';
import { repeatSerially } from '../../../../base/scheduling/repeat.ts';

/** SQLite writes a few megabytes in this time. */
const PAUSE_MS = 10;

export class Writeback {
  readonly #files: readonly number[];

  /** A connection MUST have the database at `path` open, so that its WAL exists. */
  constructor(path: string) {
    // If the path is a link, SQLite puts the WAL beside its target.
    const real = realpathSync(path);
    const names = process.platform === 'linux' ? [`${real}-wal`, real] : [];
    this.#files = names.map((name) => openSync(name, 'r'));
  }

  /** Syncs the store's files repeatedly until `work` has settled, and returns its result. */
  async during<T>(work: Promise<T>): Promise<T> {
    const ended = new AbortController();
    const syncing = repeatSerially({ tickMs: PAUSE_MS, report: () => undefined }, ended.signal, async () => {
      for (const file of this.#files) await new Promise((resolve) => fdatasync(file, resolve));
    });
    try {
      return await work;
    } finally {
      ended.abort();
      await syncing;
    }
  }

  /**
   * The database MUST be closed first. Closing any descriptor of a file releases the locks that the process
   * has on it (sqlite.org/howtocorrupt.html, section 2.2).
   */
  close(): void {
    for (const file of this.#files) closeSync(file);
  }
}
