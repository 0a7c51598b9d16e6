/** The files and folders that the API process's sandbox must allow, computed from its settings. */

import { resolve } from 'node:path';
import type { Access, Need } from '@lockholm/base/processes/confinement';
import { type Place, places } from './path-facts.ts';
import { type Settings, settingRows } from './table.ts';

/**
 * The files that DNS lookups read. They need their own entries, because they are often links into /run, where
 * a service replaces them.
 */
const RESOLVER_FILES = ['/etc/resolv.conf', '/etc/hosts'];

/** The variables that name trusted CAs. The last two say where the system trust store is: openssl-env(7). */
export const TRUST_VARIABLES = {
  NODE_EXTRA_CA_CERTS: 'file',
  SSL_CERT_FILE: 'file',
  SSL_CERT_DIR: 'read',
} as const satisfies Record<string, Access>;

/** Returns what the API process needs besides its program and the system's folders. */
export function apiProcessNeeds(settings: Settings): readonly Need[] {
  const named = (setting: string) => (place: Place) => ({ ...place, setting });
  return [
    ...settingRows.flatMap(({ name, writtenAs, paths }) =>
      paths.access(settings[name], settings).map(named(writtenAs)),
    ),
    ...Object.entries(TRUST_VARIABLES).flatMap(([name, access]) => {
      const path = process.env[name];
      return places(access, [path && resolve(path)]).map(named(name));
    }),
    ...places('file', RESOLVER_FILES).map(named('DNS')),
  ];
}
