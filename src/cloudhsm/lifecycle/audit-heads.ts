/**
 * Records the latest hash (the head) of each HSM's own audit log in the server's audit log, so that a tenant
 * can detect an HSM log that was later rewritten or truncated. It also charges the account for the HSM's
 * files, that is, counts their size towards the account's storage limit.
 */
import { identityFingerprint } from '@lockholm/keys/hsm/protocol/chain';
import type { CloudHsm } from '../dependencies.ts';
import { locationOf, putHsm, type StoredCluster } from '../model/cluster.ts';
import { isTenantMachine } from '../model/machine.ts';
import { isUsable } from './describe.ts';
import { eventOf } from './progress.ts';

const INTERVAL_MS = 10 * 60_000;
/** The account is charged in steps of this many bytes, so that the row rarely changes. */
const CHARGE_STEP = 1024 * 1024;
/**
 * An HSM host on another machine may lie, so the next two constants limit the rate of commits and the bytes
 * charged.
 */
const CHARGE_INTERVAL_MS = 5_000;
const MAX_CHARGE = 2 ** 40;

/**
 * Records at most one head per HSM every ten minutes, and none while the HSM's log is unchanged. If the size
 * of the HSM's files changes by `CHARGE_STEP`, the head is recorded sooner, in the commit that updates the
 * charge.
 */
export class AuditHeads {
  /** The last recorded head of each HSM and the time of that record, by HSM id. */
  readonly #recorded = new Map<string, { readonly hash: string; readonly time: number }>();

  /**
   * Records the heads that are due. The leader calls this after each status report of an HSM host, which
   * arrives every ten seconds.
   */
  async record(stored: StoredCluster, { host, events, clock }: CloudHsm): Promise<void> {
    const { value: cluster } = stored;
    for (const hsm of cluster.hsms.filter((each) => isUsable(each, host))) {
      const { id, logBytes: charged = 0 } = hsm;
      const status = host.status(id);
      // A remote host is untrusted, so check the hash's format to bound the size of the event.
      if (status?.audit === undefined || !/^[0-9a-f]{64}$/.test(status.audit.hash)) continue;
      const { sequence, hash } = status.audit;
      const last = this.#recorded.get(id);
      const time = clock.now();
      // A tenant's own disk is free, so its machine cannot cause commits by reporting sizes.
      const fileBytes = isTenantMachine(locationOf(cluster, hsm).machine) ? 0 : status.fileBytes;
      const logBytes = Math.floor(Math.min(fileBytes, MAX_CHARGE) / CHARGE_STEP) * CHARGE_STEP;
      const age = last === undefined ? Number.POSITIVE_INFINITY : Math.abs(time - last.time);
      const isDue =
        logBytes === charged ? last?.hash !== hash && age >= INTERVAL_MS : age >= CHARGE_INTERVAL_MS;
      if (!isDue) continue;
      const event = eventOf(cluster, 'RecordAuditHead', id);
      const head = { identity: identityFingerprint(status.identity), sequence, hash };
      const charge = logBytes === charged ? {} : putHsm(stored, id, { logBytes });
      await events.commit(charge, {
        ...event,
        additionalEventData: { ...event.additionalEventData, ...head },
      });
      this.#recorded.set(id, { hash, time });
      // The commit has made `stored` out of date, so the other HSMs are left for the next status report.
      if (logBytes !== charged) return;
    }
  }
}
