/**
 * Defines the settings that make a server a node of a high-availability cluster
 * (docs/deployment/high-availability.md). The "store" is the PostgreSQL database that the nodes share.
 *
 * Each `row` is one setting, and `ifOutdated` rates the harm of restoring the server with an old value.
 */
import { resolve } from 'node:path';
import { parsePostgresUrl } from '../platform/database/postgres/address.ts';
import { integer, optionalPath, type Parser, size } from './parsers.ts';
import { NotAllowed } from './problems.ts';
import { row, type SettingRow } from './row.ts';
import type { Settings } from './values.ts';

/** Parses a PostgreSQL URL, and makes the paths of its certificates absolute. */
const optionalDatabase: Parser<string | null> = (raw, folder) => {
  if (raw === '') return null;
  try {
    parsePostgresUrl(String(raw));
  } catch (error) {
    throw error instanceof RangeError ? new NotAllowed(`it ${error.message}`) : error;
  }
  const url = new URL(String(raw));
  for (const name of ['sslrootcert', 'sslcert', 'sslkey']) {
    const path = url.searchParams.get(name);
    if (path !== null && path !== 'system') url.searchParams.set(name, resolve(folder, path));
  }
  return url.href;
};

/**
 * Parses a size of at least 1 MiB, or 0. A smaller number probably lacks its unit, and would make the node
 * refuse every upload.
 */
const optionalSize: Parser<number> = (raw, folder) =>
  String(raw) === '0' ? 0 : size('1MiB', '1024TiB')(raw, folder);

export const storeRows: readonly SettingRow[] = [
  row('store', {
    takes: '<url>',
    description:
      'the PostgreSQL database that the nodes share, for high availability: postgres://USER@HOST/DATABASE',
    default: '',
    defaultText: 'SQLite in the data folder',
    parse: optionalDatabase,
    isSecret: true,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'fails',
  }),
  row('storePasswordFile', {
    takes: '<file>',
    description: 'a file with the database password; it is read again for each connection',
    default: '',
    defaultText: 'the password in the URL',
    parse: optionalPath,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'fails',
  }),
  row('storeSize', {
    takes: '<size>',
    description:
      'the disk space available to the database; the server uses this value to throttle request floods, and to warn before the disk is full',
    default: '0',
    defaultText: 'not known',
    parse: optionalSize,
    needsApproval: false,
    isShared: true,
    ifOutdated: 'harmless',
    reloads: true,
  }),
  row('storeWait', {
    takes: '<seconds>',
    description: 'how long a request waits while the database is unavailable, as during a failover',
    default: '45',
    parse: integer(5, 55),
    needsApproval: false,
    isShared: false,
    ifOutdated: 'harmless',
  }),
  row('nodes', {
    takes: '<number>',
    description: 'the number of nodes to run on one port, to use more CPU cores; requires --store and Linux',
    default: '1',
    parse: integer(1, 64),
    needsApproval: false,
    isShared: false,
    ifOutdated: 'harmless',
  }),
];

/** Returns the reasons why the settings cannot run several nodes on one port. */
export function nodesProblems({ nodes, store, adminListen }: Settings): readonly string[] {
  if (!(nodes > 1)) return [];
  return [
    store === null &&
      'nodes needs store, because only one server can use SQLite: docs/deployment/high-availability.md',
    process.platform !== 'linux' && 'nodes needs Linux: elsewhere, start each node on a port of its own',
    (adminListen?.port ?? 0) + nodes > 65_536 &&
      'admin-listen needs one port for each node: choose a lower one',
  ].filter((problem) => problem !== false);
}

/** Returns a message for each setting that cannot be combined with `store`, or that needs it. */
export function storeProblems(settings: Settings): readonly string[] {
  const { store, storePasswordFile, tls, dev, devOpen, devices = [] } = settings;
  if (store === null) return storePasswordFile ? ['store-password-file needs store'] : [];
  // The URL was invalid, which has already been reported.
  if (store === undefined) return [];
  const refusals: readonly (readonly [isSet: boolean, problem: string])[] = [
    [dev || devOpen, 'dev, which is for tests on one machine'],
    [tls === 'auto', 'tls auto, because each node would have its own authority: set tls-cert and tls-key'],
    [devices.length > 0, 'devices, because a node runs no HSMs: give them to an HSM host'],
    [
      Boolean(storePasswordFile) && parsePostgresUrl(store).password() !== '',
      'store-password-file while its URL has a password too',
    ],
  ];
  return refusals.filter(([isSet]) => isSet).map(([, problem]) => `store cannot be combined with ${problem}`);
}
