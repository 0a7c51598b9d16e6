/**
 * Runs durable jobs when they are due: at least once, one run of a job at a time, and again after a failure or a
 * restart. Handlers MUST be idempotent, and MUST check whether their work is still wanted.
 */

import type { Clock } from '../../core/clock.ts';
import type { Json } from '../../core/json.ts';
import { repeat } from '../../core/repeat.ts';
import { exponentialBackoff } from '../../core/retry.ts';
import { errorOrigin, type Log } from '../../wire/process-log.ts';
import type { JobStatus } from '../database/nodes.ts';
import type { Rows, Stored } from '../database/rows-contract.ts';
import { type ClockDoubt, type ClockGuard, explainDoubt, needsOperator, pausedUntil } from './clock-guard.ts';
import { JobLease } from './job-lease.ts';
import {
  dueTimeOf,
  type JobRecord,
  type JobRequest,
  jobTable,
  kindPrefix,
  MAX_PAUSE_MS,
} from './job-record.ts';

export { type JobRequest, schedule } from './job-record.ts';

export interface JobContext {
  /** The progress of an earlier run; null in the first. */
  readonly cursor: Json;
  /**
   * The clock reading at which the job was found due. A destructive handler MUST use only this time (clock-guard.ts).
   */
  readonly now: number;
  /** Aborts when the runner stops or has lost the job. The handler should then throw soon. */
  readonly signal: AbortSignal;
  /** Durably stores the cursor from which a later run resumes. */
  progress(cursor: Json): Promise<void>;
}

export interface JobHandler {
  /**
   * Whether the job cannot be undone. Such a job pauses after a jump of the clock. With `retention`, it waits for as long
   * as the clock is in doubt.
   */
  readonly destructive: boolean | 'retention';
  /** If it is set, a runner runs one job of this kind at a time, so that long jobs leave slots for the others. */
  readonly isSerial?: true;
  run(job: JobRequest, context: JobContext): Promise<void>;
}

export interface JobRunnerOptions {
  readonly rows: Rows;
  readonly clock: Clock;
  /** Keyed by kind. */
  readonly handlers: Readonly<Record<string, JobHandler>>;
  readonly guard: ClockGuard;
  readonly log: Log;
  /** Unique among running processes, and the same after a restart, so that a runner resumes its own jobs at once. */
  readonly owner: string;
  /** Jobs whose payload names a suspended account wait. */
  readonly isSuspended?: (account: string) => boolean;
  /** Brings the cache up to date before a job runs, because another node may just have scheduled it. */
  readonly beforeRun?: (() => Promise<unknown>) | undefined;
  readonly pollMs?: number;
  readonly leaseMs?: number;
  readonly concurrency?: number;
}

const PAGE = 32;
const retryAfter = exponentialBackoff(1000, MAX_PAUSE_MS);

/**
 * A job can kill its process, for example by using too much memory. Resumed at once, it would do so in a loop, and no call
 * would be served. A kill, a power cut or a lost term leaves the same trace, so a job resumes at once this often, and then waits.
 */
const INNOCENT_CRASHES = 2;
const pauseAfterCrashes = exponentialBackoff(30_000, MAX_PAUSE_MS);

/** Polls for due jobs and runs each under a lease. Failures are retried with exponential backoff of up to an hour. */
export class JobRunner {
  readonly #options: JobRunnerOptions & { readonly leaseMs: number };
  readonly #pollMs: number;
  readonly #concurrency: number;
  readonly #running = new Map<string, { readonly lease: JobLease; readonly ended: Promise<void> }>();
  /** The kind of each job whose last run failed, by kind, due time and id. A retry keeps these three. */
  readonly #failing = new Map<string, string>();
  #doubt: ClockDoubt | undefined;
  #held: readonly string[] = [];
  #stopPolling: (() => void) | undefined;
  #pass: Promise<void> | undefined;
  #stopped = false;

  constructor(options: JobRunnerOptions) {
    this.#options = { ...options, leaseMs: options.leaseMs ?? 30_000 };
    this.#pollMs = options.pollMs ?? 1000;
    this.#concurrency = options.concurrency ?? 4;
  }

  start(): void {
    this.#stopPolling = repeat(this.#pollMs, () => this.poll(), { startsNow: true, keepsAlive: true });
  }

  /** Starts the jobs that are due, up to the limit of concurrent ones. */
  poll(): Promise<void> {
    if (this.#stopped) return Promise.resolve();
    this.#pass ??= this.#beginDue()
      .catch((error: unknown) => this.#options.log('jobs-not-read', errorOrigin(error)))
      .finally(() => {
        this.#pass = undefined;
      });
    return this.#pass;
  }

  /** Aborts running handlers and waits for them. Unfinished jobs run again after the next start. */
  async stop(): Promise<void> {
    this.#stopped = true;
    this.#stopPolling?.();
    await this.#pass;
    for (const { lease } of this.#running.values()) lease.stop('the server stops');
    await this.idle();
  }

  /** Resolves when nothing runs. */
  async idle(): Promise<void> {
    while (this.#running.size > 0) await Promise.all([...this.#running.values()].map(({ ended }) => ended));
  }

  status(): JobStatus {
    const clock = this.#held.length > 0 ? 'held' : this.#doubt ? 'doubted' : 'trusted';
    const failing = this.#failing.size > 0 && { failing: [...new Set(this.#failing.values())] };
    const status = { running: this.#running.size, clock, held: this.#held, ...failing } as const;
    if (this.#doubt === undefined) return status;
    const message = explainDoubt(this.#doubt);
    return { ...status, message, ...(needsOperator(this.#doubt) && { needsOperator: true }) };
  }

  async #beginDue(): Promise<void> {
    const now = this.#options.clock.now();
    this.#doubt = await this.#options.guard.check(now);
    const isPaused = this.#doubt !== undefined && now < pausedUntil(this.#doubt);
    const held: string[] = [];
    for (const [kind, handler] of Object.entries(this.#options.handlers)) {
      const waits = handler.destructive === 'retention' ? this.#doubt : handler.destructive && isPaused;
      if (!waits) await this.#beginKind(kind, handler, now);
      else if ((await this.#due(kind, now, undefined, 1)).length > 0) held.push(kind);
    }
    const newlyHeld = held.filter((kind) => !this.#held.includes(kind));
    this.#held = held;
    if (this.#doubt && newlyHeld.length > 0)
      this.#options.log('jobs-held', { kinds: newlyHeld.join(' '), message: explainDoubt(this.#doubt) });
  }

  async #beginKind(kind: string, handler: JobHandler, now: number): Promise<void> {
    for (let after: string | undefined; ; ) {
      const page = await this.#due(kind, now, after, PAGE);
      for (const stored of page) {
        if (this.#running.size >= this.#concurrency || this.#stopped) return;
        if (handler.isSerial && this.#running.keys().some((id) => id.startsWith(kindPrefix(kind)))) return;
        if (this.#isAvailable(stored)) this.#begin(stored, handler, now);
      }
      if (page.length < PAGE) return;
      after = page.at(-1)?.id;
    }
  }

  async #due(
    kind: string,
    now: number,
    after: string | undefined,
    limit: number,
  ): Promise<readonly Stored<JobRecord>[]> {
    const page = { limit, ...(after !== undefined && { after }) };
    const found = await this.#options.rows.scan(jobTable, kindPrefix(kind), page);
    const end = found.findIndex(({ id }) => dueTimeOf(id) > now);
    return end === -1 ? found : found.slice(0, end);
  }

  #isAvailable({ id, value: { lease, payload, crashes = 0 } }: Stored<JobRecord>): boolean {
    // The jobs that ran beside the guilty one have its count. They run one at a time, so that the innocent ones finish.
    if (
      crashes > INNOCENT_CRASHES &&
      this.#running.values().some((one) => one.lease.crashes > INNOCENT_CRASHES)
    )
      return false;
    if (this.#running.has(id) || this.#options.isSuspended?.(String(payload.account))) return false;
    return lease === null || lease.owner === this.#options.owner || lease.until <= this.#options.clock.now();
  }

  #begin(stored: Stored<JobRecord>, handler: JobHandler, now: number): void {
    const lease = new JobLease(stored, this.#options);
    const ended = this.#run(lease, handler, now).then((done) => {
      this.#running.delete(stored.id);
      // Another job can start now. After a failure, the next poll is soon enough.
      if (done) setImmediate(() => void this.poll());
    });
    this.#running.set(stored.id, { lease, ended });
  }

  /** Returns whether the job is done. Never rejects. */
  async #run(lease: JobLease, handler: JobHandler, now: number): Promise<boolean> {
    const { kind, id, due, failures } = lease.record;
    const name = `${kind}/${due}/${id}`;
    const logFailure = (event: string) => (error: unknown) =>
      this.#options.log(event, { kind, id, failures, ...errorOrigin(error) });
    const excess = lease.crashes - INNOCENT_CRASHES;
    if (excess > 0) this.#failing.set(name, kind);
    if (excess > 0 && lease.hasJustCrashed) {
      this.#options.log('job-failed', {
        kind,
        id,
        reason: `${lease.crashes} runs in a row were cut off, perhaps by a crash`,
      });
      await lease.retry(now + pauseAfterCrashes(excess)).catch(logFailure('job-not-given-back'));
      return false;
    }
    try {
      await lease.hold();
      await this.#options.beforeRun?.();
    } catch (error) {
      // Another runner took the job, or the store cannot be written. The next poll reads the row again.
      if (!lease.signal.aborted) logFailure('job-not-begun')(error);
      return false;
    }
    const stopRenewing = repeat(this.#renewMs(), () =>
      lease.hold().catch(logFailure('job-lease-not-renewed')),
    );
    try {
      await handler.run(lease.record, {
        cursor: lease.record.cursor,
        now,
        signal: lease.signal,
        progress: (cursor) => lease.progress(cursor),
      });
      stopRenewing();
      await lease.done();
      this.#failing.delete(name);
      return true;
    } catch (error) {
      stopRenewing();
      // A job that was interrupted by a stop resumes at the next start, so that is not a failure.
      if (!(this.#stopped && lease.signal.aborted)) logFailure('job-failed')(error);
      if (!lease.signal.aborted) this.#failing.set(name, kind);
      await this.#releaseOrRetry(lease).catch(logFailure('job-not-given-back'));
      return false;
    }
  }

  async #releaseOrRetry(lease: JobLease): Promise<void> {
    if (this.#stopped) await lease.release();
    else if (!lease.signal.aborted)
      await lease.retry(this.#options.clock.now() + retryAfter(lease.record.failures + 1));
  }

  #renewMs(): number {
    return Math.max(1, Math.floor(this.#options.leaseMs / 3));
  }
}
