/**
 * The lease that lets one job runner run a job exclusively. The lease is stored in the job's database row,
 * and writes to the row are serialised. A write conflict means that another runner has taken the job: the
 * lease is then lost, and `signal` aborts the handler.
 */

import type { Clock } from '@lockholm/base/clock';
import { TaskQueue } from '@lockholm/base/scheduling/task-queue';
import { canonicalJson } from '@lockholm/base/text/canonical-json';
import type { Json } from '@lockholm/base/text/json';
import { isConflict } from '../database/conflict.ts';
import type { Rows, RowsChange, Stored } from '../database/rows-contract.ts';
import { joinChanges } from '../database/table.ts';
import { type JobRecord, jobTable, putJob } from './job-record.ts';

export interface LeaseOptions {
  readonly rows: Rows;
  readonly clock: Clock;
  readonly owner: string;
  readonly leaseMs: number;
}

/**
 * A lease on one job. The constructor writes nothing: `hold` acquires the lease, and must be called again
 * within `leaseMs` to renew it.
 */
export class JobLease {
  /**
   * Whether the previous run never released its lease, because its process ended or could no longer commit.
   */
  readonly hasJustCrashed: boolean;
  readonly #options: LeaseOptions;
  readonly #abort = new AbortController();
  #stored: Stored<JobRecord>;
  #crashes: number;
  readonly #commits = new TaskQueue();

  constructor(stored: Stored<JobRecord>, options: LeaseOptions) {
    this.#options = options;
    this.#stored = stored;
    this.hasJustCrashed = stored.value.lease !== null;
    this.#crashes = (stored.value.crashes ?? 0) + Number(this.hasJustCrashed);
  }

  /**
   * The number of runs that ended without releasing their lease since the job last made progress. The count
   * includes the previous run, and is stored with the next write.
   */
  get crashes(): number {
    return this.#crashes;
  }

  /** Aborts when the lease is lost or the runner stops. */
  get signal(): AbortSignal {
    return this.#abort.signal;
  }

  get record(): JobRecord {
    return this.#stored.value;
  }

  stop(reason: string): void {
    this.#abort.abort(new Error(reason));
  }

  /** Takes or renews the lease. */
  hold(): Promise<void> {
    return this.#write((record) => this.#held(record));
  }

  /** Stores the cursor from which the next run continues. */
  progress(cursor: Json): Promise<void> {
    return this.#write((record) => {
      if (canonicalJson(cursor) !== canonicalJson(record.cursor)) this.#crashes = 0;
      return { ...this.#held(record), cursor };
    });
  }

  /** Ends the lease and leaves the job unfinished. */
  release(): Promise<void> {
    return this.#write((record) => ({ ...record, lease: null }));
  }

  done(): Promise<void> {
    return this.#commit(() => jobTable.delete(this.#stored));
  }

  /** Records that the run failed, and schedules the next run at `at`. */
  retry(at: number): Promise<void> {
    return this.#commit(() =>
      joinChanges(
        putJob(at, {
          ...this.record,
          failures: this.record.failures + 1,
          crashes: this.#crashes,
          lease: null,
        }),
        jobTable.delete(this.#stored),
      ),
    );
  }

  #held(record: JobRecord): JobRecord {
    const { owner, clock, leaseMs } = this.#options;
    return { ...record, crashes: this.#crashes, lease: { owner, until: clock.now() + leaseMs } };
  }

  #write(change: (record: JobRecord) => JobRecord): Promise<void> {
    return this.#commits.run(async () => {
      const value = change(this.record);
      await this.#commitNow(jobTable.update(this.#stored, value));
      const written = await this.#options.rows.get(jobTable, this.#stored.id);
      // If another runner has already replaced the row, keep the old copy, so that the next commit conflicts.
      if (written && canonicalJson(written.value) === canonicalJson(value)) this.#stored = written;
    });
  }

  #commit(change: () => RowsChange): Promise<void> {
    return this.#commits.run(() => this.#commitNow(change()));
  }

  async #commitNow(change: RowsChange): Promise<void> {
    try {
      await this.#options.rows.commit(change);
    } catch (error) {
      if (isConflict(error)) this.stop('another runner took the job');
      throw error;
    }
  }
}
