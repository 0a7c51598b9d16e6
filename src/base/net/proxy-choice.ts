/** Decides which requests use a forward proxy. */
import { isIP } from 'node:net';
import { ConnectionError } from './connection-error.ts';
import { isLoopback } from './loopback.ts';
import { PROXY_URL_FORM, type Proxies, parseProxyUrl } from './proxy.ts';
import { addressMatcher, isNetwork } from './trusted-proxies.ts';

/** Returns the host of a URL as sockets take it, without the brackets of an IPv6 address. */
export const hostOf = ({ hostname }: URL): string => hostname.replace(/^\[|\]$/g, '');

/**
 * Returns the proxy for a URL, or undefined to connect directly. This machine's loopback addresses are always
 * reached directly. Throws ConnectionError if the proxy's URL is invalid, so that a mistake does not lead to
 * a direct connection.
 */
export function proxyFor(url: URL, { httpsProxy, httpProxy, proxyBypass }: Proxies): URL | undefined {
  const isTls = url.protocol === 'https:';
  const proxy = isTls ? httpsProxy : httpProxy;
  const host = hostOf(url).replace(/\.$/, '');
  const port = url.port || (isTls ? '443' : '80');
  if (proxy === null || isLocal(host)) return undefined;
  if (proxyBypass.some((entry) => matches(entry.toLowerCase(), host, port))) return undefined;
  const parsed = parseProxyUrl(proxy);
  if (parsed !== undefined) return parsed;
  throw new ConnectionError('EPROXY', `${isTls ? 'HTTPS_PROXY' : 'HTTP_PROXY'} must be ${PROXY_URL_FORM}`);
}

const isLocal = (host: string): boolean =>
  isLoopback(host) || host.endsWith('.localhost') || host === '0.0.0.0' || host === '::';

/**
 * Whether an entry of NO_PROXY covers a host. An entry is `*`, a CIDR network, or an address or domain with
 * an optional port. A domain covers its subdomains, with or without a leading `.` or `*.`. Names are not
 * resolved, so a network covers only URLs with an IP address.
 */
function matches(entry: string, host: string, port: string): boolean {
  if (entry === '*') return true;
  if (entry.includes('/') || isIP(entry) !== 0) return isInNetwork(host, entry);
  const [, name = entry, onlyPort = port] = /^(.+):(\d{1,5})$/.exec(entry) ?? [];
  if (onlyPort !== port) return false;
  if (isIP(host) !== 0) return isInNetwork(host, name.replace(/^\[|\]$/g, ''));
  const domain = name.replace(/^\*?\.|\.$/g, '');
  return host === domain || host.endsWith(`.${domain}`);
}

const isInNetwork = (host: string, network: string): boolean =>
  isIP(host) !== 0 && isNetwork(network) && addressMatcher([network])(host);
