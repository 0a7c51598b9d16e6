import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import type { HsmHosts } from '@lockholm/keys/hsm-host/hosts';
import type { HsmRecord } from '../cluster.ts';

/**
 * Returns how many changes each HSM has made to its users and keys, by HSM id. For an inactive HSM, the
 * host's last report is used. If `isStrict`, the function rejects rather than return a count that may be too
 * low.
 */
export async function changesOf(
  hsms: readonly HsmRecord[],
  { host }: { readonly host: HsmHosts },
  isStrict = false,
): Promise<Readonly<Record<string, number>>> {
  const counted = hsms.map(async ({ id, state }) => {
    const asked = host.state(id) === 'active' ? host.call('describe', { hsmId: id }) : undefined;
    const status = (await (isStrict ? asked : asked?.catch(() => undefined))) ?? host.status(id);
    if (isStrict && status === undefined && state === 'ACTIVE')
      throw new HsmError('unavailable', `the host has not reported on ${id}`);
    return [id, status?.changes ?? 0] as const;
  });
  return Object.fromEntries(await Promise.all(counted));
}
