/**
 * Keeps the HSMs and their database rows in sync. Every node tracks the status of the HSMs that the rows
 * list. The leader node also asks the HSM hosts to run those HSMs, and updates the rows from the reported
 * status. A `Term` is one period in which this node is the leader.
 */

import type { Log } from '@lockholm/base/log';
import type { Term } from '@lockholm/base/scheduling/term';
import { TokenBucket } from '@lockholm/base/scheduling/token-bucket';
import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import type { RunRequest } from '@lockholm/keys/hsm-host/messages';
import { isConflict } from '@lockholm/platform/database/conflict';
import { joinChanges } from '@lockholm/platform/database/table';
import type { CloudHsm } from '../dependencies.ts';
import { type Findings, findReverted } from '../images/reverts.ts';
import { machineProblem } from '../machines/placement.ts';
import { remoteCopiesOf } from '../model/backup.ts';
import {
  clusterTable,
  type HsmRecord,
  hasHadHsms,
  locationOf,
  type StoredCluster,
} from '../model/cluster.ts';
import { isTenantMachine } from '../model/machine.ts';
import { AuditHeads } from './audit-heads.ts';
import { eraseLeftBackups } from './backup-jobs.ts';
import { awaitsUnlockCode, hasUsableHsm } from './describe.ts';
import { recordExports } from './exports.ts';
import { eraseLostHsm } from './jobs.ts';
import { progressOf, recordReverted } from './progress.ts';
import { carryOutPlan, findPlan, replacePlan } from './restore-plan.ts';
import { limitOf, removedMembers, runRequest } from './run-request.ts';
import { isZeroizedByOwner, tamperingOf } from './tampering.ts';

export type ClusterLog = Pick<Log, 'warn' | 'error'>;

const RETRY_MS = 1000;
/** The rate limit for commits and log entries, because a tenant's machine can change its reports at will. */
const RATE_LIMIT = { burst: 200, perSecond: 1 / 60 };
/**
 * The name prefixes of tasks that cover many clusters. An account id may follow the prefix. A task for one
 * cluster is named by the cluster's row id.
 */
const ALL_CLUSTERS = 'all clusters';
/** The task that erases files of deleted backups which are still on remote machines. */
const LEFT_BACKUPS = 'left backups';
/**
 * The name prefix, before a cluster's row id, of the task that records key exports. It is a separate task
 * because a tenant's machine can make it last for hours.
 */
const EXPORTS = 'exports of ';

/**
 * Runs idempotent passes over clusters: one at a time for each cluster, so that a slow host delays only its
 * own clusters. A failed pass is retried after a second.
 */
export class Reconciler {
  readonly #parts: CloudHsm;
  readonly #log: ClusterLog;
  /** The tasks that must run, or run again. */
  readonly #wanted = new Set<string>();
  readonly #running = new Map<string, Promise<void>>();
  readonly #retries = new Map<string, NodeJS.Timeout>();
  /** The last `run` request for each HSM, since this node became the leader or a host was connected. */
  #requested = new Map<string, string>();
  /** The row id of each HSM's cluster, by HSM id. */
  readonly #clusterOf = new Map<string, string>();
  /** The number of recorded key exports and unwrapped (imported) keys, by cluster id. */
  readonly #exports = new Map<string, number>();
  /** Row ids of clusters without an active HSM, except those that only their tenant can fix. */
  readonly #degraded = new Set<string>();
  /** The ids of HSMs that reported tampering, by the row id of their cluster. */
  readonly #tampered = new Map<string, readonly string[]>();
  readonly #auditHeads = new AuditHeads();
  /** The rate limiters, keyed by account for commits, and by event and task for log entries. */
  readonly #rateLimits = new Map<string, TokenBucket>();
  #term: Term | undefined;
  #stopped = false;

  constructor(parts: CloudHsm, log: ClusterLog) {
    this.#parts = parts;
    this.#log = log;
    parts.host.subscribe({
      // A tenant's machine can reconnect at will, which must not cause work for other accounts.
      attached: (account) => this.#beginAgain(account),
      lost: (account) => this.reconcileAll(account),
      status: ({ hsmId }) => {
        const cluster = this.#clusterOf.get(hsmId);
        if (cluster !== undefined) this.reconcile(cluster);
      },
    });
  }

  get degraded(): readonly string[] {
    return [...this.#degraded];
  }

  get tampered(): readonly string[] {
    return [...this.#tampered.values()].flat();
  }

  /**
   * Starts updating hosts and rows as the leader, for this term. Returns a function that stops the updates.
   */
  lead(term: Term): () => void {
    this.#term = term;
    this.#parts.images.beginTerm();
    this.#parts.host.lead(term);
    this.#beginAgain();
    // Stopping does not wait for running passes, because a host may be slow. That is safe, because the
    // commits and requests of a former leader are refused.
    return () => {
      this.#term = undefined;
      this.#parts.host.lead(undefined);
    };
  }

  /** Reconciles every cluster, or those of one account, in the background, for example after a start. */
  reconcileAll(account = ''): void {
    this.#schedule(ALL_CLUSTERS + account);
  }

  /** Reconciles one cluster in the background. `cluster` is the row's id. Never throws. */
  reconcile(cluster: string): void {
    this.#schedule(cluster);
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    for (const retry of this.#retries.values()) clearTimeout(retry);
    // Close the connections to machines that tenants have added, because they could keep a pass waiting.
    for (const host of this.#parts.host.remote) if (host.options.added) host.close();
    await Promise.all(this.#running.values());
  }

  /** Forgets which `run` requests were sent, and reconciles all clusters, or those of one account. */
  #beginAgain(account = ''): void {
    this.#requested = new Map(
      this.#requested.entries().filter(([hsm]) => !this.#clusterOf.get(hsm)?.startsWith(account)),
    );
    this.reconcileAll(account);
    if (this.#parts.host.remote.length > 0) this.#schedule(LEFT_BACKUPS + account);
  }

  #schedule(task: string): void {
    if (this.#stopped) return;
    this.#wanted.add(task);
    if (!this.#running.has(task)) this.#running.set(task, this.#run(task));
  }

  async #run(task: string): Promise<void> {
    clearTimeout(this.#retries.get(task));
    this.#retries.delete(task);
    // The caller must store this promise before a pass can schedule the task again.
    await undefined;
    try {
      while (!this.#stopped && this.#wanted.delete(task)) await this.#perform(task);
    } catch (error) {
      if (!isTemporary(error)) this.#logRateLimited('warn', 'cluster-not-followed', task, { error });
      this.#retries.set(task, setTimeout(() => this.#schedule(task), RETRY_MS).unref());
    }
    this.#running.delete(task);
  }

  async #perform(task: string): Promise<void> {
    if (task === LEFT_BACKUPS) return this.#term?.run(() => this.#findLeftBackups());
    if (task.startsWith(LEFT_BACKUPS))
      return this.#term?.run(() => eraseLeftBackups(this.#parts, task.slice(LEFT_BACKUPS.length)));
    if (task.startsWith(EXPORTS))
      return this.#term?.run(() => this.#recordNewExports(task.slice(EXPORTS.length)));
    if (!task.startsWith(ALL_CLUSTERS)) return this.#pass(task);
    for await (const { id, value } of this.#parts.clusters.everywhere(task.slice(ALL_CLUSTERS.length)))
      if (hasHadHsms(value)) this.reconcile(id);
  }

  /**
   * Schedules the erasure of deleted backups that still have files on remote machines. Each account gets a
   * task of its own, so that a tenant's slow machine does not delay the erasure for others.
   */
  async #findLeftBackups(): Promise<void> {
    for await (const { value } of this.#parts.backups.everywhere())
      if (value.state === 'DELETED' && remoteCopiesOf(value).length > 0)
        this.#schedule(LEFT_BACKUPS + value.account);
  }

  async #pass(id: string): Promise<void> {
    const stored = await this.#parts.rows.get(clusterTable, id);
    if (stored === undefined) return;
    const plan = await findPlan(this.#parts, id);
    // After a restore of the server, a stored plan replaces the cluster's HSMs before any of them runs.
    if (plan !== undefined)
      return this.#term?.run(async () => {
        const change = carryOutPlan(stored, plan.value, this.#parts);
        await this.#parts.rows.commit(joinChanges(change, replacePlan(id, plan)));
        this.reconcile(id);
      });
    this.#observe(stored);
    // Every node follows the HSMs' counts, because any of them may become the leader.
    const reverted = await findReverted(stored.value, this.#parts);
    await this.#term?.run(async () => {
      try {
        await this.#act(stored, reverted);
      } finally {
        // Record key exports, audit log hashes and storage use even if one of the cluster's machines failed.
        this.#schedule(EXPORTS + id);
        await this.#auditHeads.record(stored, this.#parts);
      }
    });
  }

  /** Updates this node's in-memory view of the cluster. Every node does this. */
  #observe(stored: StoredCluster): void {
    const { id, value: cluster } = stored;
    const { host } = this.#parts;
    for (const hsm of cluster.hsms) {
      this.#clusterOf.set(hsm.id, id);
      host.follow(hsm.id, locationOf(cluster, hsm));
    }
    const isOnOwnMachine = (hsm: HsmRecord) => isTenantMachine(locationOf(cluster, hsm).machine);
    const needsTenant =
      cluster.hsms.some((hsm) => awaitsUnlockCode(cluster, hsm, host)) ||
      cluster.hsms.every(isOnOwnMachine) ||
      isZeroizedByOwner(cluster, host);
    if (cluster.state === 'ACTIVE' && !hasUsableHsm(cluster, host) && !needsTenant) this.#degraded.add(id);
    else this.#degraded.delete(id);
    this.#noteTampering(stored);
    this.#parts.images.refresh(cluster);
  }

  /** Asks the hosts to run the cluster's HSMs, and updates its row. Only the leader does this. */
  async #act(stored: StoredCluster, reverted: Findings['reverted']): Promise<void> {
    const { value: cluster } = stored;
    const limit = await limitOf(cluster, this.#parts);
    const removed = await removedMembers(stored, this.#parts);
    // Include HSMs that are being deleted, because their last backup may still be made.
    const reachable = cluster.hsms.filter(
      (hsm) => machineProblem(cluster, hsm, this.#parts.host) === undefined,
    );
    await Promise.all(
      reachable.map((hsm) => this.#requestRun(runRequest(cluster, hsm, { removed, limit }, this.#parts))),
    );
    const isUpdated = await this.#updateRow(stored, reverted);
    // The new row may require another step.
    if (isUpdated || (await eraseLostHsm(stored, this.#parts))) this.reconcile(stored.id);
  }

  /**
   * Commits the next update to the row, and returns whether there was one. A rate-limited update is retried
   * after a later report. Hosts report every ten seconds.
   */
  async #updateRow(stored: StoredCluster, reverted: Findings['reverted']): Promise<boolean> {
    const { value: cluster } = stored;
    const hasTenantMachine = cluster.hsms.some((hsm) => isTenantMachine(locationOf(cluster, hsm).machine));
    const rateLimit = hasTenantMachine ? this.#rateLimitOf(cluster.account) : undefined;
    const isRateLimited = rateLimit !== undefined && rateLimit.waitMs(performance.now()) > 0;
    const progress = recordReverted(stored, reverted) ?? progressOf(stored, this.#parts, isRateLimited);
    if (progress === undefined) return false;
    await this.#parts.events.commit(progress.change, progress.event);
    rateLimit?.spend(1, performance.now());
    return true;
  }

  #logRateLimited(level: keyof ClusterLog, event: string, task: string, facts: object): void {
    if (this.#rateLimitOf(`${event} ${task}`).take(performance.now()))
      this.#log[level](event, { cluster: task, ...facts });
  }

  #rateLimitOf(key: string): TokenBucket {
    return this.#rateLimits.getOrInsertComputed(key, () => new TokenBucket(RATE_LIMIT));
  }

  /** Logs tampering and tracks it in memory. No commit is needed, so a full disk cannot hide tampering. */
  #noteTampering({ id, value }: StoredCluster): void {
    const { host } = this.#parts;
    const found = value.hsms.filter((hsm) => tamperingOf(hsm, host) !== null);
    for (const hsm of found)
      if (!this.#tampered.get(id)?.includes(hsm.id))
        this.#logRateLimited('error', 'hsm-tampered', id, { hsm: hsm.id, tampering: tamperingOf(hsm, host) });
    if (found.length === 0) this.#tampered.delete(id);
    else
      this.#tampered.set(
        id,
        found.map((hsm) => hsm.id),
      );
  }

  async #requestRun(request: RunRequest): Promise<void> {
    const requested = this.#requested;
    const requestText = JSON.stringify(request);
    if (requested.get(request.hsmId) === requestText) return;
    requested.delete(request.hsmId);
    await this.#parts.host.call('run', request);
    requested.set(request.hsmId, requestText);
  }

  /** Records exports as soon as their number changes, because the HSM may be lost later. */
  async #recordNewExports(rowId: string): Promise<void> {
    const cluster = (await this.#parts.rows.get(clusterTable, rowId))?.value;
    if (cluster === undefined) return;
    const reported = Math.max(0, ...cluster.hsms.map(({ id }) => this.#parts.host.status(id)?.exports ?? 0));
    if (reported === (this.#exports.get(cluster.id) ?? 0)) return;
    if (await recordExports(cluster, this.#parts)) this.#exports.set(cluster.id, reported);
  }
}

/** Errors that a retry solves: the host is not connected yet, or another commit changed the row first. */
const isTemporary = (error: unknown): boolean =>
  (error instanceof HsmError && error.code === 'unavailable') || isConflict(error);
