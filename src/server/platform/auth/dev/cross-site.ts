/**
 * Protects a `--dev` server from web pages that the developer visits.
 *
 * A browser can reach a loopback server, and `--dev` requires no secret, so cross-site requests are refused.
 * A site could also resolve its own name to 127.0.0.1 (DNS rebinding), so the Host header is limited to names
 * that no public site can have.
 */
import { isIP } from 'node:net';
import { accessDenied } from '../../../../base/errors.ts';
import type { HttpHead } from '../../../../base/net/http-head.ts';

/**
 * Matches local names: those of RFC 6761 and RFC 6762, of private networks, and LocalStack's name for this
 * machine.
 */
const LOCAL = /(?:^|\.)(?:localhost|local|internal|test|home\.arpa|localhost\.localstack\.cloud)$/;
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

/** Throws AccessDeniedException if the Host or Origin header could belong to a public site. */
export function refuseCrossSiteRequest(head: HttpHead, domains: readonly string[]): void {
  const host = (head.get('host') ?? '').replace(PORT, '').toLowerCase();
  if (!isAddress(host) && !isLocalName(host, domains) && !AWS.test(host))
    throw accessDenied(
      `With --dev, Lockholm answers under local names only, and ${host} could belong to any site. ` +
        'To allow it, start the server with --s3-domain and this name.',
    );
  const origin = head.get('origin');
  if (origin !== undefined && !isLocalOrigin(origin, host, domains))
    throw accessDenied('With --dev, Lockholm refuses requests of pages from other sites.');
}
