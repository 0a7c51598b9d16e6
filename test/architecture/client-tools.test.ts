/** Keeps the client tools and the AWS SDK out of servers and hosts. See src/client-tools/README.md. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { loadedFrom, parseFile } from '../../tools/processes/imports.ts';
import { processes } from '../../tools/processes/processes.ts';
import { codeOnly, importsOf, read, sourceFiles } from './source.ts';

/** The rows of the process table that are a user's commands. Every other row is of a server or a host. */
const COMMANDS = [
  '`lockholm backup drill` and `retrieve`',
  'bridge (`lockholm hsm pkcs11`)',
  'all other commands together',
];

const isSdk = (specifier: string): boolean => /^@(?:aws-sdk|smithy)\//.test(specifier);
const isClientTool = (path: string): boolean => path.startsWith('src/client-tools/');
const otherFiles = sourceFiles().filter((path) => !isClientTool(path));

const serversAndHosts = processes.filter(({ name }) => !COMMANDS.includes(name));

for (const { name, entries } of serversAndHosts)
  test(`${name}: it cannot load the client tools, even on demand`, () => {
    const loaded = [...loadedFrom(entries).files.keys()];
    assert.deepEqual(
      loaded.filter((path) => isClientTool(`src/${path}`)),
      [],
    );
  });

test("no server or host can load the SDK, except to sign in with a tenant's profile", () => {
  const users = serversAndHosts.filter(({ entries }) => loadedFrom(entries).packages.some(isSdk));
  assert.deepEqual(
    users.map(({ name }) => name),
    ['`lockholm serve --as hsm-host`, or `tenant-hsm-host`'],
  );
});

test("only the client tools import the SDK's service clients", () => {
  const isClient = (specifier: string) => /^@aws-sdk\/(?!credential-provider-)/.test(specifier);
  assert.deepEqual(
    otherFiles.filter((path) => importsOf(read(path)).some(isClient)),
    [],
  );
});

test('outside the client tools, the SDK only reads profiles and gets their credentials', () => {
  assert.deepEqual(otherFiles.filter((path) => importsOf(read(path)).some(isSdk)).sort(), [
    'src/base/aws/profiles/files.ts',
    'src/base/aws/sdk/credential-sources.ts',
    'src/base/aws/sdk/handler.ts',
  ]);
});

/** The parts of src/client-tools/ that other code may import, each with those importers in src/cli/. */
const IMPORTERS: Readonly<Record<string, readonly string[]>> = {
  'aws-report/': ['commands/custody/aws/'],
  'migration/': ['commands/migrate/'],
  'copier/': [
    'commands/migrate/',
    'commands/backup/retrieve/',
    'client/copier.ts',
    'terminal/copy-problems.ts',
  ],
};

const mayImport = (path: string, specifier: string): boolean =>
  Object.entries(IMPORTERS).some(
    ([part, importers]) =>
      specifier.includes(`/client-tools/${part}`) &&
      importers.some((importer) => path.startsWith(`src/cli/${importer}`)),
  );

test('each command imports only its own tool, and `backup retrieve` only the copier', () => {
  const problems = otherFiles.flatMap((path) =>
    importsOf(read(path))
      .filter((specifier) => specifier.includes('/client-tools/') && !mayImport(path, specifier))
      .map((specifier) => `${path} imports ${specifier}`),
  );
  assert.deepEqual(problems, []);
});

test('commands start without loading the client tools or the AWS SDK', () => {
  const loaded = new Set(['main.ts', ...parseFile('main.ts').onDemand]);
  for (const path of loaded)
    for (const next of parseFile(path).always) {
      assert.ok(!isSdk(next) && !isClientTool(`src/${next}`), `${path} loads ${next}`);
      if (next.endsWith('.ts')) loaded.add(next);
    }
});

test('the client tools do not use the standard streams, and do not end the process', () => {
  const usesTerminal = (path: string) => /\bprocess\.(?:std(?:in|out|err)|exit)/.test(codeOnly(read(path)));
  assert.deepEqual(sourceFiles().filter(isClientTool).filter(usesTerminal), []);
});
