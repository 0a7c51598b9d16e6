/**
 * Decides which IP addresses the server may connect to for an external key store (XKS) proxy. A tenant may
 * control the host's DNS records, so private addresses are refused unless the operator has allowed them.
 * This prevents server-side request forgery.
 */
import { lookup } from 'node:dns/promises';
import { BlockList, isIP } from 'node:net';
import type { AllowedProxy } from '@lockholm/platform/service/platform';
import { ProxyFailure } from './failures.ts';

const familyOf = (address: string) => (isIP(address) === 6 ? 'ipv6' : 'ipv4');

function listOf(networks: readonly string[]): BlockList {
  const list = new BlockList();
  for (const network of networks) {
    const [address = '', bits] = network.split('/');
    if (bits === undefined) list.addAddress(address, familyOf(address));
    else list.addSubnet(address, Number(bits), familyOf(address));
  }
  return list;
}

/**
 * IANA's special-purpose address registries (RFC 6890), multicast, and the address of Azure's host services.
 */
const special = listOf([
  ...['0.0.0.0/8', '10.0.0.0/8', '100.64.0.0/10', '127.0.0.0/8', '168.63.129.16', '169.254.0.0/16'],
  ...['172.16.0.0/12', '192.0.0.0/24', '192.0.2.0/24', '192.88.99.0/24', '192.168.0.0/16', '198.18.0.0/15'],
  ...['198.51.100.0/24', '203.0.113.0/24', '224.0.0.0/3'],
  ...['2001::/23', '2001:db8::/32', '2002::/16', '3fff::/20'],
]);
/**
 * The public IPv6 range. It excludes the IPv6 addresses that stand for IPv4 addresses: mapped, compatible and
 * NAT64.
 */
const globalUnicast = listOf(['2000::/3']);

/** Returns whether an address belongs to the public internet. */
export function isPublicAddress(address: string): boolean {
  const family = familyOf(address);
  if (isIP(address) === 0 || special.check(address, family)) return false;
  return family === 'ipv4' || globalUnicast.check(address, family);
}

/**
 * Returns the addresses that are public or in the networks of `entry`, the host's entry in the operator's
 * allow list. Throws ProxyFailure if no address remains.
 */
export function allowedAddresses(addresses: readonly string[], entry: AllowedProxy): readonly string[] {
  const listed = listOf(entry.networks);
  const allowed = addresses.filter((each) => isPublicAddress(each) || listed.check(each, familyOf(each)));
  if (allowed.length > 0) return allowed;
  const [first] = addresses;
  if (first === undefined) throw new ProxyFailure('unreachable', 'its name has no address');
  const networks = [...entry.networks, first].join(', ');
  throw new ProxyFailure(
    'unreachable',
    `xks-allow-list does not allow its address ${first}. If the proxy is there, set this in the host's entry, and reload: networks: [${networks}]`,
  );
}

/** Resolves a host name with the system's resolver. */
export const resolveHost = async (host: string): Promise<readonly string[]> =>
  (await lookup(host, { all: true, order: 'ipv4first' })).map(({ address }) => address);
