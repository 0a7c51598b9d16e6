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

for (const { name, entries } of processes.filter(({ name }) => !COMMANDS.includes(name)))
  test(`${name}: it cannot load the client tools or the AWS SDK, even on demand`, () => {
    const { files, packages } = loadedFrom(entries);
    assert.deepEqual(
      [...files.keys()].filter((path) => isClientTool(`src/${path}`)),
      [],
    );
    assert.deepEqual(packages.filter(isSdk), []);
  });

test("outside the client tools, only the SDK's parser of config files is imported", () => {
  const imports = otherFiles.flatMap((path) =>
    importsOf(read(path))
      .filter(isSdk)
      .map((specifier) => `${path}: ${specifier}`),
  );
  assert.deepEqual(imports, ['src/base/aws/profiles/files.ts: @smithy/core/config']);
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
  'sdk/profile.ts': ['client/profile-credentials.ts'],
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
