/** The commands for HSMs that the messages of the server and of the CLI suggest to users. */
import { addressText, type TcpAddress } from '../net/address.ts';

export const UNLOCK_COMMAND = 'lockholm hsm unlock';

/** The command that gives a tenant's HSM host a new credential, and ends its earlier one. */
export const REPLACE_MACHINE_CREDENTIAL = 'lockholm init --as tenant-hsm-host';

/**
 * Appends a comment that names the machine for a command which needs a cluster's secrets. `tenantHosts` are
 * the owner's machines that run the HSMs, if any. The secrets of such a cluster must stay off the server.
 */
export const onTenantHosts = (command: string, tenantHosts: readonly string[] = []): string =>
  tenantHosts.length === 0 ? command : `${command}  # on the HSM machine ${tenantHosts.join(' or ')}`;

/** Returns the command that unlocks these HSMs. The command prompts for the unlock code. */
export const unlockCommand = (addresses: readonly TcpAddress[]): string =>
  [UNLOCK_COMMAND, ...addresses.map((address) => `--hsm ${addressText(address)}`)].join(' ');

/**
 * Returns the command with which a tenant unlocks the HSMs of a key store. The command finds their addresses,
 * and prompts for missing secrets.
 */
export const openStoreCommand = (clusterId: string, region: string): string =>
  `lockholm key-store unlock ${clusterId} --region ${region}`;

/** Returns the command with which a tenant recovers from every loss of a cluster's HSMs or keys. */
export const restoreCommand = (clusterId: string, region: string): string =>
  `lockholm key-store restore ${clusterId} --region ${region}`;

/**
 * The command that ends the outage of a cluster whose certificate has expired. It needs an administrator's
 * password.
 */
export const RENEW_COMMAND = 'lockholm hsm certificate renew';
