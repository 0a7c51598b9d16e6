/**
 * Keeps a backup repository up to date, and decides how long calls and removals wait for it.
 *
 * A timer starts recovery points, captures (frozen copies) of volumes, and maintenance. A call that must be
 * backed up before it is answered starts a point at once with `save`, and concurrent calls share that point.
 *
 * A repository can fail or hang, and that must not stop the server. So a wait ends after a few seconds
 * without progress, or at its deadline (deadlines.ts). No call waits while the repository is down. A failure
 * ends the session, which is the open repository with its cached state (session.ts). The timer then opens a
 * new one, which catches up.
 */

import { setTimeout as delay } from 'node:timers/promises';
import { messageOf } from '@lockholm/base/errors';
import { assertDefined } from '@lockholm/base/ids';
import { coalesceRuns } from '@lockholm/base/scheduling/coalesce-runs';
import { repeat } from '@lockholm/base/scheduling/repeat';
import { retry } from '@lockholm/base/scheduling/retry';
import { TaskQueue } from '@lockholm/base/scheduling/task-queue';
import { isDatabaseDown } from '@lockholm/platform/database/contract';
import type { RepairedFile } from '../copies/contract.ts';
import { BackupError, FileDamage } from '../errors.ts';
import { accessThrough, type RepositoryProcess, repositoryProcess } from '../repository/access.ts';
import type { Archive } from '../repository/archive.ts';
import type { PointRange } from '../repository/histories.ts';
import type { RecoveryPoint } from '../repository/recovery-point.ts';
import type { RepositoryAccess } from '../repository/removals.ts';
import { isRefusedWrite } from '../repository/reserve.ts';
import { type Backup, type BackupState, type BackupWriter, POINT_IS_WAITING } from './backup.ts';
import type { ContinuousParts } from './continuous-parts.ts';
import { KnownDamage } from './damage.ts';
import { LateChanges, LONG_WAIT_MS, limitOf, type SaveWait, STALL_MS } from './deadlines.ts';
import { drainingWriter } from './drain.ts';
import { readNewest } from './rollback-check.ts';
import type { BackupSession } from './session.ts';
import { freeFullRepository, openSession } from './session.ts';

const POINT_EVERY_MS = 5000;
const MAINTAIN_EVERY_MS = 600_000;
const RETRY_MS = 1000;
/**
 * How long startup waits for the comparison with the repository. After that the server serves a state that
 * may be outdated, so startup waits longer than a call does.
 */
const START_WAIT_MS = 300_000;
const POLL_MS = 250;

/**
 * Whether the next session can continue at once, as it can after a failover of the database, or damage to the
 * last recovery point.
 */
const isTransient = (error: unknown): boolean => isDatabaseDown(error) || error instanceof FileDamage;

/**
 * The `Backup` of the process that writes the repository: a single server, or the leader of a
 * high-availability cluster.
 */
export class ContinuousBackup implements Backup {
  readonly #parts: ContinuousParts;
  readonly #repositoryProcess: RepositoryProcess;
  readonly #damage: KnownDamage;
  readonly #maintenance = new TaskQueue();
  /** Writes a recovery point that begins after the call. Concurrent calls share one point. */
  readonly #writePoint = coalesceRuns(() => this.#writeNextPoint());
  /** Retries all losses, and then runs the maintenance, whose snapshot repairs the known damage. */
  readonly #maintainForRepair = coalesceRuns(() =>
    this.#inTerm(() => this.#retryAllLosses().then(() => this.maintain(false))),
  );
  /** The changes whose callers stopped waiting before they were backed up. */
  readonly #lateChanges = new LateChanges();
  /** Counts the attempts to write a recovery point. `#lateChanges` identifies a change by this count. */
  #pointsBegun = 0n;
  /** The number of calls that are waiting for a recovery point. */
  #waitingCalls = 0;
  /** Aborts the work of the current session. Each session has its own controller. */
  #abort = new AbortController();
  /** The current session, which may still be opening. Undefined after a failure. */
  #opening: Promise<BackupSession> | undefined;
  /** The last session that has opened. It stays set after a failure. */
  #session: BackupSession | undefined;
  /** Stops the timer. Undefined until `start` is called. */
  #stopPolling: (() => void) | undefined;
  /** The work that is freeing space in a full repository. No session opens until it has settled. */
  #freeing: Promise<unknown> | undefined;
  /** Resolves when the latest call of `repair` has ended. */
  #repairing: Promise<unknown> = Promise.resolve();
  /** Whether the last session ended with a refused write. */
  #isFull = false;
  #isStopped = false;
  /** Whether the next recovery point is written with a snapshot. */
  #wantsSnapshot = false;
  /** Whether the last `#retryLosses` found a snapshot due, and so has started the maintenance. */
  #isSnapshotDue = false;
  /** Set if the next recovery point is written for `writeLastPoint`. */
  #lastPointRequest: { readonly isFinal: boolean } | undefined;
  // The schedule of `#tick`, by `performance.now`. A time of 0 starts the task at the next tick.
  #lastCapture = Number.NEGATIVE_INFINITY;
  #nextPoint = 0;
  #nextLossRetry = 0;
  #nextMaintenance = 0;
  #maintenanceRetryMs = RETRY_MS;
  /** The last failure. It is cleared only when both the recovery points and their content have caught up. */
  #failure: { readonly problem: string; readonly isWaiting: boolean; readonly since: number } | undefined;
  #maintenanceFailure: string | undefined;
  /** Whether no recovery point was written since the last failure. */
  #isDown = false;
  /** One function for each pending wait, which ends it if it has timed out. */
  readonly #waitChecks = new Set<(isDiskNearlyFull: boolean) => void>();

  constructor(parts: ContinuousParts) {
    this.#parts = parts;
    this.#repositoryProcess = repositoryProcess(parts);
    this.#damage = new KnownDamage(parts.source);
  }

  get state(): BackupState {
    const { problem } = this;
    const waiting = this.#failure?.isWaiting &&
      !this.#isStalled && { isWaiting: true, since: this.#failure.since };
    const trouble = problem !== undefined && { problem, ...waiting };
    return { ...trouble, incomplete: 0, ...this.#session?.describe() };
  }

  get writer(): BackupWriter | undefined {
    if (this.#stopPolling === undefined || this.#isStopped) return undefined;
    const draining = drainingWriter({
      session: () => this.#session,
      open: () => this.#open(),
      repaired: () => this.#repairing,
      run: (work) => this.#inTerm(work),
      writePoint: (last) => {
        this.#lastPointRequest = last ?? this.#lastPointRequest;
        return this.#writePoint();
      },
    });
    return Object.assign(draining, {
      removeAbandoned: (range: PointRange) =>
        this.#inTerm(() => this.#maintenance.run(async () => (await this.#open()).removeAbandoned(range))),
    });
  }

  get hasLateChanges(): boolean {
    return this.#lateChanges.exist;
  }

  /** Whether calls do not wait, because the repository has failed. */
  get isDown(): boolean {
    return this.#isDown || this.#isStalled;
  }

  get problem(): string | undefined {
    return this.#isStalled ? 'it does not respond' : (this.#failure?.problem ?? this.#maintenanceFailure);
  }

  /** Whether the repository's process has made no progress for too long. */
  get #isStalled(): boolean {
    return this.#repositoryProcess.silentMs > STALL_MS;
  }

  /** Whether a wait for the repository can succeed now. */
  get #isAvailable(): boolean {
    return this.#stopPolling !== undefined && !this.isDown && !this.#isStopped && !this.#parts.isClosed();
  }

  /** Starts writing. Resolves when the repository was compared with the server, or proved unavailable. */
  async start(): Promise<void> {
    this.#stopPolling ??= repeat(POLL_MS, () => this.#tick());
    await this.#wait(() => this.#open(), { limitMs: START_WAIT_MS });
  }

  /**
   * Writes a last recovery point, and stops. Any content that is still pending is copied after the next
   * start.
   */
  async stop(): Promise<void> {
    await Promise.race([this.#save('long'), delay(STALL_MS, undefined, { ref: false })]);
    this.#isStopped = true;
    this.#stopPolling?.();
    this.#abort.abort(new Error('the server stopped'));
    this.#repositoryProcess.kill();
    for (const check of this.#waitChecks) check(false);
  }

  /** Returns the newest recovery point, without writing to the repository. */
  peek(): Promise<Archive<RecoveryPoint> | undefined> {
    return this.read((repository) => readNewest(repository, this.#parts.source));
  }

  read<T>(work: (repository: RepositoryAccess) => Promise<T>): Promise<T> {
    return work(accessThrough(this.#repositoryProcess, new AbortController().signal));
  }

  save(wait: SaveWait = 'long'): Promise<boolean> {
    this.#waitingCalls += 1;
    return this.#save(wait).finally(() => {
      this.#waitingCalls -= 1;
    });
  }

  async #save(wait: SaveWait): Promise<boolean> {
    const { briefWaitMs, idleMs } = this.#parts.source.deployment;
    const began = performance.now();
    // The next point to begin is the first that is sure to have the caller's changes.
    const neededPoint = this.#pointsBegun + 1n;
    const limitMs = wait === 'brief' && this.#lateChanges.isOverdue ? 0 : limitOf(wait, briefWaitMs);
    const write = () => retry(this.#writePoint, { isTransient, attempts: 5, pauseMs: POLL_MS });
    if (await this.#wait(write, { idleMs, limitMs })) return true;
    if (performance.now() - began >= limitMs) this.#lateChanges.add(neededPoint);
    else if (this.#isAvailable) this.#setProblem(POINT_IS_WAITING, { isWaiting: true });
    return false;
  }

  /** Starts a recovery point soon. */
  wake(): void {
    if (!this.#isDown) this.#nextPoint = 0;
  }

  /** Returns whether the repository accepts writes now. */
  probe(): Promise<boolean> {
    return this.#wait(() => this.#withSession((session) => session.probe()));
  }

  /**
   * Returns whether the server has been compared with the repository, and is not behind it. A session opens
   * only if the server has the newest recovery point.
   */
  async isCompared(): Promise<boolean> {
    if (this.#session === undefined) await this.#wait(() => this.#open());
    return this.#session !== undefined;
  }

  /**
   * Returns whether deleted content may be removed. It first waits until pending content is copied, or the
   * data disk is nearly full.
   */
  async mayRemove(): Promise<boolean> {
    // Wait without a deadline. No call waits for this, and a deadline could only remove content that the
    // backup still needs.
    const copied = async () => (await this.#open()).writer.copied();
    await this.#wait(copied, { needsSpace: true, limitMs: Number.POSITIVE_INFINITY });
    // If the repository has not been compared yet, this server may be outdated, and a later state may need
    // the content in a bucket or on a host. Local files may still be removed, so that a full disk can be
    // freed.
    const { bucket, deployment } = this.#parts.source;
    if (this.#session === undefined && (!deployment.hasOwnContent || bucket !== undefined)) return false;
    return !this.#isStopped && !this.#parts.isClosed();
  }

  async prune(allowsIncomplete = false): Promise<number> {
    await this.maintain(true, allowsIncomplete);
    return assertDefined(this.#session?.snapshots().at(-1), 'snapshot').time;
  }

  async repair(names: readonly string[]): Promise<readonly RepairedFile[]> {
    if (this.writer === undefined) throw new BackupError('unavailable', 'the backup is not running');
    for (const name of names) this.#damage.add(name);
    this.#damage.mayBeRepaired = true;
    const repairing = this.#maintainForRepair();
    this.#repairing = Promise.allSettled([repairing]);
    await repairing;
    return names.map((name) => this.#damage.outcomeOf(name));
  }

  /**
   * Takes a snapshot if one is due, and prunes old recovery points. With `now`, only a new snapshot is kept.
   * If the repository refuses a write, it frees space and tries again.
   */
  maintain(now: boolean, allowsIncomplete = false): Promise<void> {
    const writePoint = (withSnapshot: boolean): Promise<void> => {
      this.#wantsSnapshot ||= withSnapshot;
      return this.#writePoint();
    };
    const run = async () => {
      // Maintenance needs a current recovery point. If the last point is damaged, the first attempt ends the
      // session, and the second begins a new chain.
      await retry(this.#writePoint, {
        isTransient: (error) => error instanceof FileDamage,
        attempts: 2,
        pauseMs: 0,
      });
      await (await this.#open()).maintain(writePoint, now, allowsIncomplete);
    };
    return this.#maintenance.run(async () => {
      try {
        await run().catch(async (error: unknown) => {
          if (!isRefusedWrite(error)) throw error;
          await this.#freeSpace(error, now, allowsIncomplete).then(run);
        });
        this.#maintenanceFailure = undefined;
        this.#maintenanceRetryMs = RETRY_MS;
      } catch (error) {
        const isDamage = error instanceof BackupError && error.code === 'damaged';
        // Damage that prevents an operator's request does not count as a failure of the repository.
        if (!this.#isDown && !this.#isStopped && !this.#parts.isClosed() && !(now && isDamage)) {
          this.#maintenanceFailure = messageOf(error);
          this.#parts.log.error('the backup repository was not pruned', {
            problem: this.#maintenanceFailure,
          });
          if (!isDamage) this.#retryMaintenance();
        }
        throw error;
      }
    });
  }

  /** Ends the session after the repository has refused a write, and removes what is no longer needed. */
  #freeSpace(refusal: unknown, now: boolean, allowsIncomplete: boolean): Promise<void> {
    this.#endSession(this.#abort, refusal);
    const access = accessThrough(this.#repositoryProcess, this.#abort.signal, this.#parts.term?.confirm);
    const freeing = freeFullRepository(this.#parts, access, now, allowsIncomplete);
    this.#freeing = Promise.allSettled([freeing]);
    return freeing;
  }

  /**
   * Runs requested work as part of this node's term (its period as the leader), so that the work's commits
   * fail once the node no longer leads. A single server has no term.
   */
  #inTerm<T>(work: () => Promise<T>): Promise<T> {
    return this.#parts.term?.run(work) ?? work();
  }

  /**
   * Retries the maintenance soon, because only a successful run ends the alert, which a brief outage should
   * not prolong.
   */
  #retryMaintenance(): void {
    this.#nextMaintenance = performance.now() + this.#maintenanceRetryMs;
    this.#maintenanceRetryMs = Math.min(2 * this.#maintenanceRetryMs, MAINTAIN_EVERY_MS);
  }

  /** Ends the waits that have timed out, and starts the tasks that are due. */
  #tick(): void {
    const isDiskNearlyFull = this.#waitChecks.size > 0 && this.#parts.isDiskNearlyFull();
    for (const check of this.#waitChecks) check(isDiskNearlyFull);
    if (this.#isStalled) {
      this.#setProblem('it does not respond');
      this.#session?.writer.releaseDatabase();
      return;
    }
    if (this.#parts.isClosed()) return;
    // The tasks report their own failures, so their rejections are ignored here.
    const now = performance.now();
    if (now >= this.#nextPoint) {
      this.#nextPoint = now + POINT_EVERY_MS;
      this.#writePoint().catch(() => undefined);
      // If skipped content fits into the repository now, start the maintenance, whose snapshot copies it.
      void this.#session?.canCatchUp().then((isDue) => {
        if (isDue) this.#nextMaintenance = 0;
      });
    }
    if (now >= this.#nextLossRetry && this.#session !== undefined && !this.#isDown) {
      this.#nextLossRetry = now + POINT_EVERY_MS;
      void this.#retryLosses(this.#session);
      this.#session.settleLastCopies().catch(() => undefined);
    }
    if (now >= this.#nextMaintenance && (this.#failure === undefined || this.#isFull)) {
      this.#nextMaintenance = now + MAINTAIN_EVERY_MS;
      this.maintain(false).catch(() => undefined);
    }
    if (now >= this.#lastCapture + this.#parts.captureEveryMs() && !this.#isDown) {
      this.#lastCapture = now;
      void this.#captureVolumes();
    }
  }

  /**
   * Starts a recovery point or a snapshot if that would end a loss: content that the server could not read
   * when the backup wanted it (losses.ts).
   */
  async #retryLosses(session: BackupSession): Promise<void> {
    const isDue = session.needsSnapshot();
    if (isDue && !this.#isSnapshotDue) this.#nextMaintenance = 0;
    this.#isSnapshotDue = isDue;
    if (await session.writer.retries.findReady(false)) this.wake();
  }

  /** Ends the losses that need no snapshot. The maintenance that follows reports any failure. */
  async #retryAllLosses(): Promise<void> {
    const writer = this.#session?.writer;
    if (await writer?.retries.findReady(true)) await this.#writePoint().catch(() => undefined);
  }

  async #captureVolumes(): Promise<void> {
    const { signal } = this.#abort;
    try {
      await (await this.#open()).volumes.round(this.#writePoint);
    } catch (error) {
      if (!signal.aborted) this.#parts.log.warn('volumes were not captured for the backup', { error });
    }
  }

  /** Writes one recovery point. Only `#writePoint` calls it, so that two calls never overlap. */
  async #writeNextPoint(): Promise<void> {
    const last = this.#lastPointRequest;
    this.#lastPointRequest = undefined;
    const isClosed = this.#parts.isClosed();
    // Fail instead of returning. After a success, the caller could remove content that the last recovery
    // point still needs.
    if (isClosed && last === undefined) throw new Error('the server is handed over');
    return this.#withSession(async ({ writer, gauge }, signal) => {
      const withSnapshot = this.#wantsSnapshot;
      this.#wantsSnapshot = false;
      this.#nextPoint = performance.now() + POINT_EVERY_MS;
      const onDurable = this.#parts.beforeReadSnapshot();
      const attempt = ++this.#pointsBegun;
      const time = this.#parts.source.clock.now();
      await writer.write(withSnapshot, isClosed && last?.isFinal, this.#waitingCalls > 0);
      await onDurable();
      gauge.update(time);
      this.#lateChanges.savedUpTo(attempt);
      if (signal.aborted) return;
      this.#isDown = false;
      // Calls wait for the backup again from now on, but the problem ends only once the content is copied
      // too.
      if (this.#failure !== undefined)
        writer.copied().then(
          () => signal.aborted || this.#setProblem(undefined),
          () => undefined,
        );
    });
  }

  /** Runs `work` with the current session, and ends that session if `work` fails. */
  async #withSession(work: (session: BackupSession, signal: AbortSignal) => Promise<void>): Promise<void> {
    const opening = this.#open();
    const abort = this.#abort;
    try {
      await work(await opening, abort.signal);
    } catch (error) {
      this.#endSession(abort, error);
      throw error;
    }
  }

  /** Returns the current session, and opens one if there is none. */
  #open(): Promise<BackupSession> {
    if (this.#isStopped || this.#stopPolling === undefined)
      return Promise.reject(new Error('the backup is not running'));
    const abort = this.#abort;
    const failed = (error: unknown): void => this.#endSession(abort, error);
    this.#opening ??= (async () => {
      try {
        await this.#freeing;
        const access = accessThrough(this.#repositoryProcess, abort.signal, this.#parts.term?.confirm);
        this.#session = await openSession(this.#parts, access, failed, this.#damage);
        // An idle server writes no recovery point, so it takes a probe to find out whether an outage is over.
        await this.#session.probe();
        return this.#session;
      } catch (error) {
        failed(error);
        throw error;
      }
    })();
    return this.#opening;
  }

  /** Ends the session that `abort` belongs to because of `error`, unless that session has ended already. */
  #endSession(abort: AbortController, error: unknown): void {
    if (abort.signal.aborted) return;
    abort.abort(error);
    this.#abort = new AbortController();
    this.#opening = undefined;
    this.#isDown ||= !isTransient(error);
    if (error instanceof FileDamage) this.#nextMaintenance = 0;
    this.#isFull = isRefusedWrite(error);
    this.#lastCapture = Number.NEGATIVE_INFINITY;
    this.#nextPoint = performance.now() + RETRY_MS;
    this.#setProblem(messageOf(error));
    if (error instanceof BackupError && error.code === 'behind') this.#parts.behind(error);
  }

  /** Sets or clears the problem in the status, and logs when a problem begins or ends. */
  #setProblem(problem: string | undefined, { isWaiting = false } = {}): void {
    const { log, path } = this.#parts;
    if (problem !== undefined && this.#failure === undefined)
      log.error('the backup cannot continue', { path, problem });
    if (problem === undefined && this.#failure !== undefined) {
      log.info('the backup repository has caught up', { path });
      // Maintenance may have mistaken the outage for damage. Run it again now, to end that alert.
      if (this.#maintenanceFailure !== undefined) this.#nextMaintenance = 0;
    }
    const since = this.#failure?.since ?? this.#parts.source.clock.now();
    this.#failure = problem === undefined ? undefined : { problem, isWaiting, since };
  }

  /**
   * Waits for the work, and returns whether it succeeded. Returns false if the repository fails, makes no
   * progress for `idleMs`, or needs more than `limitMs`. With `needsSpace`, it also returns false if the data
   * disk is nearly full.
   */
  async #wait(
    work: () => Promise<unknown>,
    { needsSpace = false, idleMs = STALL_MS, limitMs = LONG_WAIT_MS } = {},
  ): Promise<boolean> {
    if (!this.#isAvailable) return false;
    const began = performance.now();
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const check = (isDiskNearlyFull: boolean): void => {
      const idle = performance.now() - Math.max(began, this.#repositoryProcess.lastProgress);
      const isLate = idle > idleMs || performance.now() - began >= limitMs;
      if (!this.#isAvailable || isLate || (needsSpace && isDiskNearlyFull)) resolve(false);
    };
    this.#waitChecks.add(check);
    work().then(
      () => resolve(true),
      () => resolve(false),
    );
    return promise.finally(() => this.#waitChecks.delete(check));
  }
}
