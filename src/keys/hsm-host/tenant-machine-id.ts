import { hash } from 'node:crypto';
import type { AccountId } from '@lockholm/base/ids';

/**
 * The prefix of the ids of machines that tenants add. It has an underscore, which cannot occur in the id that
 * a host generates for itself.
 */
export const TENANT_MACHINE_PREFIX = 'machine_';

/**
 * Derives the public id of a tenant's machine from the account and the host id in the machine's data folder.
 * No API shows the host id, so an attacker with a stolen credential cannot impersonate the machine. Because
 * the account is hashed too, no account can choose the id of another account's machine.
 */
export const tenantMachineId = (account: AccountId, hostId: string): string =>
  TENANT_MACHINE_PREFIX + hash('sha256', `${account}/${hostId}`).slice(0, 24);
