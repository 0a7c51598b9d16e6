/**
 * Runs durable jobs when they are due: at least once, one run of a job at a time, and again after a failure
 * or a restart. Handlers MUST be idempotent, and MUST check whether their work is still needed.
 */

import type { Clock } from '@lockholm/base/clock';
import { repeat } from '@lockholm/base/scheduling/repeat';
import { exponentialBackoff } from '@lockholm/base/scheduling/retry';
import type { Json } from '@lockholm/base/text/json';
import { errorOrigin, type Log } from '@lockholm/base/wire/process-log';
import type { JobStatus } from '../database/nodes.ts';
import type { Rows, Stored } from '../database/rows-contract.ts';
import { type ClockDoubt, type ClockGuard, explainDoubt, needsOperator, pausedUntil } from './clock-guard.ts';
import { DueJobs, jobsDueAt } from './due-jobs.ts';
import { JobLease } from './job-lease.ts';
import { dueTimeOf, type JobRecord, type JobRequest, MAX_PAUSE_MS } from './job-record.ts';

export { type JobRequest, schedule } from './job-record.ts';

export interface JobContext {
  /** The cursor that an earlier run stored with `progress`, or null in the first run. */
  readonly cursor: Json;
  /**
   * The clock reading at which the job was found due. A destructive handler MUST use only this time
   * (clock-guard.ts).
   */
  readonly now: number;
  /** Aborts when the runner stops or has lost the job. The handler should then throw soon. */
  readonly signal: AbortSignal;
  /** Durably stores the cursor from which a later run resumes. */
  progress(cursor: Json): Promise<void>;
}

/** The code for one kind of job. If `run` rejects, the job is retried later. */
export interface JobHandler {
  /**
   * Whether the job's effect cannot be undone.
   * - `true`: the job waits during the pause after a clock jump (clock-guard.ts), and until
   *   the database is known not to be older than its backup.
   * - `needs-trust`: the job waits for as long as the clock is in doubt, but does not wait for the backup.
   */
  readonly destructive: boolean | 'needs-trust';
  /** If set, only one job of this kind runs at a time, so that long jobs leave capacity for other kinds. */
  readonly isSerial?: true;
  /**
   * If set, the job is the operator's work on an account, and the operator's suspension does not delay it.
   */
  readonly isOperatorWork?: true;
  run(job: JobRequest, context: JobContext): Promise<void>;
}

export interface JobRunnerOptions {
  readonly rows: Rows;
  readonly clock: Clock;
  /** The handler for each kind of job. */
  readonly handlers: Readonly<Record<string, JobHandler>>;
  readonly guard: ClockGuard;
  readonly log: Log;
  /**
   * The runner's name in leases. It is unique among running processes and stays the same after a restart, so
   * that a runner can resume its own jobs at once.
   */
  readonly owner: string;
  /** Whether an account is suspended. The jobs of a suspended account wait. */
  readonly isSuspended?: (account: string) => boolean;
  /** Like `isSuspended`, but without the operator's suspension. It applies to `isOperatorWork`. */
  readonly awaitsRecovery?: (account: string) => boolean;
  /** Whether the destructive jobs of an account wait, so that the account can still cancel them. */
  readonly areDeletionsHeld?: (account: string) => boolean;
  /**
   * Whether the backup repository is known not to be ahead of the database. Until then, the backup may hold a
   * later state in which a deletion was cancelled, so destructive jobs wait.
   */
  readonly isCompared?: () => Promise<boolean>;
  /** Brings the cache up to date before a job runs, because another node may just have scheduled it. */
  readonly beforeRun?: (() => Promise<unknown>) | undefined;
  readonly pollMs?: number;
  readonly leaseMs?: number;
  readonly concurrency?: number;
}

const retryAfter = exponentialBackoff(1000, MAX_PAUSE_MS);

/**
 * The number of crashes after which a job still resumes at once. After more, it backs off, because a job that
 * kills its process (for example by using too much memory) would otherwise cause a crash loop. A few crashes
 * are tolerated because a kill, a power cut or a change of leader looks the same.
 */
const TOLERATED_CRASHES = 2;
const pauseAfterCrashes = exponentialBackoff(30_000, MAX_PAUSE_MS);

/**
 * Polls for due jobs and runs each under a lease. Failures are retried with exponential backoff of up to an
 * hour.
 */
export class JobRunner {
  readonly #options: JobRunnerOptions & { readonly leaseMs: number };
  readonly #pollMs: number;
  readonly #concurrency: number;
  readonly #running = new Map<string, { readonly lease: JobLease; readonly ended: Promise<void> }>();
  /**
   * The jobs whose last run failed. It maps `<kind>/<due>/<id>`, which a retry does not change, to the kind.
   */
  readonly #failing = new Map<string, string>();
  readonly #due: DueJobs;
  /** Set while the system clock is not trusted, after a jump. */
  #doubt: ClockDoubt | undefined;
  #isCompared = false;
  /** The kinds of jobs that are due, but are held back. */
  #held: readonly string[] = [];
  #stopPolling: (() => void) | undefined;
  #pass: Promise<void> | undefined;
  #stopped = false;

  constructor(options: JobRunnerOptions) {
    this.#options = { ...options, leaseMs: options.leaseMs ?? 30_000 };
    this.#pollMs = options.pollMs ?? 1000;
    this.#concurrency = options.concurrency ?? 4;
    this.#due = new DueJobs(options.rows);
  }

  start(): void {
    this.#stopPolling = repeat(this.#pollMs, () => this.poll(), { startsNow: true, keepsAlive: true });
  }

  /** Starts the jobs that are due, up to the concurrency limit. */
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
    const clock = this.#doubt === undefined ? 'trusted' : this.#held.length > 0 ? 'held' : 'doubted';
    const failing = this.#failing.size > 0 && { failing: [...new Set(this.#failing.values())] };
    const status = { running: this.#running.size, clock, held: this.#held, ...failing } as const;
    if (this.#doubt === undefined) return status;
    const message = explainDoubt(this.#doubt);
    return { ...status, message, ...(needsOperator(this.#doubt) && { needsOperator: true }) };
  }

  async #beginDue(): Promise<void> {
    const now = this.#options.clock.now();
    this.#doubt = await this.#options.guard.check(now);
    const { rows, handlers, isCompared } = this.#options;
    this.#isCompared ||= isCompared === undefined || (await isCompared());
    const kinds = Object.keys(handlers).filter((kind) => !this.#isHeld(kind, now));
    if (this.#hasFreeSlot) await this.#due.refresh(kinds, now, (job) => this.#isAvailable(job));
    while (this.#hasFreeSlot) {
      const job = this.#due.take((each) => this.#canStart(each, now));
      if (job === undefined) break;
      if (this.#isAvailable(job)) this.#begin(job, handlers[job.value.kind] as JobHandler, now);
    }
    const held: string[] = [];
    for (const kind of Object.keys(handlers))
      if (this.#isHeld(kind, now) && !(await jobsDueAt(rows, kind, now).next()).done) held.push(kind);
    const newlyHeld = held.filter((kind) => !this.#held.includes(kind));
    this.#held = held;
    if (this.#doubt && newlyHeld.length > 0)
      this.#options.log('jobs-held', { kinds: newlyHeld.join(' '), message: explainDoubt(this.#doubt) });
  }

  get #hasFreeSlot(): boolean {
    return this.#running.size < this.#concurrency && !this.#stopped;
  }

  #isHeld(kind: string, now: number): boolean {
    const destructive = this.#options.handlers[kind]?.destructive;
    if (destructive === true && !this.#isCompared) return true;
    if (this.#doubt === undefined) return false;
    return destructive === 'needs-trust' || (destructive === true && now < pausedUntil(this.#doubt));
  }

  /**
   * Whether a queued job may start now. The clock is checked again, because the job may have been read at an
   * earlier poll. No single account may use all of the slots.
   */
  #canStart({ id, value: { kind, payload } }: Stored<JobRecord>, now: number): boolean {
    if (dueTimeOf(id) > now || this.#isHeld(kind, now)) return false;
    const running = [...this.#running.values()].map(({ lease }) => lease.record);
    if (this.#options.handlers[kind]?.isSerial && running.some((job) => job.kind === kind)) return false;
    const own = running.filter((job) => job.payload.account === payload.account).length;
    return payload.account === undefined || own < Math.max(1, this.#concurrency - 1);
  }

  #isAvailable({ id, value: { kind, lease, payload, crashes = 0 } }: Stored<JobRecord>): boolean {
    // Jobs that ran at the same time as a crashing job have the same crash count. Run such jobs one at a
    // time, so that the harmless ones can finish.
    if (
      crashes > TOLERATED_CRASHES &&
      this.#running.values().some((one) => one.lease.crashes > TOLERATED_CRASHES)
    )
      return false;
    if (this.#running.has(id) || this.#waitsForAccount(kind, String(payload.account))) return false;
    return lease === null || lease.owner === this.#options.owner || lease.until <= this.#options.clock.now();
  }

  #waitsForAccount(kind: string, account: string): boolean {
    const { handlers, isSuspended, awaitsRecovery, areDeletionsHeld } = this.#options;
    if (handlers[kind]?.isOperatorWork) return awaitsRecovery?.(account) === true;
    return Boolean(isSuspended?.(account) || (handlers[kind]?.destructive && areDeletionsHeld?.(account)));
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

  /** Runs a job under its lease, and returns whether the job is done. Never rejects. */
  async #run(lease: JobLease, handler: JobHandler, now: number): Promise<boolean> {
    const { kind, id, due, failures } = lease.record;
    const name = `${kind}/${due}/${id}`;
    const logFailure = (event: string) => (error: unknown) =>
      this.#options.log(event, { kind, id, failures, ...errorOrigin(error) });
    const excess = lease.crashes - TOLERATED_CRASHES;
    if (excess > 0) this.#failing.set(name, kind);
    if (excess > 0 && lease.hasJustCrashed) {
      this.#options.log('job-failed', {
        kind,
        id,
        reason: `${lease.crashes} runs in a row were interrupted, perhaps by a crash`,
      });
      await lease.retry(now + pauseAfterCrashes(excess)).catch(logFailure('job-not-given-back'));
      return false;
    }
    try {
      await lease.hold();
      await this.#options.beforeRun?.();
    } catch (error) {
      // Another runner took the job, or the database cannot be written. The next poll reads the row again.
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
