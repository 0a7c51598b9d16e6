/** Forward proxies, and the rules that decide which requests use one: docs/operate/proxies.md. */
import { BlockList, isIP } from 'node:net';
import { ConnectionError } from './connection-error.ts';
import { isLoopback } from './loopback.ts';

/** The URLs of the proxies may contain passwords, so they MUST NOT be logged or shown. */
export interface Proxies {
  /** The proxy for `https:` URLs, or null to connect directly. */
  readonly httpsProxy: string | null;
  /** The proxy for `http:` URLs, or null to connect directly. */
  readonly httpProxy: string | null;
  /** The hosts that are reached directly, as entries of NO_PROXY. */
  readonly proxyBypass: readonly string[];
}

export const NO_PROXIES: Proxies = { httpsProxy: null, httpProxy: null, proxyBypass: [] };

/** Reads HTTPS_PROXY, HTTP_PROXY and NO_PROXY. As in curl and the AWS CLI, a lower-case name wins. */
export function environmentProxies(env: NodeJS.ProcessEnv = process.env): Proxies {
  const read = (name: string) => (env[name.toLowerCase()] ?? env[name] ?? '').trim();
  return {
    httpsProxy: read('HTTPS_PROXY') || null,
    httpProxy: read('HTTP_PROXY') || null,
    proxyBypass: read('NO_PROXY')
      .split(/[\s,]/)
      .filter((entry) => entry !== ''),
  };
}

export const hasProxy = ({ httpsProxy, httpProxy }: Proxies): boolean =>
  httpsProxy !== null || httpProxy !== null;

/** Returns only the proxy settings of a larger value, such as a server's configuration. */
export const proxiesIn = ({ httpsProxy, httpProxy, proxyBypass }: Proxies): Proxies => ({
  httpsProxy,
  httpProxy,
  proxyBypass,
});

/**
 * Returns a server's configuration as a command uses it. If the configuration names no proxy, the proxies of
 * the command's environment apply. The server itself never uses those.
 */
export const withCommandProxies = <T extends Proxies>(configured: T): T =>
  hasProxy(configured) ? configured : { ...configured, ...environmentProxies() };

/** Parses `[http[s]://][USER:PASSWORD@]HOST[:PORT]`. Returns undefined for anything else. */
export function parseProxyUrl(text: string): URL | undefined {
  const url = URL.parse(text.includes('://') ? text : `http://${text}`);
  if (url === null || !['http:', 'https:'].includes(url.protocol)) return undefined;
  // An unencoded `/`, `?` or `#` in a password would turn the user name into the host, which messages show.
  if (url.pathname !== '/' || url.search !== '' || url.hash !== '') return undefined;
  try {
    credentialsOf(url);
    return url;
  } catch {
    return undefined;
  }
}

/** Returns `USER:PASSWORD` of a proxy's URL, or undefined if it has neither. */
export const credentialsOf = ({ username, password }: URL): string | undefined =>
  username || password ? `${decodeURIComponent(username)}:${decodeURIComponent(password)}` : undefined;

/** Whether the value of a proxy setting has a user name or password. */
export function hasCredentials(proxy: string | null): boolean {
  const url = proxy === null ? undefined : parseProxyUrl(proxy);
  return url !== undefined && credentialsOf(url) !== undefined;
}

/** Returns the host of a URL as sockets take it, without the brackets of an IPv6 address. */
const hostOf = ({ hostname }: URL): string => hostname.replace(/^\[|\]$/g, '');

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

export const PROXY_URL_FORM =
  'a URL such as http://USER:PASSWORD@HOST:PORT, with special characters of the password percent-encoded';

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

function isInNetwork(host: string, network: string): boolean {
  const [address = '', bits] = network.split('/');
  if (isIP(address) === 0 || isIP(address) !== isIP(host)) return false;
  const [family, width] = isIP(address) === 6 ? (['ipv6', 128] as const) : (['ipv4', 32] as const);
  if (bits !== undefined && !(/^\d{1,3}$/.test(bits) && Number(bits) <= width)) return false;
  const list = new BlockList();
  list.addSubnet(address, Number(bits ?? width), family);
  return list.check(host, family);
}
