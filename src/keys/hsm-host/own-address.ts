import { isIPv4 } from 'node:net';
import { networkInterfaces } from 'node:os';

/** Whether an IP address in its canonical form leads to this machine. */
export const isOwnAddress = (address: string): boolean =>
  (isIPv4(address) && address.startsWith('127.')) ||
  ['0.0.0.0', '::', '::1'].includes(address) ||
  Object.values(networkInterfaces()).some((all) => all?.some((each) => each.address === address));
