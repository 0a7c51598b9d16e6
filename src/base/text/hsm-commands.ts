/** The commands for HSMs that the messages of the server and of the CLI suggest to users. */
import { addressText, type TcpAddress } from '../net/address.ts';

export const UNLOCK_COMMAND = 'lockholm hsm unlock';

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
