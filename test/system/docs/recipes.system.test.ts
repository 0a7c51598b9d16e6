/** Follows the recipes of docs/internals/recipes.md that have code, in a copy of the project. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { cpSync, mkdtempDisposableSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { test } from 'node:test';

// Subjects: tools/generate/ src/settings/

const root = join(import.meta.dirname, '../../..');
const SKIPPED = ['.git', '.cache', '.lockholm', 'node_modules', 'dist'];
/** Matches the path of a file, and the block of code that follows it in a numbered step. */
const BLOCK = /`([^`]+)`:\n\n {3}```(ts|diff)\n(.*?)^ {3}```$/gms;

/** Starts the copy's server with the new setting, and prints what the new command and `status` show. */
const TRIAL = `
  import { lockholm } from './test/support/command-line.ts';
  import { startServer } from './test/support/server.ts';
  const server = await startServer({ args: ['--site-name', 'berlin', '--backup-days', '0'] });
  try {
    for (const words of [['admin', 'clock', 'show'], ['status', '--check']])
      console.log(await lockholm([...words, '--data', server.data]));
  } finally {
    await server.stop();
  }`;

/** Applies a diff that only adds lines. A line with `...` separates its hunks. */
function applyDiff(text: string, diff: string): string {
  return diff.split('...\n').reduce((changed, hunk) => {
    const before = hunk.replace(/^\+.*\n/gm, '').replace(/^ /gm, '');
    assert.ok(changed.includes(before), `the file lacks these lines:\n${before}`);
    return changed.replace(before, () => hunk.replace(/^[ +]/gm, ''));
  }, text);
}

test('the example command, settings and problem compile and run', () => {
  using copy = mkdtempDisposableSync(join(tmpdir(), 'lockholm-recipes-'));
  const inCopy = (path: string) => join(copy.path, path);
  const read = (path: string) => readFileSync(inCopy(path), 'utf8');
  for (const name of readdirSync(root))
    cpSync(join(root, name), inCopy(name), {
      recursive: true,
      filter: (path) => !SKIPPED.includes(basename(path)) && !basename(path).startsWith('dist.'),
    });
  // The sandbox of the engines refuses a symbolic link, and hard links need both folders on one disk.
  const modules = [join(root, 'node_modules'), copy.path];
  if (spawnSync('cp', ['-al', ...modules]).status !== 0) spawnSync('cp', ['-a', ...modules]);
  for (const [, file = '', kind, block = ''] of read('docs/internals/recipes.md').matchAll(BLOCK)) {
    const code = block.replace(/^ {3}/gm, '');
    writeFileSync(inCopy(file), kind === 'diff' ? applyDiff(read(file), code) : code);
  }
  const run = (...args: string[]): string => {
    const env = { PATH: process.env.PATH, HOME: process.env.HOME };
    const options = { cwd: copy.path, env, encoding: 'utf8' } as const;
    const { status, stdout, stderr } = spawnSync(process.execPath, args, options);
    assert.equal(status, 0, stdout + stderr);
    return stdout;
  };

  // The examples change only the program, and the types of the tests take much longer to check.
  writeFileSync(
    inCopy('tsconfig.src.json'),
    JSON.stringify({ extends: './tsconfig.json', include: ['src', 'tools/types/commander.d.ts'] }),
  );
  run('node_modules/.bin/tsc', '--project', 'tsconfig.src.json');
  run('tools/generate/main.ts');
  assert.match(read('docs/reference/cli.md'), /admin clock show/);
  assert.match(read('docs/reference/configuration.md'), /LOCKHOLM_SITE_NAME/);
  assert.match(read('docs/reference/alerts.md'), /BackupRetentionOff/);
  writeFileSync(inCopy('trial.ts'), TRIAL);
  const output = run('trial.ts');
  assert.match(output, /The server’s time is \d{4}-/);
  assert.match(output, /backup-days is 0/);
});
