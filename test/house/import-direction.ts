/** The order of imports, which CONTRIBUTING.md explains in "Layout". */

import { posix } from 'node:path';
import { services } from '../../src/server/services/index.ts';

/** A folder of src/ imports only itself and those before it. */
export const order = [
  'core',
  'wire',
  'pkcs11',
  'engine',
  'hsm',
  'hsm-bridge',
  'platform/files',
  'platform/database',
  'platform/jobs',
  'platform/processes',
  'platform/audit',
  'convert',
  'platform/auth',
  'platform/api',
  'platform/bucket',
  'hsm-host',
  'volume-host',
  'platform/service',
  ...services.map(({ name }) => `services/${name}`),
  'services',
  'custody',
  'settings',
  'log',
  'seal',
  'backup',
  'orders',
  'operator',
  'cli',
  'server',
] as const;

/**
 * The layers of server/services/s3/, as path prefixes. Each imports only itself and those before it. The last layer is the
 * rest: requests/, and the files that assemble the service.
 */
const s3Layers = ['envelope/', 'content/', 'errors.ts', 'model/', 'operation', ''] as const;

interface Exception {
  readonly from: string;
  readonly to: string;
  readonly reason: string;
}

/** Beside `order`. `from` and `to` are path prefixes in src/. */
const allowed: readonly Exception[] = [
  { from: 'keys/seal/', to: 'keys/seal/file/', reason: 'the supervisor opens and changes the seal' },
  { from: 'server/', to: 'keys/seal/file/', reason: 'the supervisor opens the seal for the engines' },
  { from: 'hsm-host/', to: 'keys/seal/file/', reason: 'the seal keeps the host secret of HSMs' },
  { from: 'main.ts', to: '', reason: 'the entry composes the command line and the server' },
];

const within = (path: string, prefix: string): boolean => path.startsWith(prefix);

/** The folder of src/ that a path (from src/) is in, by its place in `order`. */
const rank = (path: string): number => order.findIndex((folder) => within(path, `${folder}/`));

const s3Rank = (path: string): number =>
  s3Layers.findIndex((layer) => within(path, `server/services/s3/${layer}`));

/**
 * Commands import the shapes of operator operations directly, because an index loads its whole service.
 */
const mayBypassIndex = (from: string, to: string): boolean =>
  within(from, 'cli/') && to.includes('/operator/');

/** Why the file may not import the specifier, or undefined when it may. Paths are relative to src/. */
export const forbiddenImport = (from: string, specifier: string): string | undefined => {
  if (!specifier.startsWith('.')) return undefined;
  const to = posix.join(posix.dirname(from), specifier);
  if (within(to, '..')) return `${from} imports ${specifier}, which is outside src/`;
  if (allowed.some((exception) => within(from, exception.from) && within(to, exception.to))) return undefined;
  const [fromRank, toRank] = [rank(from), rank(to)];
  if (fromRank === -1) return `${from} is in no folder of the layout`;
  if (toRank === -1) return `${from} imports ${to}, which is in no folder of the layout`;
  if (toRank > fromRank) return `${from} imports ${to}: ${order[toRank]}/ comes after ${order[fromRank]}/`;
  if (fromRank === toRank && s3Rank(to) > s3Rank(from)) return `${from} imports ${to}, a higher layer of S3`;
  if (fromRank !== toRank && /^services\/\w+\/(?!index\.ts)/.test(to) && !mayBypassIndex(from, to))
    return `${from} imports ${to}: a service is imported only through its index.ts`;
  if (within(to, 'engine/') && fromRank !== toRank && !within(to, 'keys/engine/protocol/')) {
    return `${from} imports ${to}: only keys/engine/protocol/ may be imported from outside engine/`;
  }
  if (within(to, 'keys/algorithms/') && !/^(?:core\/algorithms|engine|hsm)\//.test(from))
    return `${from} imports ${to}: only engine/ and hsm/ use key material`;
  if (within(to, 'hsm/') && fromRank !== toRank && !/^hsm\/(?:client|protocol)\//.test(to)) {
    return `${from} imports ${to}: only keys/hsm/client/ and keys/hsm/protocol/ may be imported from outside hsm/`;
  }
  return undefined;
};
