import { setTimeout as delay } from 'node:timers/promises';
import { scanAllPastDamage } from '@lockholm/platform/database/scan-all';
import type { CloudHsm } from '../dependencies.ts';
import { clusterTable, locationOf } from '../model/cluster.ts';
import { isTenantMachine } from '../model/machine.ts';

const POLL_MS = 100;

/**
 * Waits up to `waitMs` for the HSMs of a suspended account to disconnect their clients, which the leader's
 * reconciler requests. Returns the ids of the HSMs that may still serve clients:
 * - `onTenantMachines` are beyond the operator's control.
 * - `unconfirmed` have not reported the suspension. A cluster whose row is damaged is listed by its row id.
 */
export async function awaitSuspendedHsms(
  { rows, host }: Pick<CloudHsm, 'rows' | 'host'>,
  account: string,
  waitMs: number,
) {
  const onTenantMachines: string[] = [];
  const damaged: string[] = [];
  const hosted: string[] = [];
  for await (const { id, value: cluster } of scanAllPastDamage(rows, clusterTable, account)) {
    if (cluster === undefined) damaged.push(id);
    else
      for (const hsm of cluster.hsms)
        (isTenantMachine(locationOf(cluster, hsm).machine) ? onTenantMachines : hosted).push(hsm.id);
  }
  const pending = () => hosted.filter((id) => !host.status(id)?.isSuspended);
  const deadline = performance.now() + waitMs;
  while (pending().length > 0 && performance.now() < deadline) {
    for (const hsmId of pending()) host.call('report', { hsmId }).catch(() => undefined);
    await delay(POLL_MS);
  }
  return { onTenantMachines, unconfirmed: [...pending(), ...damaged] };
}
