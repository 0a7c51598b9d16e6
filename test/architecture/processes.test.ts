/** Keeps the trust boundaries in docs/internals/processes.md true. */
import assert from 'node:assert/strict';
import { dirname, join } from 'node:path/posix';
import { test } from 'node:test';
import { programs } from '../../src/base/program-file.ts';
import { loadedFrom, parseFile, parseSource } from '../../tools/processes/imports.ts';
import { keyHost, processes, sensitiveCode, supervisor } from '../../tools/processes/processes.ts';
import { processTable } from '../../tools/processes/table.ts';
import { importsOf, read, sourceFiles } from './source.ts';

test('the table of processes is current: npm run generate', () => {
  assert.ok(read('docs/internals/processes.md').includes(`\n\n${processTable()}\n\n`));
});

for (const { name, entries, opens } of processes) {
  test(`${name}: it loads exactly the sensitive code that its row names`, () => {
    const { files } = loadedFrom(entries);
    const loaded = Object.entries(sensitiveCode).filter(([, path]) => files.has(path));
    assert.deepEqual(
      loaded.map(([what]) => what),
      opens,
    );
  });
}

for (const [{ name, entries }, limit] of [
  [supervisor, 11_500],
  [keyHost, 12_500],
] as const)
  test(`${name}, which has the root key, can load at most ${limit} lines without comments`, () => {
    const lines = loadedFrom(entries)
      .files.values()
      .reduce((sum, count) => sum + count, 0);
    assert.ok(lines <= limit, `It can load ${lines} lines. Run the new code in another process.`);
  });

test('each kind of sensitive code is loaded by a process, so none was renamed', () => {
  assert.deepEqual(new Set(processes.flatMap(({ opens }) => opens)), new Set(Object.keys(sensitiveCode)));
});

test('native code is loaded only for PKCS#11 modules, and for system calls that Node lacks', () => {
  assert.deepEqual(
    sourceFiles().filter((path) => /'node:ffi'|process\.dlopen|\bcreateRequire\b/.test(read(path))),
    ['src/base/ffi.ts', 'src/keys/pkcs11/module.ts'],
  );
});

test('every entry point belongs to a process of the table', () => {
  const imported = new Set(
    sourceFiles().flatMap((path) => importsOf(read(path)).map((to) => join(dirname(path), to))),
  );
  const entries = [
    ...programs.map((program) => `${program}.ts`),
    ...parseFile('main.ts').onDemand,
    ...sourceFiles()
      .filter((path) => !imported.has(path))
      .map((path) => path.slice('src/'.length)),
  ];
  const listed = processes.flatMap(({ entries }) => entries);
  // Only the generator of schemas loads the first, and the second has only types.
  assert.deepEqual(
    entries.filter((entry) => !listed.includes(entry)),
    ['server/custody/format/schema.ts', 'server/platform/bucket/aws4.d.ts'],
  );
});

test('imports count unless they are erased, and a computed one is refused', () => {
  const text = `import type { A } from './a.ts';
    import { type B } from './b.ts';
    export type { C } from './c.ts';
    export { d } from '../d.ts';
    import '@scope/e/part';
    import 'node:fs';
    type F = typeof import('./f.ts');
    await import('./g.ts');`;
  const { always, onDemand } = parseSource('x/y.ts', text);
  assert.deepEqual({ always, onDemand }, { always: ['x/b.ts', '@scope/e', 'd.ts'], onDemand: ['x/g.ts'] });
  assert.throws(() => parseSource('y.ts', 'await import(name);'), /computed name/);
});
