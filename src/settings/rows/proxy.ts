/**
 * Declares the settings of the forward proxy for the server's outgoing requests: to buckets, to OIDC issuers,
 * to witnesses (the services that cosign the audit log), and to the heartbeat URL.
 */
import { PROXY_URL_FORM, parseProxyUrl } from '@lockholm/base/net/proxy';
import { list, type Parser } from '../parsers.ts';
import { NotAllowed } from '../problems.ts';
import { setting } from '../row.ts';

const proxyUrl: Parser<string | null> = (raw) => {
  if (raw === '') return null;
  const url = typeof raw === 'string' ? parseProxyUrl(raw) : undefined;
  if (url === undefined) throw new NotAllowed(PROXY_URL_FORM);
  return url.href;
};

const hosts: Parser<readonly string[]> = (raw) =>
  list(raw, 'domains, addresses and networks, as a YAML list or separated by commas').filter(Boolean);

/**
 * The properties that these settings share. A change needs no multi-party approval, because a proxy cannot
 * impersonate an issuer unless the server trusts the proxy's CA. A restore with outdated values may fail.
 */
const facts = {
  default: '',
  defaultText: 'none',
  needsApproval: false,
  isShared: false,
  restoredFrom: { folder: 'fails' },
} as const;

export const proxyRows = {
  httpsProxy: setting({
    ...facts,
    takes: '<url>',
    description:
      'the proxy for outgoing HTTPS requests to buckets, OIDC issuers, witnesses and the heartbeat URL; see docs/deployment/tls-and-proxies.md#outgoing-proxies',
    parse: proxyUrl,
    isSecret: true,
  }),
  httpProxy: setting({
    ...facts,
    takes: '<url>',
    description: 'the proxy for outgoing plain HTTP requests',
    parse: proxyUrl,
    isSecret: true,
  }),
  // This setting is not called noProxy, because the command line would read `--no-proxy` as the negation of a
  // flag.
  proxyBypass: setting({
    ...facts,
    takes: '<hosts>',
    description: 'the domains, addresses and networks that are reached without the proxy, as in NO_PROXY',
    parse: hosts,
  }),
};
