import assert from 'node:assert/strict';
import { isBuiltin } from 'node:module';
import { dirname, join } from 'node:path/posix';
import { test } from 'node:test';
import { forbiddenImport } from './import-direction.ts';
import { codeOnly, importsOf, read, sourceFiles } from './source.ts';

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
      .replace(/^import type [^;]*;/gm, '')
      .replace(/\bimport\(/g, 'later('),
  )
    .filter((to) => to.startsWith('.'))
    .map((to) => join(dirname(path), to));

/** Files that import each other cannot be read one after the other. If they also load each other, the order decides what works. */
test('there are no import cycles, even through types and dynamic imports', () => {
  const importedBy = (path: string) =>
    importsOf(read(path))
      .filter((to) => to.startsWith('.'))
      .map((to) => join(dirname(path), to));
  const graph = new Map(sourceFiles().map((path) => [path, importedBy(path)]));
  const done = new Set<string>();
  const circles: string[] = [];
  const visit = (path: string, trail: readonly string[]): void => {
    if (trail.includes(path)) circles.push([...trail.slice(trail.indexOf(path)), path].join(' -> '));
    if (done.has(path) || trail.includes(path)) return;
    for (const next of graph.get(path) ?? []) visit(next, [...trail, path]);
    done.add(path);
  };
  for (const path of graph.keys()) visit(path, []);
  assert.deepEqual(circles, []);
});

test('commands start without loading a service, except to check an init file', () => {
  const loaded = new Set(
    sourceFiles().filter((path) => /^src\/(?:cli\/(?!init)|main|server\/serve)/.test(path)),
  );
  for (const path of loaded)
    for (const next of loadedBy(path)) {
      assert.doesNotMatch(next, /^src\/services\/.*index\.ts$/, `${path} loads ${next}`);
      loaded.add(next);
    }
});

test('commands make unchecked calls only to draft a request and to run one', () => {
  assert.deepEqual(
    sourceFiles().filter((path) => /\bcallUnchecked\b/.test(codeOnly(read(path)))),
    ['src/cli/custodians/request.ts', 'src/cli/operator-client.ts', 'src/cli/run.ts'],
  );
});

test('the import order rule detects violations', () => {
  const refused = [
    ['base/ids.ts', '../store/contract.ts'],
    ['server/services/kms/keys.ts', '../../engine/tokens.ts'],
    ['server/services/kms/keys.ts', '../../engine/seal/file.ts'],
    ['hsm/keys.ts', '../engine/tokens.ts'],
    ['server/services/kms/keys.ts', '../../core/algorithms/key-wrap.ts'],
    ['server/services/kms/keys.ts', '../../hsm/users.ts'],
    ['services/x.ts', '../hsm/users.ts'],
    ['server/x.ts', '../hsm/main.ts'],
    ['platform/database/x.ts', '../../services/kms/keys.ts'],
    ['cli/serve.ts', '../server/supervisor.ts'],
    ['server/services/kms/keys.ts', '../../../test/house/source.ts'],
    ['services/s3/envelope/x.ts', '../content/x.ts'],
    ['services/s3/content/x.ts', '../model/x.ts'],
    ['services/s3/model/x.ts', '../operation.ts'],
    ['services/s3/operations/x.ts', '../requests/x.ts'],
    ['custody/x.ts', '../services/kms/keys.ts'],
    ['unknown/x.ts', '../core/ids.ts'],
  ] as const;
  for (const [from, specifier] of refused)
    assert.ok(forbiddenImport(from, specifier), `${from} ${specifier}`);
  const granted = [
    ['server/services/kms/keys.ts', '../../engine/protocol/messages.ts'],
    ['server/services/kms/keys.ts', './rules/key-states.ts'],
    ['engine/dispatch.ts', './tokens.ts'],
    ['hsm/keys.ts', '../engine/protocol/codec.ts'],
    ['server/services/kms/backend.ts', '../../hsm/client/session.ts'],
    ['server/supervisor/supervisor.ts', '../engine/seal/file.ts'],
    ['main.ts', './server/serve.ts'],
  ] as const;
  for (const [from, specifier] of granted)
    assert.equal(forbiddenImport(from, specifier), undefined, `${from} ${specifier}`);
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
