/**
 * Refreshes the state and key exports of HSMs before a custody report is computed.
 *
 * A slow machine of one tenant must not delay other reports: the operator's report covers all accounts, and
 * only a few tenants' queries run at a time. So a report waits only briefly for a tenant's machine, and then
 * notes that exports may be missing. The read continues in the background. Later reports do not wait for that
 * cluster at all, until one of its reads has finished in time.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import type { CloudHsm } from '../dependencies.ts';
import { type ClusterRecord, locationOf } from '../model/cluster.ts';
import { isTenantMachine } from '../model/machine.ts';
import { recordExportsForReport } from './exports.ts';

const TIMEOUT_MS = 3000;

/** Reads the key exports of clusters for custody reports, and remembers which clusters are slow. */
export class ReportReadings {
  readonly #parts: CloudHsm;
  readonly #timeoutMs: number;
  /** The ids of the clusters whose last read was late, and whether another read is under way. */
  readonly #slow = new Map<string, 'reading' | 'idle'>();

  constructor(parts: CloudHsm, timeoutMs = TIMEOUT_MS) {
    this.#parts = parts;
    this.#timeoutMs = timeoutMs;
  }

  /** Returns whether all exports of the cluster up to now are recorded. */
  async read(cluster: ClusterRecord): Promise<boolean> {
    const { id, hsms } = cluster;
    if (!hsms.some((hsm) => isTenantMachine(locationOf(cluster, hsm).machine))) return this.#read(cluster);
    const slow = this.#slow.get(id);
    if (slow === undefined) return this.#readBriefly(cluster);
    if (slow === 'idle') {
      this.#slow.set(id, 'reading');
      this.#readBriefly(cluster).catch(() => undefined);
    }
    return false;
  }

  async #readBriefly(cluster: ClusterRecord): Promise<boolean> {
    let isLate = false;
    const reading = this.#read(cluster).finally(() => {
      if (isLate) this.#slow.set(cluster.id, 'idle');
      else this.#slow.delete(cluster.id);
    });
    const isComplete = await Promise.race([reading, delay(this.#timeoutMs, undefined, { ref: false })]);
    if (isComplete !== undefined) return isComplete;
    isLate = true;
    this.#slow.set(cluster.id, 'reading');
    return false;
  }

  async #read(cluster: ClusterRecord): Promise<boolean> {
    const refresh = (hsmId: string) =>
      this.#parts.host.call('describe', { hsmId }).catch((error: unknown) => {
        if (!(error instanceof HsmError)) throw error;
      });
    await Promise.all(cluster.hsms.map(({ id }) => refresh(id)));
    return recordExportsForReport(cluster, this.#parts);
  }
}
