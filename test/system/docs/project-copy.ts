/** A temporary copy of the project, to which a test applies the code of a page for contributors. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempDisposableSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';

const root = join(import.meta.dirname, '../../..');
const SKIPPED = ['.git', '.cache', '.lockholm', 'node_modules', 'dist'];
/** Matches the path of a file, and the block of code that follows it in a numbered step. */
const BLOCK = /`([^`]+)`:\n\n {3}```(ts|json|diff)\n(.*?)^ {3}```$/gms;

/** Applies a diff that only adds lines. A line with `...` separates its hunks. */
function applyDiff(text: string, diff: string): string {
  return diff.split('...\n').reduce((changed, hunk) => {
    const before = hunk.replace(/^\+.*\n/gm, '').replace(/^ /gm, '');
    assert.ok(changed.includes(before), `the file lacks these lines:\n${before}`);
    return changed.replace(before, () => hunk.replace(/^[ +]/gm, ''));
  }, text);
}

/** Copies the project with its dependencies. The paths that the methods take are relative to the copy. */
export function copyProject() {
  const folder = mkdtempDisposableSync(join(tmpdir(), 'lockholm-project-'));
  const pathOf = (path: string) => join(folder.path, path);
  for (const name of readdirSync(root))
    cpSync(join(root, name), pathOf(name), {
      recursive: true,
      filter: (path) => !SKIPPED.includes(basename(path)) && !basename(path).startsWith('dist.'),
    });
  // Through a symbolic link to node_modules, the copy would import the original's packages. Hard links need
  // both folders on one disk.
  const modules = [join(root, 'node_modules'), folder.path];
  if (spawnSync('cp', ['-al', ...modules]).status !== 0) spawnSync('cp', ['-a', ...modules]);

  const read = (path: string) => readFileSync(pathOf(path), 'utf8');
  function write(path: string, text: string): void {
    mkdirSync(dirname(pathOf(path)), { recursive: true });
    writeFileSync(pathOf(path), text);
  }

  return {
    pathOf,
    read,
    write,
    /** Writes each file, and applies each diff, that the Markdown text shows. */
    apply(page: string): void {
      for (const [, file = '', kind, block = ''] of page.matchAll(BLOCK)) {
        const code = block.replace(/^ {3}/gm, '');
        write(file, kind === 'diff' ? applyDiff(read(file), code) : code);
      }
    },
    /** Runs Node in the copy, asserts that it succeeds, and returns its standard output. */
    run(...args: string[]): string {
      const env = { PATH: process.env.PATH, HOME: process.env.HOME };
      const options = { cwd: folder.path, env, encoding: 'utf8' } as const;
      const { status, stdout, stderr } = spawnSync(process.execPath, args, options);
      assert.equal(status, 0, stdout + stderr);
      return stdout;
    },
    [Symbol.dispose]: () => folder.remove(),
  };
}
