/**
 * Checks the structure of the database, and remembers corruption across restarts.
 *
 * SQLite's pages have no checksums, and a MAC protects only a row that a query finds. One wrong bit in an
 * index entry or a page header can hide any number of rows without an error. `PRAGMA integrity_check` finds
 * such damage because, unlike `quick_check`, it compares each index with its table
 * (sqlite.org/pragma.html#pragma_integrity_check). It reads the whole database, so it runs on its own thread
 * and connection, while the store keeps serving reads and writes.
 *
 * Nothing here repairs the database. If the table has lost rows, `REINDEX` would make the check pass, and the
 * backup would then prune the last copies of those rows.
 */
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { Worker } from 'node:worker_threads';
import { replaceFileDurably } from '@lockholm/base/files/durable-file';
import { programFile } from '@lockholm/base/program-file';
import { coalesceRuns } from '@lockholm/base/scheduling/coalesce-runs';
import { printable } from '@lockholm/base/text/printable';
import { StoreError } from '../contract.ts';
import type { Failure } from './messages.ts';

/** Runs integrity checks, and keeps the cause of known corruption in memory and in a marker file. */
export class Integrity {
  readonly #path: string;
  /** The file that contains the cause, for as long as the database is known to be corrupt. */
  readonly #marker: string;
  #damage: string | undefined;
  #reports = 0;

  constructor(path: string) {
    this.#path = path;
    this.#marker = `${path}-damaged`;
    if (existsSync(this.#marker)) this.#damage = printable(readFileSync(this.#marker, 'utf8'));
  }

  /** The cause of the known corruption, or undefined if no corruption is known. */
  get damage(): string | undefined {
    return this.#damage;
  }

  /** Records that a query has run into corruption. */
  report(cause: string): void {
    this.#reports += 1;
    if (this.#damage === undefined) void this.#setDamage(printable(cause));
  }

  /**
   * Checks the whole database. Rejects with StoreError `corrupt` if it is damaged. Calls MUST NOT overlap.
   */
  async check(): Promise<void> {
    const reports = this.#reports;
    const failure = await checkOnThread(this.#path);
    if (failure?.code === 'corrupt')
      await this.#setDamage(printable(`${this.#path} failed its integrity check: ${failure.message}`));
    else if (failure !== undefined)
      throw new StoreError('unavailable', `${this.#path} could not be checked: ${failure.message}`);
    // Clear the damage only if no corruption was reported during the check. Such corruption may be in a page
    // that the check had already read.
    else if (reports === this.#reports && this.#damage !== undefined) await this.#setDamage(undefined);
    if (this.#damage !== undefined) throw new StoreError('corrupt', this.#damage);
  }

  /**
   * Sets or clears the damage. If the marker cannot be written, the first check after a restart finds the
   * damage again.
   */
  async #setDamage(cause: string | undefined): Promise<void> {
    this.#damage = cause;
    await this.#saveMarker().catch(() => undefined);
  }

  readonly #saveMarker = coalesceRuns(() =>
    this.#damage === undefined
      ? rm(this.#marker, { force: true })
      : replaceFileDurably(this.#marker, this.#damage, 0o600),
  );
}

async function checkOnThread(path: string): Promise<Failure | undefined> {
  const options = { workerData: path, execArgv: [], env: {}, name: 'integrity' };
  const worker = new Worker(programFile('platform/database/sqlite/integrity-worker'), options);
  const [failure] = await once(worker, 'message');
  return failure;
}
