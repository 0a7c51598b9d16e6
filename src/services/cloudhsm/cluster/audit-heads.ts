/** Journals the ends of the HSMs' audit logs, so that a tenant can detect a log that was rewritten or shortened later. */
import { identityFingerprint } from '../../../hsm/protocol/chain.ts';
import type { CloudHsm } from '../cloudhsm.ts';
import type { ClusterRecord } from '../cluster.ts';
import { isUsable } from './describe.ts';
import { eventOf } from './progress.ts';

const INTERVAL_MS = 10 * 60_000;

/** Records at most one head for each HSM in ten minutes, and none while its log is unchanged. */
export class AuditHeads {
  readonly #recorded = new Map<string, { readonly hash: string; readonly time: number }>();

  /** Hosts report every ten seconds, which leads to a call on the leader. */
  async record(cluster: ClusterRecord, { host, events, clock }: CloudHsm): Promise<void> {
    for (const { id } of cluster.hsms.filter((hsm) => isUsable(hsm, host))) {
      const status = host.status(id);
      // A host on another machine is not trusted with the size of an event.
      if (status?.audit === undefined || !/^[0-9a-f]{64}$/.test(status.audit.hash)) continue;
      const { sequence, hash } = status.audit;
      const [last, time] = [this.#recorded.get(id), clock.now()];
      if (last !== undefined && (last.hash === hash || Math.abs(time - last.time) < INTERVAL_MS)) continue;
      const event = eventOf(cluster, 'RecordAuditHead', id);
      const head = { identity: identityFingerprint(status.identity), sequence, hash };
      await events.commit({}, { ...event, additionalEventData: { ...event.additionalEventData, ...head } });
      this.#recorded.set(id, { hash, time });
    }
  }
}
