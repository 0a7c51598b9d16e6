/** Checks the settings of a high-availability cluster, which rows/store.ts declares. */
import { parsePostgresUrl } from '@lockholm/platform/database/postgres/address';
import type { Settings } from './table.ts';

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
