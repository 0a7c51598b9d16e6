/**
 * Reads the client's address and TLS version from the headers of trusted proxies (setting `trusted-proxies`).
 */
import { BlockList, isIP, isIPv6 } from 'node:net';
import { unmapAddress } from './dual-stack.ts';
import type { HttpHead } from './http-head.ts';

/** Whether the text is an IP address, or a network such as 10.0.0.0/8. */
export function isNetwork(text: string): boolean {
  const [address = '', bits, ...more] = text.split('/');
  const max = { 0: -1, 4: 32, 6: 128 }[isIP(address)] ?? -1;
  const hasValidBits = bits === undefined || (/^[0-9]{1,3}$/.test(bits) && Number(bits) <= max);
  return max !== -1 && hasValidBits && more.length === 0;
}

/** Returns a function that tests an address against a list of addresses and networks, such as 10.0.0.0/8. */
export function addressMatcher(networks: readonly string[]): (address: string) => boolean {
  const listed = new BlockList();
  for (const network of networks) {
    const [address = '', bits] = network.split('/');
    const family = isIPv6(address) ? 'ipv6' : 'ipv4';
    if (bits === undefined) listed.addAddress(address, family);
    else listed.addSubnet(address, Number(bits), family);
  }
  return (address) => address !== '' && listed.check(address, isIPv6(address) ? 'ipv6' : 'ipv4');
}

/** The client of a request, which may come through proxies. */
export interface Client {
  readonly sourceIp: string;
  /**
   * The TLS version of the client's connection, such as `1.3`. It is `0` if the version is unknown, and
   * undefined if the connection is not encrypted.
   */
  readonly tlsVersion: string | undefined;
}

type IsProxy = (address: string) => boolean;

/**
 * Returns a function that identifies a request's client. Forwarding headers count only if the peer is a
 * trusted proxy.
 */
export const clientOf =
  (isProxy: IsProxy) =>
  (head: HttpHead): Client => ({
    sourceIp: addressOf(head, isProxy),
    tlsVersion: tlsVersionOf(head, isProxy),
  });

/**
 * Used if a proxy forwards no valid address. Policies that require an address then refuse the request,
 * whereas the proxy's own address might have satisfied them.
 */
const UNKNOWN_ADDRESS = 'unknown';

/**
 * Returns the client's address. Each proxy appends its own client's address to X-Forwarded-For, so this takes
 * the last entry that is not a trusted proxy. Earlier entries may be forged.
 */
function addressOf(head: HttpHead, isProxy: IsProxy): string {
  const stated = head.all('x-forwarded-for');
  if (stated.length === 0 || !isProxy(head.sourceIp)) return head.sourceIp;
  let address = UNKNOWN_ADDRESS;
  for (const each of listOf(stated).reverse()) {
    address = unmapAddress(withoutPort(each));
    if (isIP(address) === 0) return UNKNOWN_ADDRESS;
    if (!isProxy(address)) break;
  }
  return address;
}

/** Splits a list header into its items, ignoring empty ones (RFC 9110, section 5.6.1). */
const listOf = (lines: readonly string[]): string[] =>
  lines
    .join()
    .split(',')
    .map((item) => item.trim())
    .filter((item) => item !== '');

/**
 * Removes the port from an address. Azure's Application Gateways always add the client's port, and AWS's load
 * balancers can.
 */
const withoutPort = (address: string): string =>
  /^\[(.+)\](?::[0-9]+)?$/.exec(address)?.[1] ?? /^([0-9.]+):[0-9]+$/.exec(address)?.[1] ?? address;

/**
 * The header in which AWS's Application Load Balancers send the client's TLS version (user guide, "HTTP
 * headers and Application Load Balancers").
 */
const VERSION = 'x-amzn-tls-version';
/**
 * The value for an unknown TLS version. It is lower than any real one, so that policies that deny old
 * versions deny it too.
 */
const UNKNOWN_VERSION = '0';

function tlsVersionOf(head: HttpHead, isProxy: IsProxy): string | undefined {
  const schemes = head.all('x-forwarded-proto');
  if (schemes.length === 0 || !isProxy(head.sourceIp)) return head.tlsVersion && numberOf(head.tlsVersion);
  // Each proxy of a chain may add its own value, and a client can send one too.
  const isSecure = schemes
    .join()
    .split(',')
    .every((scheme) => scheme.trim().toLowerCase() === 'https');
  // Use the oldest listed version, so that a client cannot claim a newer one.
  const [oldest = UNKNOWN_VERSION] = listOf(head.all(VERSION)).map(numberOf).sort();
  return isSecure ? oldest : undefined;
}

/** Converts a version name used by OpenSSL and proxies, such as `TLSv1.3`, to `1.3`. */
const numberOf = (name: string): string => /^TLSv?(1\.[0-3])$/i.exec(name)?.[1] ?? UNKNOWN_VERSION;
