/** The names and addresses for the certificate of `--tls auto`, and those that an existing CA lacks. */

import { existsSync } from 'node:fs';
import { isIP } from 'node:net';
import { hostname } from 'node:os';
import { readFileIfExists } from '@lockholm/base/files/durable-file';
import { certificatesIn } from '@lockholm/base/files/trust/validity';
import { FIRST_ACCOUNT } from '@lockholm/base/ids';
import type { Settings } from '@lockholm/settings/settings';
import { authorityChoicePath, authorityKeyPath } from './authority-files.ts';

/** Returns the names at which the settings let clients reach the server. */
export const serverNames = ({ listen, s3Domain, publicUrl, consoleUrl }: Settings): readonly string[] =>
  wellFormed([
    // S3 Control is at ACCOUNT.localhost. OpenSSL does not accept a wildcard for a top-level domain.
    '*.localhost',
    `${FIRST_ACCOUNT}.localhost`,
    ...(isAnyAddress(listen.host) ? [] : [listen.host]),
    ...(publicUrl === null ? [] : withAccountNames(hostOf(publicUrl))),
    ...s3Domain.flatMap((domain) => [domain, `*.${domain}`]),
    ...(consoleUrl === null ? [] : [hostOf(consoleUrl)]),
  ]);

/** Adds the loopback names and the machine's name. No setting depends on the latter, so it may change. */
export const withMachineNames = (names: readonly string[]): readonly string[] =>
  wellFormed(['localhost', '127.0.0.1', '::1', hostname(), ...names]);

/**
 * Returns the names of the settings that the next start would not have in its certificate. There are none if
 * that start writes the CA's files, or if the CA has its key. Rejects if the files cannot be read.
 */
export async function findMissingNames(settings: Settings): Promise<readonly string[]> {
  if (settings.tls !== 'auto' || existsSync(authorityChoicePath(settings.data))) return [];
  const [certificate] = certificatesIn((await readFileIfExists(authorityKeyPath(settings.data))) ?? '');
  if (certificate === undefined) return [];
  const listed = certificate.subjectAltName?.split(', ') ?? [];
  const isCovered = (name: string): boolean =>
    listed.includes(`DNS:${name}`) ||
    (isIP(name) === 0 ? certificate.checkHost(name) : certificate.checkIP(name)) !== undefined;
  return serverNames(settings).filter((name) => !isCovered(name));
}

/** Says what is wrong with the result of `findMissingNames`, and what `admin ca replace` would mean. */
export const describeMissingNames = (names: readonly string[]): string =>
  `The certificate of tls: auto is not valid for ${names.join(', ')}. That needs a new CA, which every client must then be given.`;

/** Whether the data folder has a CA's own key, as up to 0.10.0. That key can sign for any host. */
export async function hasSigningKey(data: string): Promise<boolean> {
  const keyFile = await readFileIfExists(authorityKeyPath(data));
  return keyFile !== undefined && certificatesIn(keyFile).length === 0;
}

export const isAnyAddress = (host: string): boolean => host === '0.0.0.0' || host === '::';

/** Leaves out what is neither an address nor a DNS name, because Go would refuse the whole CA. */
function wellFormed(names: readonly string[]): readonly string[] {
  const spelled = names.map((name) => name.toLowerCase().replace(/\.$|%.*/, ''));
  return [...new Set(spelled)].filter(
    (name) => isIP(name) !== 0 || /^(?:\*\.)?[\w-]+(?:\.[\w-]+)*$/.test(name),
  );
}

/** Adds a wildcard name for a host. Clients of S3 Control connect to ACCOUNT.HOST. */
const withAccountNames = (host: string): string[] => (isIP(host) === 0 ? [host, `*.${host}`] : [host]);
const hostOf = (url: string): string => new URL(url).hostname.replace(/^\[|\]$/g, '');
