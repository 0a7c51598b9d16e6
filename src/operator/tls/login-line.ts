import { hash } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import type { Settings } from '@lockholm/settings/settings';
import { authorityPath } from './authority-files.ts';
import { isOfProxy } from './remote-endpoint.ts';

/** The maximum size of the certificate file that is read. */
const MAX_BYTES = 65_536;

/** Returns the command by which people sign in at `url`. The server must have started once. */
export function loginLine({ tls, tlsCert, data, listen, trustedProxies }: Settings, url: URL): string {
  const hasOwnAuthority = tls === 'auto' && tlsCert === null && !isOfProxy(url, listen.port, trustedProxies);
  const pin = hasOwnAuthority ? ` --fingerprint ${fingerprintOf(authorityPath(data)) ?? 'FINGERPRINT'}` : '';
  return `lockholm login ${url.origin}${pin}`;
}

/**
 * Returns the SHA-256 fingerprint of a certificate file. The certificate is not parsed, because a compromised
 * API process could have written it, and the caller may hold the root key.
 */
function fingerprintOf(path: string): string | undefined {
  const file = statSync(path, { throwIfNoEntry: false });
  if (!file?.isFile() || file.size > MAX_BYTES) return undefined;
  const [, der] = /-----BEGIN CERTIFICATE-----([^-]+)/.exec(readFileSync(path, 'utf8')) ?? [];
  return der && hash('sha256', Buffer.from(der, 'base64'), 'hex');
}
