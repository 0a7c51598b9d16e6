/** Follows docs/internals/adding-a-service.md in a copy of the project. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempDisposableSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { test } from 'node:test';
import { newestSchema } from '../../../src/platform/database/sqlite/migrate.ts';

// Subjects: tools/generate/ src/base/aws/declare-api.ts src/base/aws/operator-shapes.ts

const root = join(import.meta.dirname, '../../..');
const SKIPPED = ['.git', '.cache', '.lockholm', 'node_modules', 'dist'];

test('the example service compiles, and passes the acceptance suite', () => {
  using copy = mkdtempDisposableSync(join(tmpdir(), 'lockholm-new-service-'));
  const inCopy = (path: string) => join(copy.path, path);
  for (const name of readdirSync(root))
    cpSync(join(root, name), inCopy(name), {
      recursive: true,
      filter: (path) => !SKIPPED.includes(basename(path)) && !basename(path).startsWith('dist.'),
    });
  // The sandbox of the engines refuses a symbolic link, and hard links need both folders on one disk.
  const modules = [join(root, 'node_modules'), copy.path];
  if (spawnSync('cp', ['-al', ...modules]).status !== 0) spawnSync('cp', ['-a', ...modules]);
  const schema = newestSchema() + 1;
  const section = readFileSync(inCopy('docs/internals/adding-a-service.md'), 'utf8');
  for (const [, file = '', block = ''] of section.matchAll(/`([^`]+)`:\n\n {3}```\w+\n(.*?)^ {3}```$/gms)) {
    mkdirSync(dirname(inCopy(file)), { recursive: true });
    writeFileSync(inCopy(file), block.replace(/sinceSchema: \d+/, `sinceSchema: ${schema}`));
  }
  const list = readFileSync(inCopy('src/service-registry/index.ts'), 'utf8').replace('];', 'notesService];');
  writeFileSync(
    inCopy('src/service-registry/index.ts'),
    `import { notesService } from './notes/index.ts';\n${list}`,
  );
  const run = (...args: string[]): string => {
    const env = { PATH: process.env.PATH, HOME: process.env.HOME };
    const { status, stdout, stderr } = spawnSync(process.execPath, args, {
      cwd: copy.path,
      env,
      encoding: 'utf8',
    });
    assert.equal(status, 0, stdout + stderr);
    return stdout;
  };
  run('tools/generate/main.ts');
  // The example changes only the server, and the types of the tests take much longer to check.
  const project = { extends: './tsconfig.json', include: ['src/server'] };
  writeFileSync(inCopy('tsconfig.server.json'), JSON.stringify(project));
  run('node_modules/.bin/tsc', '--project', 'tsconfig.server.json');
  assert.match(
    run('tools/bootstrap/test.mjs', 'test/service-registry/*.test.ts'),
    /notes:note: the tagging API/,
  );
});
