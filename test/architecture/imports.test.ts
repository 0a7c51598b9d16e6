import assert from 'node:assert/strict';
import { isBuiltin } from 'node:module';
import { dirname, extname, join, relative } from 'node:path/posix';
import { test } from 'node:test';
import { programs } from '../../src/base/program-file.ts';
import { readEntryFiles } from '../../tools/subsystems/entry-files.ts';
import { computesCustodyAnswers, folders, forbiddenImport } from './import-direction.ts';
import { codeOnly, importsOf, projectFiles, read, sourceFiles } from './source.ts';

const manifest: { dependencies: object; optionalDependencies?: object } = JSON.parse(read('package.json'));
const shipped = Object.keys({ ...manifest.dependencies, ...manifest.optionalDependencies });

test('folders import only what the layout allows', () => {
  const problems = sourceFiles().flatMap((path) => {
    const from = path.slice('src/'.length);
    return importsOf(read(path)).map((specifier) => forbiddenImport(from, specifier));
  });
  assert.deepEqual(
    problems.filter((problem) => problem !== undefined),
    [],
  );
});

test('run-time code imports Node and shipped dependencies only, types too', () => {
  const packageOf = (specifier: string) => specifier.split('/', specifier.startsWith('@') ? 2 : 1).join('/');
  const problems = sourceFiles().flatMap((path) =>
    importsOf(read(path))
      .filter((specifier) => !specifier.startsWith('.') && !isBuiltin(specifier))
      .filter((specifier) => !shipped.includes(packageOf(specifier)))
      .map(
        (specifier) => `${path} imports ${specifier}, which package.json does not list under dependencies`,
      ),
  );
  assert.deepEqual(problems, []);
});

/** Returns the files that a file imports statically, other than for types. */
const loadedBy = (path: string): string[] =>
  importsOf(
    read(path)
      .replace(/^(?:import type |export type \{)[^;]*;/gm, '')
      .replace(/\bimport\(/g, 'later('),
  )
    .filter((to) => to.startsWith('.'))
    .map((to) => join(dirname(path), to));

/** Returns each import of the files as a pair of paths, including imports of types and dynamic imports. */
const importEdges = (files: readonly string[]): (readonly [from: string, to: string])[] =>
  files.flatMap((path) =>
    importsOf(read(path))
      .filter((to) => to.startsWith('.'))
      .map((to) => [path, join(dirname(path), to)] as const),
  );

/** Returns the cycles in a directed graph, each as `a -> b -> a`. */
function findCycles(edges: readonly (readonly [from: string, to: string])[]): string[] {
  const graph = Map.groupBy(edges, ([from]) => from);
  const done = new Set<string>();
  const cycles = new Set<string>();
  const visit = (node: string, trail: readonly string[]): void => {
    if (trail.includes(node)) cycles.add([...trail.slice(trail.indexOf(node)), node].join(' -> '));
    if (done.has(node) || trail.includes(node)) return;
    for (const [, next] of graph.get(node) ?? []) visit(next, [...trail, node]);
    done.add(node);
  };
  for (const node of graph.keys()) visit(node, []);
  return [...cycles];
}

/**
 * Shortens both paths of an import to the entries of their closest common directory. For example, an import
 * of `a/c/y.ts` by `a/b/x.ts` becomes an import of `a/c` by `a/b`.
 */
function betweenSiblings([from, to]: readonly [string, string]): readonly [string, string] {
  const [fromParts, toParts] = [from.split('/'), to.split('/')];
  const length = fromParts.findIndex((part, index) => part !== toParts[index]) + 1;
  return [fromParts.slice(0, length).join('/'), toParts.slice(0, length).join('/')];
}

const codeBelow = (pattern: RegExp): string[] =>
  projectFiles().filter((path) => path.endsWith('.ts') && pattern.test(path));

/**
 * Files that import each other cannot be read one after the other. If they also load each other, their
 * behaviour depends on the order of loading.
 */
test('there are no import cycles, even through types and dynamic imports', () => {
  assert.deepEqual(findCycles(importEdges(codeBelow(/^(?:src|bench|tools\/tour)\//))), []);
});

test('no sibling directories import each other, even through others', () => {
  const edges = importEdges(sourceFiles()).map(betweenSiblings);
  const betweenDirectories = edges.filter((edge) => edge.every((path) => extname(path) === ''));
  assert.deepEqual(findCycles(betweenDirectories), []);
});

test('the large subsystems list their entry files, and each entry file is used', () => {
  const entryFiles = readEntryFiles();
  for (const directory of [
    'keys/hsm/',
    'server/custody/',
    ...['sources', 'collect', 'evaluate', 'present'].map((stage) => `server/custody/${stage}/`),
    'server/durability/backup/',
    'server/platform/audit/',
    'server/platform/database/',
  ])
    assert.ok(entryFiles.has(directory), `src/${directory}README.md has no section "Entry files"`);

  const edges = importEdges(sourceFiles());
  const isUsed = (directory: string, file: string) =>
    programs.some((program) => file === `${program}.ts`) ||
    edges.some(([from, to]) => to === `src/${file}` && !from.startsWith(`src/${directory}`));
  const unused = [...entryFiles].flatMap(([directory, files]) =>
    files.filter((file) => !isUsed(directory, file)),
  );
  assert.deepEqual(unused, []);
});

test('in the CLI, the benchmarks and the tour, no directory is in a cycle with a file beside it either', () => {
  const edges = importEdges(codeBelow(/^(?:src\/cli|bench|tools\/tour)\//));
  assert.deepEqual(findCycles(edges.map(betweenSiblings)), []);
});

test('directories that import each other are found, even if no files do', () => {
  const edges = [
    ['cli/key/list.ts', 'cli/hsm/login.ts'],
    ['cli/hsm/key/export.ts', 'cli/key/alias.ts'],
  ] as const;
  assert.deepEqual(findCycles(edges), []);
  assert.deepEqual(findCycles(edges.map(betweenSiblings)), ['cli/key -> cli/hsm -> cli/key']);
});

test('commands start without loading a service', () => {
  const loaded = new Set(
    sourceFiles().filter((path) =>
      /^src\/(?:cli\/(?!restore\/(?:lost-server|plan|stolen)|commands\/init|setup)|main|server\/processes\/supervisor\/serve)/.test(
        path,
      ),
    ),
  );
  for (const path of loaded)
    for (const next of loadedBy(path)) {
      assert.doesNotMatch(next, /^src\/server\/services\/.*index\.ts$/, `${path} loads ${next}`);
      loaded.add(next);
    }
});

test('the code that presents custody answers loads nothing that computes them', () => {
  const loaded = new Set(codeBelow(/^src\/server\/custody\/present\//));
  assert.ok(loaded.size > 0);
  for (const path of loaded)
    for (const next of loadedBy(path)) {
      assert.ok(!computesCustodyAnswers(relative('src', next)), `${path} loads ${next}`);
      loaded.add(next);
    }
});

test('commands make unchecked calls only to draft a request, to run one, and to a key host', () => {
  assert.deepEqual(
    sourceFiles().filter((path) => /\bcallUnchecked\b/.test(codeOnly(read(path)))),
    [
      'src/cli/client/approval-request.ts',
      'src/cli/client/key-host-client.ts',
      'src/cli/client/operator-client.ts',
      'src/cli/commands/custodians/run.ts',
    ],
  );
});

test('src/ has the eight folders, each with a README, and one entry point', () => {
  const names = projectFiles()
    .filter((path) => path.startsWith('src/'))
    .map((path) => path.split('/')[1]);
  assert.deepEqual(new Set(names), new Set([...Object.keys(folders), 'main.ts']));
  for (const folder of Object.keys(folders)) assert.match(read(`src/${folder}/README.md`), /^# /);
});

const importOf = (from: string, to: string): string | undefined =>
  forbiddenImport(from, `./${relative(dirname(from), to)}`);

test('an import against the layout is refused', () => {
  const refused = [
    ['base/ids.ts', 'keys/engine/protocol/messages.ts'],
    ['keys/seal/create.ts', 'server/settings/settings.ts'],
    ['policy/decide.ts', 'keys/engine/protocol/messages.ts'],
    ['verify/x.ts', 'server/platform/audit/contract.ts'],
    ['verify/x.ts', 'cli/terminal/failure.ts'],
    ['custody/x.ts', 'server/custody/collect/keys.ts'],
    ['server/processes/supervisor/x.ts', 'cli/commands/serve.ts'],
    ['server/services/kms/keys.ts', 'keys/engine/tokens.ts'],
    ['server/services/kms/keys.ts', 'keys/seal/file/file.ts'],
    ['server/services/kms/keys.ts', 'keys/algorithms/key-wrap.ts'],
    ['server/services/kms/keys.ts', 'keys/hsm/users/users.ts'],
    ['server/services/kms/keys.ts', '../test/architecture/source.ts'],
    ['keys/hsm/keys.ts', 'keys/engine/tokens.ts'],
    ['keys/engine/x.ts', 'keys/hsm/protocol/messages.ts'],
    ['server/platform/database/x.ts', 'server/services/kms/index.ts'],
    ['server/services/s3/envelope/x.ts', 'server/services/s3/content/x.ts'],
    ['server/services/s3/content/x.ts', 'server/services/s3/model/x.ts'],
    ['server/services/s3/model/x.ts', 'server/services/s3/operation.ts'],
    ['server/services/s3/operations/x.ts', 'server/services/s3/requests/x.ts'],
    ['server/custody/collect/x.ts', 'server/services/kms/keys.ts'],
    ['server/custody/evaluate/x.ts', 'server/custody/present/index.ts'],
    ['server/custody/evaluate/x.ts', 'server/custody/sources/index.ts'],
    ['server/custody/present/x.ts', 'server/custody/collect/index.ts'],
    ['server/custody/present/x.ts', 'server/custody/evaluate/index.ts'],
    ['server/custody/collect/hsms/x.ts', 'server/custody/collect/callers/issuers.ts'],
    ['server/operator/x.ts', 'server/custody/collect/index.ts'],
    ['server/operator/x.ts', 'server/durability/backup/restore/plan.ts'],
    ['server/operator/x.ts', 'server/platform/database/sqlite/reads.ts'],
    ['main.ts', 'server/durability/backup/restore/plan.ts'],
    ['cli/client/x.ts', 'cli/commands/serve.ts'],
    ['cli/terminal/x.ts', 'cli/client/api-client.ts'],
    ['server/operator/x.ts', 'client-tools/copier/contract.ts'],
    ['client-tools/migration/x.ts', 'cli/terminal/output.ts'],
    ['cli/x.ts', 'base/ids.ts'],
    ['unknown/x.ts', 'base/ids.ts'],
    ['server/unknown/x.ts', 'base/ids.ts'],
  ] as const;
  for (const [from, to] of refused) assert.ok(importOf(from, to), `${from} ${to}`);
});

test('an import along the layout is allowed', () => {
  const allowed = [
    ['server/services/kms/keys.ts', 'keys/engine/protocol/messages.ts'],
    ['server/services/kms/keys.ts', 'server/services/kms/rules/key-states.ts'],
    ['server/services/kms/backend.ts', 'keys/hsm/client/index.ts'],
    ['server/processes/supervisor/supervisor.ts', 'keys/seal/file/file.ts'],
    ['keys/engine/dispatch.ts', 'keys/engine/tokens.ts'],
    ['keys/hsm/keys.ts', 'keys/engine/protocol/binding.ts'],
    ['client-tools/aws-report/x.ts', 'policy/decide.ts'],
    ['main.ts', 'server/processes/supervisor/serve.ts'],
  ] as const;
  for (const [from, to] of allowed) assert.equal(importOf(from, to), undefined, `${from} ${to}`);
});

test('imports are found in every form', () => {
  const text = `import a from './a.ts';
    import type { B,
      C } from "./b.ts";
    import './c.ts';
    export * from './d.ts';
    export { e } from './e.ts';
    // import f from './f.ts';
    const g = await import('./g.ts');`;
  assert.deepEqual(importsOf(text), ['./a.ts', './b.ts', './c.ts', './d.ts', './e.ts', './g.ts']);
});
