/**
 * Journals the ends of the HSMs' audit logs, so that a tenant can detect a log that was rewritten or
 * shortened later.
 */
import { identityFingerprint } from '../../../../keys/hsm/protocol/chain.ts';
import type { CloudHsm } from '../cloudhsm.ts';
import { locationOf, putHsm, type StoredCluster } from '../cluster.ts';
import { isTenantMachine } from '../machines/machine.ts';
import { isUsable } from './describe.ts';
import { eventOf } from './progress.ts';

const INTERVAL_MS = 10 * 60_000;
/** The ledger is charged in steps, so that the row rarely changes. */
const CHARGE_STEP = 1024 * 1024;
/** A host on another machine may lie, so these bound the rate of commits and the charge. */
const CHARGE_INTERVAL_MS = 5_000;
const MAX_CHARGE = 2 ** 40;

/**
 * Records one head for each HSM in ten minutes, and none while its log is unchanged. If the size of its files
 * has changed by a step, the head is recorded earlier, and the account is charged with it.
 */
export class AuditHeads {
  readonly #recorded = new Map<string, { readonly hash: string; readonly time: number }>();

  /** Hosts report every ten seconds, which leads to a call on the leader. */
  async record(stored: StoredCluster, { host, events, clock }: CloudHsm): Promise<void> {
    const { value: cluster } = stored;
    for (const hsm of cluster.hsms.filter((each) => isUsable(each, host))) {
      const { id, logBytes: charged = 0 } = hsm;
      const status = host.status(id);
      // A host on another machine is not trusted with the size of an event.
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
      // The row is out of date now. The next report records the other HSMs.
      if (logBytes !== charged) return;
    }
  }
}
