/**
 * Which files may import which, beyond what the manifests of the packages say: the layers inside a package,
 * and the files that only some code may import. All paths are relative to src/.
 */

import { readEntryFiles } from '../../tools/subsystems/entry-files.ts';
import { isInAny, serviceFolders } from './import-graph.ts';

/**
 * The layers inside a folder. Each is a path prefix or a list of them, and imports only itself and the layers
 * before it. A file belongs to the first layer that matches.
 */
const layers: Readonly<Record<string, readonly (string | readonly string[])[]>> = {
  'keys/': ['algorithms/', 'pkcs11/', 'engine/', 'hsm/', 'seal/', 'hosts/', 'hsm-host/', 'volume-host/'],
  'cli/': [
    'terminal/',
    'installation/',
    'program/',
    'client/',
    'hsm-client/',
    'pkcs11-bridge/',
    'declarations/',
    'enrollment/',
    'setup/',
    'restore/',
    'off-site-backup/',
    'doctor/',
    'commands/',
  ],
  'platform/': ['database/', 'jobs/', 'audit/', 'auth/', 'api/', 'bucket/', 'service/', 'machines/'],
  'server/': ['drill-record.ts', 'startup/', 'api-process/', 'supervisor/', 'key-host/', 'drill/'],
  // In the next three, the last layer is the entry files.
  'custody-report/': [
    'sources/',
    'collect/',
    'evaluate/',
    'present/',
    'format/',
    'reporter/',
    'api.ts',
    'tenant/',
    'thread/',
    '',
  ],
  'custody-report/evaluate/': [
    'parts.ts',
    'model/',
    'rate/',
    'simulate/',
    'evidence/',
    'advise/',
    'theft/',
    'rekey/',
    'report/',
    'ask/',
    '',
  ],
  'custody-report/present/': ['words/', 'report/', 'notes/', 'answer/', 'terminal/', 'html/', ''],
  // `backup retrieve` uses the copier without the rest of the package.
  'migration/': ['copier/', ''],
  // The last layer is the rest: requests/, operator/, and the files that assemble the service.
  's3/': ['envelope/', 'content/', 'errors.ts', ['model/', 'dependencies.ts'], 'operation', ''],
};

/**
 * Code that handles key material, and the only code that may import it. `open` is its interface for all
 * others.
 */
const closed = [
  { folder: 'keys/algorithms/', users: ['keys/engine/', 'keys/hsm/'], open: [] },
  { folder: 'keys/engine/', users: ['keys/seal/file/'], open: ['keys/engine/protocol/'] },
  {
    folder: 'keys/hsm/',
    users: [],
    open: ['keys/hsm/client/', 'keys/hsm/protocol/', 'keys/hsm/host.ts', 'keys/hsm/broker.ts'],
  },
  {
    folder: 'keys/seal/file/',
    users: ['keys/seal/', 'keys/hsm-host/', 'server/supervisor/'],
    open: ['keys/seal/file/error.ts'],
  },
] as const;

function breachOfLayers(from: string, to: string): string | undefined {
  for (const [folder, names] of Object.entries(layers)) {
    if (!from.startsWith(folder)) continue;
    const layerOf = (path: string) =>
      names.findIndex((layer) => [layer].flat().some((name) => path.startsWith(`${folder}${name}`)));
    if (layerOf(from) === -1) return `the file is in no layer of ${folder}`;
    if (layerOf(to) > layerOf(from))
      return `${names[layerOf(to)] || 'the rest'} comes after ${names[layerOf(from)]}`;
  }
  return undefined;
}

function breachOfClosedCode(from: string, to: string): string | undefined {
  const breached = closed.find(
    ({ folder, users, open }) =>
      to.startsWith(folder) && !isInAny(to, open) && !isInAny(from, [folder, ...users]),
  );
  return breached && `${breached.folder} handles key material, and is closed to this file`;
}

const entryFiles = readEntryFiles();

function breachOfEntryFiles(from: string, to: string): string | undefined {
  for (const [directory, entries] of entryFiles)
    if (to.startsWith(directory) && !from.startsWith(directory) && !entries.includes(to))
      return `${directory}README.md does not list it as an entry file`;
  return undefined;
}

const services = serviceFolders.map((folder) => folder.slice('src/'.length));
const serviceOf = (path: string) => services.find((folder) => path.startsWith(folder));

function breachOfService(from: string, to: string): string | undefined {
  const service = serviceOf(to);
  if (service === undefined || service === serviceOf(from) || to === `${service}index.ts`) return undefined;
  // Commands import the shapes of operator operations directly, because an index loads its whole service.
  if (from.startsWith('cli/') && to.startsWith(`${service}operator/`)) return undefined;
  return 'a service is imported only through its index.ts';
}

/**
 * The topics of the custody report's collector import `shared/`, but neither each other nor the files above
 * them, which compose them.
 */
function breachOfTopics(from: string, to: string): string | undefined {
  const collector = 'custody-report/collect/';
  if (!from.startsWith(collector) || !to.startsWith(collector)) return undefined;
  const [topic, file] = from.slice(collector.length).split('/');
  if (file === undefined || isInAny(to, [`${collector}${topic}/`, `${collector}shared/`])) return undefined;
  return `within the collector, ${topic}/ may import only itself and shared/`;
}

/**
 * The stages of the custody report, each with the only other part of custody-report/ that it may import. The
 * entry files in each stage's README narrow that further.
 */
const custodyStages: Readonly<Record<string, string>> = {
  'custody-report/collect/': 'custody-report/sources/',
  'custody-report/evaluate/': 'custody-report/collect/',
  'custody-report/present/': 'custody-report/evaluate/results.ts',
};

function breachOfStages(from: string, to: string): string | undefined {
  if (!to.startsWith('custody-report/')) return undefined;
  for (const [stage, input] of Object.entries(custodyStages))
    if (from.startsWith(stage) && !isInAny(to, [stage, input]))
      return `of the other stages, ${stage} may import only ${input}`;
  return undefined;
}

/** Whether the file collects or evaluates custody facts. The stage `present/` must not load such a file. */
export const computesCustodyAnswers = (path: string): boolean =>
  isInAny(path, [
    'custody-rules/evaluate/',
    'custody-rules/evaluate-facts.ts',
    'custody-rules/rules/rules.ts',
    'custody-report/sources/',
    'custody-report/collect/',
    'custody-report/evaluate/',
  ]) && !isInAny(path, ['custody-report/evaluate/results.ts', 'custody-report/evaluate/model/']);

/** Returns why the file `from` may not import the file `to`, or undefined if it may. */
export function forbiddenImport(from: string, to: string): string | undefined {
  const breach =
    breachOfLayers(from, to) ??
    breachOfTopics(from, to) ??
    breachOfStages(from, to) ??
    breachOfClosedCode(from, to) ??
    breachOfEntryFiles(from, to) ??
    breachOfService(from, to);
  return breach && `${from} imports ${to}: ${breach}`;
}
