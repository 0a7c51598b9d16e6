/**
 * Keeps HSMs and database in sync: asks the host to run the HSMs listed in the rows, and updates the rows from the
 * status that the HSMs report.
 */

import type { Log } from '../../../core/log.ts';
import { HsmError } from '../../../hsm/protocol/errors.ts';
import { bootstraps } from '../../../hsm/protocol/host-messages.ts';
import { modes } from '../../../hsm/protocol/values.ts';
import type { RunRequest } from '../../../hsm-host/messages.ts';
import { isConflict } from '../../../platform/database/conflict.ts';
import type { CloudHsm } from '../cloudhsm.ts';
import {
  type ClusterRecord,
  clusterTable,
  type HsmRecord,
  membersOf,
  type StoredCluster,
} from '../cluster.ts';
import { addressOf } from '../rules/addresses.ts';
import { deviceRequest } from '../rules/device.ts';
import { machineProblem } from '../rules/machine.ts';
import { isUsable } from './describe.ts';
import { recordExports } from './exports.ts';
import { progressOf } from './progress.ts';
import { tamperingOf } from './tampering.ts';

export type ClusterLog = Pick<Log, 'warn' | 'error'>;

const RETRY_MS = 1000;

/** Runs idempotent passes over clusters, one at a time. A failed pass is retried after a second. */
export class Reconciler {
  readonly #parts: CloudHsm;
  readonly #log: ClusterLog;
  /** Row ids of clusters that need a pass. */
  readonly #wanted = new Set<string>();
  /** The last `run` request to the host for each HSM, since the host was connected. */
  readonly #requested = new Map<string, string>();
  /** Row id of the cluster by HSM. */
  readonly #clusterOf = new Map<string, string>();
  /** The number of recorded exports and unwrapped keys, keyed by cluster. */
  readonly #exports = new Map<string, number>();
  /** Row ids of clusters without an active HSM. */
  readonly #degraded = new Set<string>();
  /** The ids of HSMs that reported tampering, by the row id of their cluster. */
  readonly #tampered = new Map<string, readonly string[]>();
  #running: Promise<void> | undefined;
  #retry: NodeJS.Timeout | undefined;
  #stopped = false;

  constructor(parts: CloudHsm, log: ClusterLog) {
    this.#parts = parts;
    this.#log = log;
    parts.host.subscribe({
      attached: () => {
        this.#requested.clear();
        void this.reconcileAll();
      },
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

  /** Reconciles every cluster, for example after a start. Never rejects. */
  async reconcileAll(): Promise<void> {
    try {
      for await (const { id, value } of this.#parts.clusters.everywhere())
        if (value.hsms.length > 0) this.reconcile(id);
    } catch (error) {
      this.#log.warn('clusters-not-read', { error });
      this.#later(() => void this.reconcileAll());
    }
  }

  /** Reconciles one cluster in the background. `cluster` is the row's id. Never throws. */
  reconcile(cluster: string): void {
    if (this.#stopped) return;
    this.#wanted.add(cluster);
    this.#running ??= this.#run().finally(() => {
      this.#running = undefined;
      if (this.#wanted.size > 0) this.#later(() => this.#wanted.forEach((id) => void this.reconcile(id)));
    });
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    clearTimeout(this.#retry);
    await this.#running;
  }

  async #run(): Promise<void> {
    // Clusters that failed in this run wait for the retry.
    const failed = new Set<string>();
    for (;;) {
      const next = [...this.#wanted].find((id) => !failed.has(id));
      if (next === undefined || this.#stopped) return;
      this.#wanted.delete(next);
      try {
        await this.#pass(next);
      } catch (error) {
        failed.add(next);
        this.#wanted.add(next);
        if (!isTemporary(error)) this.#log.warn('cluster-not-followed', { cluster: next, error });
      }
    }
  }

  async #pass(id: string): Promise<void> {
    const stored = await this.#parts.rows.get(clusterTable, id);
    if (stored === undefined) return;
    const { state, hsms } = stored.value;
    const isServed = hsms.some((hsm) => isUsable(hsm, this.#parts.host));
    if (state === 'ACTIVE' && hsms.length > 0 && !isServed) this.#degraded.add(id);
    else this.#degraded.delete(id);
    this.#noteTampering(stored);
    // Include HSMs that are being deleted, because their last backup may still be made.
    for (const hsm of stored.value.hsms) {
      this.#clusterOf.set(hsm.id, id);
      if (machineProblem(stored.value, this.#parts.host) === undefined)
        await this.#requestRun(stored.value, hsm);
    }
    await this.#commitProgress(stored);
    await this.#recordNewExports(stored.value);
  }

  /** This does not depend on a commit, so that a full disk cannot hide tampering. */
  #noteTampering({ id, value }: StoredCluster): void {
    const { host } = this.#parts;
    const found = value.hsms.filter((hsm) => tamperingOf(hsm, host) !== null);
    for (const hsm of found)
      if (!this.#tampered.get(id)?.includes(hsm.id))
        this.#log.error('hsm-tampered', { cluster: id, hsm: hsm.id, tampering: tamperingOf(hsm, host) });
    if (found.length === 0) this.#tampered.delete(id);
    else
      this.#tampered.set(
        id,
        found.map((hsm) => hsm.id),
      );
  }

  async #requestRun(cluster: ClusterRecord, hsm: HsmRecord): Promise<void> {
    const request = this.#runRequest(cluster, hsm);
    const requestText = JSON.stringify(request);
    if (this.#requested.get(hsm.id) === requestText) return;
    await this.#parts.host.call('run', request);
    this.#requested.set(hsm.id, requestText);
  }

  #runRequest(cluster: ClusterRecord, hsm: HsmRecord): RunRequest {
    const { host, port } = addressOf(hsm, this.#parts);
    return {
      hsmId: hsm.id,
      clusterId: cluster.id,
      family: cluster.family,
      address: host,
      port,
      bootstrap: bootstraps.indexOf(hsm.beginning),
      made: hsm.state !== 'CREATE_IN_PROGRESS',
      mode: modes.indexOf(cluster.start),
      members: membersOf(cluster).map(({ id }) => id),
      backupId: hsm.backupId ?? '',
      clusterCertificate: cluster.initialization?.clusterCertificate ?? '',
      device: deviceRequest(cluster, this.#parts),
    };
  }

  async #commitProgress(stored: StoredCluster): Promise<void> {
    const progress = progressOf(stored, this.#parts);
    if (progress === undefined) return;
    await this.#parts.events.commit(progress.change, progress.event);
    // The new row may require another step.
    this.reconcile(stored.id);
  }

  /** Records exports as soon as their number changes, because the HSM may be lost later. */
  async #recordNewExports(cluster: ClusterRecord): Promise<void> {
    const reported = Math.max(0, ...cluster.hsms.map(({ id }) => this.#parts.host.status(id)?.exports ?? 0));
    if (reported === (this.#exports.get(cluster.id) ?? 0)) return;
    if (await recordExports(cluster, this.#parts)) this.#exports.set(cluster.id, reported);
  }

  #later(act: () => void): void {
    if (this.#stopped) return;
    clearTimeout(this.#retry);
    this.#retry = setTimeout(act, RETRY_MS).unref();
  }
}

/** Errors that a retry solves: the host is not connected yet, or another commit changed the row first. */
const isTemporary = (error: unknown): boolean =>
  (error instanceof HsmError && error.code === 'unavailable') || isConflict(error);
