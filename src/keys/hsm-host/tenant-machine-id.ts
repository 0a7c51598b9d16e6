import { hash } from 'node:crypto';
import type { AccountId } from '../../base/ids.ts';

/** No host can state an id with an underscore. */
export const TENANT_MACHINE_PREFIX = 'machine_';

/**
 * Derives a machine's id from the one in its data folder. No API shows that one, so a stolen credential
 * cannot take the place of a machine, and no account can choose the id of another's.
 */
export const tenantMachineId = (account: AccountId, hostId: string): string =>
  TENANT_MACHINE_PREFIX + hash('sha256', `${account}/${hostId}`).slice(0, 24);
