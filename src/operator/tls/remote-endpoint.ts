/**
 * Works out the URL and the CA that clients on other machines must use, for the files that give tenants their
 * credentials, and for SSO discovery.
 */

import type { X509Certificate } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { isIP } from 'node:net';
import { hostname } from 'node:os';
import { certificatesIn } from '@lockholm/base/files/trust/validity';
import type { Settings } from '@lockholm/settings/settings';
import { authorityPath } from './authority-files.ts';

/**
 * Returns the URL for clients on other machines, which is `given` if that is set, and the private CA that
 * they must trust there, if the server has it. `local` is the URL for this machine, and `chain` has the
 * server's certificates in PEM.
 */
export async function remoteEndpoint(
  { listen, tlsCert, data, trustedProxies }: Pick<Settings, 'listen' | 'tlsCert' | 'data' | 'trustedProxies'>,
  {
    local,
    chain = '',
    given,
  }: { readonly local: string; readonly chain: string | undefined; readonly given: string | undefined },
): Promise<{ readonly endpoint: string; readonly ca?: string }> {
  const certificates = certificatesIn(chain);
  const leaf = certificates[0];
  const last = certificates.at(-1);
  const url = new URL(given ?? local);
  if (given === undefined) {
    if (listen.host === '0.0.0.0' || listen.host === '::') url.hostname = hostname();
    if (leaf && !isFor(leaf, url)) url.hostname = bestName(leaf, listen.host) ?? url.hostname;
  }
  const endpoint = url.origin;
  // If the server's certificate is not valid for the name, that name belongs to a proxy, which has a
  // certificate of its own.
  if (leaf === undefined || !isFor(leaf, url)) return { endpoint };
  if (tlsCert === null && isOfProxy(url, portOf(new URL(local)), trustedProxies)) return { endpoint };
  if (tlsCert === null) return { endpoint, ca: await readFile(authorityPath(data), 'utf8') };
  // Return the last certificate of the chain only if it is self-signed.
  return last?.verify(last.publicKey) ? { endpoint, ca: last.toString() } : { endpoint };
}

const portOf = (url: URL): number => Number(url.port || 443);

/**
 * Whether clients of `url` see a proxy's certificate, and so must not be given the authority of `tls: auto`.
 * The server's own certificate always has the name of `public-url`, so only the port reveals a proxy.
 */
export const isOfProxy = (url: URL, listenPort: number, trustedProxies: readonly string[]): boolean =>
  trustedProxies.length > 0 && portOf(url) !== listenPort;

/** Whether the certificate is valid for the host of the URL. */
export function isFor(certificate: X509Certificate, url: URL): boolean {
  const host = url.hostname.replace(/^\[|\]$/g, '');
  return (isIP(host) ? certificate.checkIP(host) : certificate.checkHost(host)) !== undefined;
}

const isLoopback = (host: string): boolean => /^(?:(?:.+\.)?localhost|127\.[\d.]+|::1)$/.test(host);

/**
 * Chooses a name from the certificate. Certificates often list `localhost` first, which is of use only if the
 * server listens nowhere else.
 */
function bestName({ subjectAltName = '' }: X509Certificate, listenHost: string): string | undefined {
  const names = subjectAltName
    .split(', ')
    .flatMap((name) => /^(?:DNS|IP Address):([\w.-]+)$/.exec(name)?.[1] ?? []);
  return names.find((name) => isLoopback(name) === isLoopback(listenHost)) ?? names[0];
}
