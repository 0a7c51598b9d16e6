/**
 * Decides which system tests a change selects.
 *
 * A test that needs only Node always runs. A test that needs other programs runs if one of its *subjects* has
 * changed. A subject is the beginning of a path, usually a folder. These are the subjects of a test:
 *
 * - the folder of src/ that its own folder mirrors;
 * - those that it declares in a comment, such as `// Subjects: src/cli/key/ examples/shell/`. The files of
 *   test/system/ mirror nothing, so they must declare theirs;
 * - the file itself, the files that it imports, and all helpers that it loads through those;
 * - the guides, scripts and data that it or a helper names;
 * - the guides that name it in a `tested:` comment;
 * - the pinned dependencies and the runners of Python, because they can break anything.
 *
 * This is a guess at where a change breaks something first, and not a proof. `--all` leaves nothing out.
 */
import { existsSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path/posix';
import { inRoot } from '../bootstrap/project.mjs';

/** The changed files, as paths from the clone's root. */
export type Changes = readonly string[];

/** The folders of test/ whose subjects are not in src/, or not only there. */
const MIRRORED: Readonly<Record<string, readonly string[]>> = {
  console: ['console/', 'src/server/console/'],
  tools: ['tools/'],
};

const SUBJECTS_OF_ALL = ['package-lock.json', 'test/requirements.txt', 'test/support/python/'];

const texts = new Map<string, string>();

/** A deleted file is empty. */
const read = (path: string): string =>
  texts.getOrInsertComputed(path, () => (existsSync(inRoot(path)) ? readFileSync(inRoot(path), 'utf8') : ''));

export const touches = (changes: Changes, subjects: readonly string[]): boolean =>
  changes.some((path) => subjects.some((subject) => path.startsWith(subject)));

/** A file that skips only some of its tests without a program counts as needing only Node. */
export const needsOnlyNode = (test: string): boolean =>
  !/\brequire(?:Programs|Namespaces)\(/.test(read(test));

export const declaredSubjects = (test: string): readonly string[] =>
  [...read(test).matchAll(/^\/\/ Subjects: (.*)$/gm)].flatMap(([, subjects = '']) => subjects.split(' '));

/** If src/ has no folder of the same name, the nearest one above it counts. */
export function mirroredSubjects(test: string): readonly string[] {
  const folders = dirname(test).split('/').slice(1);
  const special = MIRRORED[folders[0] ?? ''];
  if (special !== undefined) return special;
  const nearest = folders
    .map((_, index) => `src/${folders.slice(0, index + 1).join('/')}/`)
    .findLast((folder) => existsSync(inRoot(folder)));
  return nearest === undefined ? [] : [nearest];
}

const importsOf = (file: string): readonly string[] =>
  [...read(file).matchAll(/\b(?:from|import) '(\.[^']*)'/g)].map(([, path = '']) =>
    join(dirname(file), path),
  );

/** Returns the test and all files outside src/ that it loads. */
function withHelpers(test: string): readonly string[] {
  const found = new Set([test]);
  for (const file of found) for (const path of importsOf(file)) if (!path.startsWith('src/')) found.add(path);
  return [...found];
}

/** Whether the code has a file's path, or its name at the end of a string. Many pages have the same name. */
function names(code: string, path: string): boolean {
  if (code.includes(`'${path}'`)) return true;
  if (path.endsWith('.md')) return path.includes('/') && code.includes(path);
  return code.includes(`'${basename(path)}'`) || code.includes(`/${basename(path)}'`);
}

/** Whether a change selects a system test. */
export function isSelectedBy(changes: Changes, test: string): boolean {
  if (needsOnlyNode(test)) return true;
  const loaded = withHelpers(test);
  const subjects = [...mirroredSubjects(test), ...declaredSubjects(test), ...importsOf(test), ...loaded];
  if (touches(changes, [...subjects, ...SUBJECTS_OF_ALL])) return true;
  return changes
    .filter((path) => !path.startsWith('src/'))
    .some((path) => read(path).includes(`tested: ${test}`) || loaded.some((file) => names(read(file), path)));
}
