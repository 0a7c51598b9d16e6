import { type Tampering, tamperingIn } from '../../../../keys/hsm/protocol/tampering.ts';
import type { HsmHosts } from '../../../../keys/hsm-host/hosts.ts';
import type { HsmRecord } from '../cluster.ts';

/**
 * A halted HSM forgets the reason when it restarts, so its row keeps it until the HSM has verified its files.
 */
export function tamperingOf({ id, tampering }: HsmRecord, host: HsmHosts): Tampering | null {
  const state = host.state(id);
  if (state === 'active' || state === 'initialized' || state === 'uninitialized') return null;
  return tampering ?? tamperingIn(host.status(id)?.reason ?? '') ?? null;
}
