/** Formats the addresses of HSMs, and the CLI commands that error messages suggest to users. */
import type { HsmAddress } from './connection.ts';

/**
 * CloudHSM's port, which is the default for an address without a port. The server shows a port only if it
 * differs.
 */
export const CLOUDHSM_PORT = 2223;

/** Returns `host:port`, with an IPv6 address in brackets. */
export const addressText = ({ host, port }: HsmAddress): string =>
  host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;

export const UNLOCK_COMMAND = 'lockholm hsm unlock';

/** Returns the command that unlocks these HSMs. The command prompts for the unlock code. */
export const unlockCommand = (addresses: readonly HsmAddress[]): string =>
  [UNLOCK_COMMAND, ...addresses.map((address) => `--hsm ${addressText(address)}`)].join(' ');

/**
 * Returns the command with which a tenant unlocks the HSMs of a key store. The command finds their addresses,
 * and prompts for missing secrets.
 */
export const openStoreCommand = (clusterId: string, region: string): string =>
  `lockholm key-store unlock ${clusterId} --region ${region}`;

/**
 * Returns the command that restores the HSMs after a restore of the server. It needs no saved profile.
 */
export const restoreCommand = (clusterId: string, region: string): string =>
  `lockholm key-store restore ${clusterId} --region ${region} --secrets FOLDER`;

/**
 * The command that ends the outage of a cluster whose certificate has expired. It needs an administrator's
 * password.
 */
export const RENEW_COMMAND = 'lockholm hsm certificate renew';
