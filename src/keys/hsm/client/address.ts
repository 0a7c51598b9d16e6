/** Addresses of HSMs in messages and commands. */
import type { HsmAddress } from './connection.ts';

/** CloudHSM's port. An address without a port means this one, so the server shows any other. */
export const CLOUDHSM_PORT = 2223;

/** Returns `host:port`, with an IPv6 address in brackets. */
export const addressText = ({ host, port }: HsmAddress): string =>
  host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;

export const UNLOCK_COMMAND = 'lockholm hsm unlock';

/** The command that unlocks HSMs. It asks for the unlock code. */
export const unlockCommand = (addresses: readonly HsmAddress[]): string =>
  [UNLOCK_COMMAND, ...addresses.map((address) => `--hsm ${addressText(address)}`)].join(' ');

/**
 * The command with which a tenant opens the HSMs of a key store. It finds their addresses, and asks for
 * missing secrets.
 */
export const openStoreCommand = (clusterId: string, region: string): string =>
  `lockholm key-store unlock ${clusterId} --region ${region}`;

/**
 * The command that brings the HSMs back after a restore of the server, for a machine without a saved profile.
 */
export const restoreCommand = (clusterId: string, region: string): string =>
  `lockholm key-store restore ${clusterId} --region ${region} --secrets FOLDER`;

/**
 * The command that ends the outage of a cluster whose certificate has expired. It needs an administrator's
 * password.
 */
export const RENEW_COMMAND = 'lockholm hsm certificate renew';
