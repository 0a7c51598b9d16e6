/**
 * Protects a `--dev` server from web pages that the developer visits.
 *
 * A browser can reach a loopback server, and `--dev` requires no secret, so cross-site requests are refused.
 * A site could also resolve its own name to 127.0.0.1 (DNS rebinding), so the Host header is limited to names
 * that no public site can have. The listeners make these checks for every request (`ListenerOptions.screen`).
 */
import { isIP } from 'node:net';
import { accessDenied, type ServiceError } from '@lockholm/base/errors';
import type { HttpHead } from '@lockholm/base/net/http-head';

/**
 * Matches local names: those of RFC 6761 and RFC 6762, of private networks and of Kubernetes services, and
 * LocalStack's name for this machine.
 */
const LOCAL = /(?:^|\.)(?:localhost|local|internal|test|svc|home\.arpa|localhost\.localstack\.cloud)$/;
/**
 * Matches AWS's names. Only AWS controls their DNS, so they are safe in the Host header. AWS's customers
 * serve pages there, so they are not safe as origins.
 */
const AWS = /\.amazonaws\.com$/;

const PORT = /:[0-9]+$/;

const isAddress = (name: string): boolean => name.startsWith('[') || isIP(name) !== 0;

/** Whether a name, which MUST NOT be an address, is local, or is one of `domains` or a subdomain of one. */
const isLocalName = (name: string, domains: readonly string[]): boolean =>
  !name.includes('.') || LOCAL.test(name) || domains.some((domain) => `.${name}`.endsWith(`.${domain}`));

/**
 * Whether a page's origin is local. Any site can serve pages from its IP address, so only loopback addresses
 * and the server's own (`host`) are local.
 */
function isLocalOrigin(origin: string, host: string, domains: readonly string[]): boolean {
  const name = URL.parse(origin)?.hostname ?? '';
  if (isAddress(name)) return name.startsWith('127.') || name === '[::1]' || name === host;
  return name !== '' && isLocalName(name, domains);
}

/** Matches the User-Agent of browsers. A page cannot change it without also sending an Origin header. */
const BROWSER = /(?:AppleWebKit|Gecko)\//;

/**
 * Whether a page of a public site may have caused a request.
 *
 * A script or image element sends no Origin, and its page can suppress the Referer. Sec-Fetch-Site cannot be
 * suppressed, but browsers send it only to HTTPS URLs and to `localhost` or a loopback address (Fetch
 * Metadata, "Integration with Fetch and HTML"). A page can avoid all three with another name for this
 * machine, such as 0.0.0.0. So a browser's request without any of them is refused too, unless it loads a
 * document, which the page cannot read.
 *
 * The console's responses forbid their use in other pages, and its own requests have no Referer. Other sites
 * may also link to it, as a single sign-on provider does.
 */
function isFromPublicPage(head: HttpHead, isLocal: (url: string) => boolean, listener: Listener): boolean {
  const origin = head.get('origin');
  if (origin !== undefined) return !isLocal(origin);
  const site = head.get('sec-fetch-site');
  if (site === 'none' || site === 'same-origin') return false;
  if (listener === 'console' && (site === undefined || head.get('sec-fetch-dest') === 'document'))
    return false;
  // A page of another origin cannot add a signature header without sending its Origin.
  if (site === undefined && head.get('authorization')?.startsWith('AWS')) return false;
  const referer = head.get('referer');
  if (referer !== undefined) return !isLocal(referer);
  if (site !== undefined) return site !== 'same-site';
  // Browsers send Upgrade-Insecure-Requests only when they load a document.
  return BROWSER.test(head.get('user-agent') ?? '') && head.get('upgrade-insecure-requests') === undefined;
}

type Listener = 'api' | 'console';

/** The settings that give a server its names. */
interface Names {
  readonly dev: boolean;
  readonly s3Domain: readonly string[];
  readonly publicUrl: string | null;
  readonly consoleUrl: string | null;
  readonly xksUrl: string | null;
}

/**
 * Returns the check for a listener of a `--dev` server, or undefined for any other server. The check returns
 * AccessDeniedException if a request's host name or its page could belong to a public site.
 */
export function crossSiteScreen(
  { dev, s3Domain, publicUrl, consoleUrl, xksUrl }: Names,
  listener: Listener = 'api',
): ((head: HttpHead) => ServiceError | undefined) | undefined {
  if (!dev) return undefined;
  const named = [publicUrl, consoleUrl, xksUrl].flatMap((url) => URL.parse(url ?? '')?.hostname ?? []);
  const domains = [...s3Domain, ...named];
  return (head) => {
    const host = (head.get('host') ?? '').replace(PORT, '').toLowerCase();
    if (!isAddress(host) && !isLocalName(host, domains) && !AWS.test(host))
      return accessDenied(
        `With --dev, Lockholm answers under local names only, and ${host} could belong to any site. ` +
          `To allow it, start the server with --s3-domain ${host}, or set LOCKHOLM_S3_DOMAIN.`,
      );
    return isFromPublicPage(head, (url) => isLocalOrigin(url, host, domains), listener)
      ? accessDenied(
          'With --dev, Lockholm refuses requests of pages from other sites, and of pages that hide their address. ' +
            "A local page must use the server's host name, send a Referer, or set crossorigin on the element.",
        )
      : undefined;
  };
}
