import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { cpSync, mkdtempDisposableSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { test } from 'node:test';
import { parseAllDocuments } from 'yaml';
import { settingRows } from '../../../src/settings/table.ts';
import { npm } from '../../../tools/bootstrap/install.mjs';
import { projectFiles, read } from '../../architecture/source.ts';
import { programEnvironment } from '../../support/environment.ts';
import { requirePrograms } from '../../support/programs.ts';
import { python, root } from '../clients/environment.ts';

// Subjects: examples/ci/ lib/ src/operator/dev/ src/operator/init/
await requirePrograms('python-clients');

const folder = join(root, 'examples', 'ci');
/** Where `lockholm` is, as after an installation. */
const env = {
  ...programEnvironment,
  PATH: [join(root, 'bin'), join(root, 'node_modules', '.bin'), programEnvironment.PATH].join(delimiter),
  PYTHONDONTWRITEBYTECODE: '1',
};

const run = (program: string, args: readonly string[]) =>
  new Promise<{ readonly code: unknown; readonly output: string }>((resolve) => {
    execFile(program, args, { cwd: folder, env }, (error, output, errors) =>
      resolve({ code: error?.code ?? 0, output: output + errors }),
    );
  });

test('start() gives the tests of vitest a server', async () => {
  using copy = mkdtempDisposableSync(join(tmpdir(), 'lockholm-vitest-'));
  for (const name of [
    'init.yaml',
    'vitest/orders.test.ts',
    'vitest/package.json',
    'vitest/package-lock.json',
  ])
    cpSync(join(folder, name), join(copy.path, name));
  const project = join(copy.path, 'vitest');
  const installed = await npm(
    ['ci', '--prefix', project, '--include=dev', '--ignore-scripts', '--no-audit'],
    {
      capture: true,
    },
  );
  assert.equal(installed.code, 0, installed.output);
  // The clone stands in for the package, which a user installs from its file.
  symlinkSync(root, join(project, 'node_modules', 'lockholm'));

  // The project's own type check leaves this example out, because it lacks vitest's types.
  const strict = ['--ignoreConfig', '--noEmit', '--strict', '--skipLibCheck', '--module', 'nodenext'];
  const types = ['--types', 'node', '--typeRoots', join(root, 'node_modules', '@types')];
  const checked = await run('tsc', [...strict, ...types, join(project, 'orders.test.ts')]);
  assert.equal(checked.code, 0, checked.output);

  const vitest = join(project, 'node_modules', '.bin', 'vitest');
  const { code, output } = await run(vitest, ['run', '--root', project, '--no-color']);
  assert.equal(code, 0, output);
  assert.match(output, /Tests +2 passed/);
});

test('the fixture for pytest gives tests a server', async () => {
  const { code, output } = await run(python, ['-m', 'pytest', '-q', '-p', 'no:cacheprovider', 'pytest']);
  assert.equal(code, 0, output);
  assert.match(output, /^2 passed/m);
});

test('the files for CI services are YAML, and name settings that exist', () => {
  const names = projectFiles().filter((path) => path.startsWith('examples/ci/'));
  const known = settingRows.map((row) => row.env);
  for (const name of names) {
    const text = read(name);
    for (const [variable] of text.matchAll(/LOCKHOLM_[A-Z_]+/g))
      assert.ok(known.includes(variable), `${name}: ${variable}`);
    if (!/\.ya?ml$/.test(name)) continue;
    assert.deepEqual(
      [...parseAllDocuments(text)].flatMap(({ errors }) => errors),
      [],
      name,
    );
  }
});
