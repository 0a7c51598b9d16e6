/**
 * Determines how the server connects to OpenID Connect issuers: the URLs, the proxy and the trusted CAs. The
 * commands `init` and `doctor` use the same functions to test an issuer.
 */
import { X509Certificate } from 'node:crypto';
import type { Route } from '@lockholm/base/net/outgoing';
import { type Proxies, proxiesIn } from '@lockholm/base/net/proxy';
import { hostOf } from '@lockholm/base/net/proxy-choice';
import type { SignInSettings } from './platform.ts';

export type IssuerAccess = SignInSettings & Proxies;

/** The limits for each document of an issuer. */
export const ISSUER_LIMITS = { timeoutMs: 5_000, maxBytes: 256 * 1024 };

export const withoutSlash = (url: string): string => url.replace(/\/$/, '');

/** Returns the URL of an issuer's discovery document (OpenID Connect Discovery 1.0, section 4). */
export const discoveryUrlOf = (issuer: string): string =>
  `${withoutSlash(issuer)}/.well-known/openid-configuration`;

/** Converting a host name to Punycode takes quadratic time. */
const MAX_URL_LENGTH = 2048;

/**
 * Returns the URL of the keys in a discovery document, or undefined unless the document describes `issuer`.
 * Keys must be fetched over TLS, unless they share the origin of a local issuer that uses plain HTTP.
 */
export function keysUrlIn(document: unknown, issuer: string): URL | undefined {
  const { issuer: named, jwks_uri: keys } = Object(document);
  if (named !== issuer || typeof keys !== 'string' || keys.length > MAX_URL_LENGTH) return undefined;
  const url = URL.parse(keys);
  return url !== null && (url.protocol === 'https:' || url.origin === new URL(issuer).origin)
    ? url
    : undefined;
}

/** Like `keysUrlIn`, for an issuer from the settings, which may differ from its tokens by a final slash. */
export const configuredKeysUrlIn = (document: unknown, issuer: string): URL | undefined =>
  keysUrlIn(document, withoutSlash(issuer)) ?? keysUrlIn(document, `${withoutSlash(issuer)}/`);

/** Returns whether this is the issuer that is configured for SSO. */
export const isSignInIssuer = ({ signIn }: SignInSettings, issuer: string): boolean =>
  signIn !== null && withoutSlash(signIn) === withoutSlash(issuer);

/** Returns the advice for an issuer whose keys are on `host`, which is not listed. */
export const describeUnlistedKeyHost = ({ issuerKeyHosts }: SignInSettings, host: string): string =>
  `its keys are on the host ${host}, which is not listed. To allow it, set issuer-key-hosts: [${[...issuerKeyHosts, host].join(', ')}]`;

const isIssuerHost = ({ issuerKeyHosts }: SignInSettings, issuer: string, host: string): boolean =>
  host === hostOf(new URL(issuer)) || issuerKeyHosts.includes(host);

/** Returns the host of an issuer's keys if the operator has yet to list it in `issuer-key-hosts`. */
export const unlistedKeyHost = (settings: SignInSettings, issuer: string, keys: URL): string | undefined =>
  isIssuerHost(settings, issuer, hostOf(keys)) ? undefined : hostOf(keys);

/**
 * Returns the hosts, the proxy and the trusted CAs for connections to an issuer that the operator has
 * configured. Its discovery document can name any host for the keys, so only listed hosts are allowed.
 *
 * The connection never trusts the system trust store: a CA that can certify the issuer's name can supply its
 * signing keys, and so impersonate every user. That store often has the CA of a TLS-inspecting proxy, and
 * changes without the multi-party approval that the server's own settings may require.
 */
export function issuerRoute(settings: IssuerAccess, issuer: string): Route {
  const pinned = isSignInIssuer(settings, issuer) ? settings.signInCa : null;
  return {
    hosts: (host) => isIssuerHost(settings, issuer, host),
    proxies: proxiesIn(settings),
    trust: 'public',
    ca: pinned === null ? undefined : new X509Certificate(Buffer.from(pinned, 'base64')).toString(),
  };
}
