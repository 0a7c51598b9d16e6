/**
 * Decides which due job starts next, so that accounts share the job runner fairly.
 *
 * The job table is sorted by due time. If jobs ran in that order, an account with ten thousand due jobs would
 * delay the deletion of another account's key until all of them had run. Instead, due jobs are read into one
 * queue ("lane") for each account and kind of job, and the lanes are served round-robin.
 */
import { RoundRobin } from '@lockholm/base/scheduling/fair-queue';
import { isDamaged } from '../database/damage.ts';
import type { Rows, Stored } from '../database/rows-contract.ts';
import { dueTimeOf, idBefore, type JobRecord, jobTable, kindPrefix } from './job-record.ts';

type Job = Stored<JobRecord>;

const FIRST_PAGE = 32;
const PAGE = 500;
/** A lane keeps at most this many jobs in memory. */
const LANE_JOBS = 1000;
/** A long backlog is reread in full only every few polls, so that a poll reads this many rows on average. */
const ROWS_PER_POLL = 256;
/**
 * The other polls read only the newest jobs. Their ranges overlap, because a job may be committed slightly
 * after its due time.
 */
const OVERLAP_MS = 2000;

/**
 * Yields the jobs of a kind that became due from `since` to `now`, earliest first. Jobs whose database rows
 * are damaged are skipped until they are repaired.
 */
export async function* jobsDueAt(rows: Rows, kind: string, now: number, since = 0): AsyncGenerator<Job> {
  for (let range = { after: idBefore(kind, since), limit: FIRST_PAGE }; ; ) {
    const page = await rows.scanPastDamage(jobTable, kindPrefix(kind), range);
    for (const job of page) if (!isDamaged(job) && dueTimeOf(job.id) <= now) yield job;
    const after = page[range.limit - 1]?.id;
    if (after === undefined || dueTimeOf(after) > now) return;
    range = { after, limit: PAGE };
  }
}

/** An in-memory queue of the due jobs, which is refreshed from the job table at each poll. */
export class DueJobs {
  readonly #rows: Rows;
  readonly #lanes = new RoundRobin<string>();
  /**
   * The queued jobs as they were last read, by row id. The value is undefined if the last full read missed
   * the job.
   */
  readonly #jobs = new Map<string, Job | undefined>();
  /** How many jobs the last full read found, and how many of them it did not want. */
  #backlog = { all: 0, unwanted: 0 };
  #pollsSinceFullRead = 0;
  #readAt = 0;

  constructor(rows: Rows) {
    this.#rows = rows;
  }

  /** Reads the due jobs of these kinds, and queues those that pass `isWanted`. Call it at each poll. */
  async refresh(kinds: readonly string[], now: number, isWanted: (job: Job) => boolean): Promise<void> {
    // Unwanted jobs, such as those of a suspended account, remain a backlog when the lanes are empty.
    const backlog = this.#lanes.size === 0 ? this.#backlog.unwanted : this.#backlog.all;
    this.#pollsSinceFullRead += 1;
    const readsAll = this.#pollsSinceFullRead * ROWS_PER_POLL > backlog;
    const since = readsAll ? 0 : Math.max(0, Math.floor(this.#readAt - OVERLAP_MS));
    if (readsAll) for (const id of this.#jobs.keys()) this.#jobs.set(id, undefined);
    const found = { all: 0, unwanted: 0 };
    for (const kind of kinds)
      for await (const job of jobsDueAt(this.#rows, kind, now, since)) {
        found.all += 1;
        if (isWanted(job)) this.#add(job);
        else found.unwanted += 1;
      }
    this.#readAt = now;
    if (!readsAll) return;
    this.#backlog = found;
    this.#pollsSinceFullRead = 0;
  }

  /**
   * Dequeues the first job of the next lane whose job can start. The row may have changed since it was read.
   */
  take(canStart: (job: Job) => boolean): Job | undefined {
    for (;;) {
      const id = this.#lanes.take((_, first) => {
        const job = this.#jobs.get(first);
        return job === undefined || canStart(job);
      });
      if (id === undefined) return undefined;
      const job = this.#jobs.get(id);
      this.#jobs.delete(id);
      if (job !== undefined) return job;
    }
  }

  #add(job: Job): void {
    const lane = `${job.value.payload.account} ${job.value.kind}`;
    if (!this.#jobs.has(job.id)) {
      if (this.#lanes.sizeOf(lane) >= LANE_JOBS) return;
      this.#lanes.add(lane, job.id);
    }
    this.#jobs.set(job.id, job);
  }
}
