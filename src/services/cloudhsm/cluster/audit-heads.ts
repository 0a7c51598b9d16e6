/** Journals the ends of the HSMs' audit logs, so that a tenant can detect a log that was rewritten or shortened later. */
import { identityFingerprint } from '../../../hsm/protocol/chain.ts';
import type { CloudHsm } from '../cloudhsm.ts';
import { putHsm, type StoredCluster } from '../cluster.ts';
import { isUsable } from './describe.ts';
import { eventOf } from './progress.ts';

const INTERVAL_MS = 10 * 60_000;
/** An entry of the log has about this many bytes. The ledger is charged in steps, so that the row rarely changes. */
const ENTRY_BYTES = 320;
const CHARGE_STEP = 1024 * 1024;

/** Records at most one head for each HSM in ten minutes, and none while its log is unchanged. */
export class AuditHeads {
  readonly #recorded = new Map<string, { readonly hash: string; readonly time: number }>();

  /** Hosts report every ten seconds, which leads to a call on the leader. */
  async record(stored: StoredCluster, { host, events, clock }: CloudHsm): Promise<void> {
    const { value: cluster } = stored;
    for (const { id, logBytes: charged = 0 } of cluster.hsms.filter((hsm) => isUsable(hsm, host))) {
      const status = host.status(id);
      // A host on another machine is not trusted with the size of an event.
      if (status?.audit === undefined || !/^[0-9a-f]{64}$/.test(status.audit.hash)) continue;
      const { sequence, hash } = status.audit;
      const [last, time] = [this.#recorded.get(id), clock.now()];
      if (last !== undefined && (last.hash === hash || Math.abs(time - last.time) < INTERVAL_MS)) continue;
      const event = eventOf(cluster, 'RecordAuditHead', id);
      const head = { identity: identityFingerprint(status.identity), sequence, hash };
      const logBytes = Math.floor((Number(sequence) * ENTRY_BYTES) / CHARGE_STEP) * CHARGE_STEP;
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
