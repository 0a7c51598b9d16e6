/**
 * The rules that follow imports. Each returns its violations in a project, so that imports.test.ts can check
 * both the real files and a variant with a planted violation.
 */
import { extname, relative } from 'node:path/posix';
import { packageOf, resolveImport } from '../../tools/imports/resolve.ts';
import { loadedFrom, parseFile } from '../../tools/processes/imports.ts';
import { keyHost, processes, sensitiveCode, supervisor } from '../../tools/processes/processes.ts';
import { computesCustodyAnswers, forbiddenImport } from './import-direction.ts';
import {
  betweenSiblings,
  codeIn,
  type Edge,
  findCycles,
  importEdges,
  isInAny,
  type Project,
  serviceFolders,
  specifiersIn,
  staticImports,
} from './import-graph.ts';

type Rule = (project: Project) => readonly string[];

const describe = ([from, to]: Edge): string => `${from} imports ${to}`;

/** The libraries behind the commands that read from AWS, or copy data between servers. */
export const CLIENT_TOOLS = ['src/aws-clients/', 'src/custody-aws/', 'src/migration/'];

/** The parts of the client tools that other code may import, each with those importers in src/cli/. */
const CLIENT_TOOL_IMPORTERS: Readonly<Record<string, readonly string[]>> = {
  'src/aws-clients/encryption-sdk.ts': ['commands/key/files.ts'],
  'src/custody-aws/': ['commands/custody/aws/'],
  'src/migration/': ['commands/migrate/'],
  'src/migration/copier/': [
    'commands/migrate/',
    'commands/backup/retrieve/',
    'client/copier.ts',
    'terminal/copy-problems.ts',
  ],
};

const mayImportClientTool = ([from, to]: Edge): boolean =>
  Object.entries(CLIENT_TOOL_IMPORTERS).some(
    ([tool, importers]) =>
      to.startsWith(tool) && importers.some((path) => from.startsWith(`src/cli/${path}`)),
  );

const isSdk = (specifier: string): boolean => /^@(?:aws-sdk|aws-crypto|smithy)\//.test(specifier);
const isSdkClient = (specifier: string): boolean => /^@aws-sdk\/(?!credential-provider-)/.test(specifier);

/** The files outside the client tools that import the SDK. They read profiles and get their credentials. */
const PROFILE_READERS = [
  'src/aws-profiles/files.ts',
  'src/aws-profiles/sdk/credential-sources.ts',
  'src/aws-profiles/sdk/handler.ts',
];

/** The rows of the process table that are a user's commands. Every other row is of a server or a host. */
const COMMANDS = [
  '`lockholm backup drill` and `retrieve`',
  'bridge (`lockholm hsm pkcs11`)',
  'all other commands together',
];
const serversAndHosts = processes.filter(({ name }) => !COMMANDS.includes(name));
/** A tenant's HSM host registers with its server under the tenant's profile. */
const HOST_WITH_PROFILE = '`lockholm serve --as hsm-host`, or `tenant-hsm-host`';

/** The commands that are loaded on demand, and need the services to create or restore a server. */
const COMMANDS_WITH_SERVICES = [
  'src/cli/restore/lost-server',
  'src/cli/restore/new-repository',
  'src/cli/restore/plan',
  'src/cli/restore/saved-settings',
  'src/cli/restore/stolen',
  'src/cli/commands/init',
  'src/cli/setup',
];
const loadsService = (path: string): boolean => serviceFolders.some((folder) => path === `${folder}index.ts`);

/** The most lines without comments that a process with the root key can load. */
const LINE_LIMITS = [
  [supervisor, 10_600],
  [keyHost, 11_400],
] as const;

/** The project's code that the console may import. */
const FOR_THE_CONSOLE = [
  'console/src/',
  'src/base/',
  'src/custody-rules/',
  'src/server/api-process/console/config.ts',
];

export const importRules = {
  'files import only what import-direction.ts allows': (project) =>
    importEdges(project, 'src/').flatMap(
      ([from, to]) => forbiddenImport(relative('src', from), relative('src', to)) ?? [],
    ),

  // Files that import each other cannot be read one after the other. If they also load each other, their
  // behaviour depends on the order of loading.
  'there are no import cycles, even through types and dynamic imports': (project) =>
    findCycles(importEdges(project, 'src/', 'bench/', 'tools/tour/')),

  'no sibling directories import each other, even through others': (project) =>
    findCycles(
      importEdges(project, 'src/')
        .map(betweenSiblings)
        .filter((edge) => edge.every((path) => extname(path) === '')),
    ),

  'in the CLI, the benchmarks and the tour, no directory is in a cycle with a file beside it': (project) =>
    findCycles(importEdges(project, 'src/cli/', 'bench/', 'tools/tour/').map(betweenSiblings)),

  'commands start without loading a service': (project) => {
    const files = codeIn(project, 'src/cli/', 'src/main', 'src/server/supervisor/serve');
    const atStart = files.filter((path) => !isInAny(path, COMMANDS_WITH_SERVICES));
    return staticImports(project, atStart)
      .filter(([, to]) => loadsService(to))
      .map(describe);
  },

  'commands start without loading the client tools or the AWS SDK': (project) => {
    const files = ['main.ts', ...parseFile('main.ts', project.read).onDemand].map((path) => `src/${path}`);
    return staticImports(project, files)
      .filter(([, to]) => isSdk(to) || isInAny(to, CLIENT_TOOLS))
      .map(describe);
  },

  'the code that presents custody answers loads nothing that computes them': (project) =>
    staticImports(project, codeIn(project, 'src/custody-report/present/'))
      .filter(([, to]) => computesCustodyAnswers(relative('src', to)))
      .map(describe),

  'each process loads exactly the sensitive code that its row names': ({ read }) =>
    processes.flatMap(({ name, entries, opens }) => {
      const { files } = loadedFrom(entries, read);
      return Object.entries(sensitiveCode)
        .filter(([what, path]) => files.has(path) !== opens.some((each) => each === what))
        .map(([, path]) => `${name} ${files.has(path) ? 'loads' : 'does not load'} ${path}`);
    }),

  'the processes that have the root key stay small': ({ read }) =>
    LINE_LIMITS.flatMap(([{ name, entries }, limit]) => {
      const lines = [...loadedFrom(entries, read).files.values()].reduce((sum, count) => sum + count, 0);
      const advice = 'Run the new code in another process.';
      return lines > limit ? `${name} can load ${lines} lines, instead of at most ${limit}. ${advice}` : [];
    }),

  'no server or host can load the client tools, even on demand': ({ read }) =>
    serversAndHosts.flatMap(({ name, entries }) =>
      [...loadedFrom(entries, read).files.keys()]
        .filter((path) => isInAny(`src/${path}`, CLIENT_TOOLS))
        .map((path) => `${name} loads ${path}`),
    ),

  'no server or host can load the SDK, except to sign in with a tenant’s profile': ({ read }) =>
    serversAndHosts
      .filter(({ name }) => name !== HOST_WITH_PROFILE)
      .flatMap(({ name, entries }) =>
        loadedFrom(entries, read)
          .packages.filter(isSdk)
          .map((sdk) => `${name} loads ${sdk}`),
      ),

  'outside the client tools, the SDK only reads profiles and gets their credentials': (project) =>
    specifiersIn(project, 'src/')
      .filter(([from]) => !isInAny(from, CLIENT_TOOLS))
      .filter(([from, to]) => (PROFILE_READERS.includes(from) ? isSdkClient(to) : isSdk(to)))
      .map(describe),

  'each command imports only its own client tool, and `backup retrieve` only the copier': (project) =>
    importEdges(project, 'src/')
      .filter(([from, to]) => !isInAny(from, CLIENT_TOOLS) && isInAny(to, CLIENT_TOOLS))
      .filter((edge) => !mayImportClientTool(edge))
      .map(describe),

  'the console imports only its shipped dependencies, and little of the server': (project) => {
    const shipped = Object.keys(JSON.parse(project.read('console/package.json')).dependencies);
    return specifiersIn(project, 'console/src/')
      .filter(([from, specifier]) => {
        const to = resolveImport(from, specifier, project.read);
        return to === undefined ? !shipped.includes(packageOf(specifier)) : !isInAny(to, FOR_THE_CONSOLE);
      })
      .map(describe);
  },
} satisfies Readonly<Record<string, Rule>>;
