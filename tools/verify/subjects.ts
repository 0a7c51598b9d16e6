/**
 * Decides which test files a change selects.
 *
 * A system test runs if one of its *subjects* has changed. A subject is a path prefix, usually a folder. The
 * subjects of a test are:
 *
 * - shared code, on which every server depends (`SHARED` in subject-tables.ts);
 * - the folder of src/ that the test's folder mirrors, and related code (`RELATED` in subject-tables.ts);
 * - the paths that the test declares in a comment, such as `// Subjects: src/keys/hsm/ examples/hsm/`;
 * - the test file, the files that it imports, and all helpers that it loads;
 * - the source of the `lockholm` commands that it runs or declares (see `COMMAND_CODE` in subject-tables.ts);
 * - the scripts and data files that the test or a helper names.
 *
 * Pages have their own rule, so that a README.md does not count as the code beside it: see `readsPage`.
 *
 * Subjects predict where a change is likely to break something, and can miss a fault.
 */
import { existsSync, readFileSync } from 'node:fs';
import { basename, dirname } from 'node:path/posix';
import { inRoot } from '../bootstrap/project.mjs';
import { resolveImport } from '../imports/resolve.ts';
import { COMMAND_CODE, RELATED, SHARED } from './subject-tables.ts';

/** The changed files, as paths from the clone's root. */
export type Changes = readonly string[];

function memoize<T>(compute: (path: string) => T): (path: string) => T {
  const results = new Map<string, T>();
  return (path) => results.getOrInsertComputed(path, compute);
}

/** Returns a file's text. A deleted file is empty. */
const read = memoize((path) => (existsSync(inRoot(path)) ? readFileSync(inRoot(path), 'utf8') : ''));
const withoutComments = memoize((path) => read(path).replace(/^ *(?:\/\/|\/?\*).*$/gm, ''));

const isUnder = (path: string, prefixes: readonly string[]) =>
  prefixes.some((prefix) => path.startsWith(prefix));

/** Whether a file is documentation: Markdown in any folder, or an image in docs/. */
export const isPage = (path: string): boolean => path.endsWith('.md') || path.startsWith('docs/');

/** Whether a file other than a page has changed in one of the subjects. */
export const touches = (changes: Changes, subjects: readonly string[]): boolean =>
  changes.some((path) => !isPage(path) && isUnder(path, subjects));

export const declaredSubjects = (test: string): readonly string[] =>
  [...read(test).matchAll(/^\/\/ Subjects: (.*)$/gm)].flatMap(([, subjects = '']) => subjects.split(' '));

/**
 * Returns the subjects that a test has because of its location: the related code, and the folder of src/ with
 * the same name or else the nearest one above it.
 */
export function folderSubjects(test: string): readonly string[] {
  const folders = dirname(test).split('/').slice(1);
  const mirrored = folders
    .map((_, index) => `src/${folders.slice(0, index + 1).join('/')}/`)
    .filter((folder) => existsSync(inRoot(folder)))
    .slice(-1);
  const related = Object.entries(RELATED).flatMap(([tests, code]) => (test.startsWith(tests) ? code : []));
  return [...mirrored, ...related];
}

const IMPORT = /\b(?:from |import |import\()'(\.[^']*\.(?:ts|m?js|json)|@lockholm\/[^']*)'/g;

const importsOf = memoize((file) =>
  [...read(file).matchAll(IMPORT)].flatMap(([, specifier = '']) => resolveImport(file, specifier) ?? []),
);

/** Returns the test and all files outside src/ that it loads. */
const withHelpers = memoize((test) => {
  const found = new Set([test]);
  for (const file of found) for (const path of importsOf(file)) if (!path.startsWith('src/')) found.add(path);
  return [...found];
});

/** The first word of a command in a script (`lockholm key rekey`) or in a list (`['key', 'rekey'`). */
const COMMAND_PATTERNS = [/\blockholm ([a-z-]+)/g, /[[(]\s*'([a-z-]+)',/g];

/** Returns the paths in src/cli/commands/ of the commands that a file runs. */
const commandSubjects = (file: string): readonly string[] =>
  COMMAND_PATTERNS.flatMap((pattern) => [...withoutComments(file).matchAll(pattern)]).flatMap(
    ([, command]) => [`src/cli/commands/${command}/`, `src/cli/commands/${command}.ts`],
  );

/** Adds the code outside src/cli/commands/ of each command whose folder is among the subjects. */
const withCommandCode = (subjects: readonly string[]): readonly string[] => [
  ...subjects,
  ...Object.entries(COMMAND_CODE).flatMap(([command, code]) =>
    isUnder(`src/cli/commands/${command}/`, subjects) ? code : [],
  ),
];

const subjectsOf = memoize((test) =>
  withCommandCode([
    ...SHARED,
    ...folderSubjects(test),
    ...declaredSubjects(test),
    ...importsOf(test),
    ...withHelpers(test),
    ...commandSubjects(test),
  ]),
);

/** Whether a test or one of its helpers contains one of the texts outside comments. */
const mentions = (test: string, ...texts: readonly string[]): boolean =>
  withHelpers(test).some((file) => texts.some((text) => withoutComments(file).includes(text)));

/** Whether a test names a script or a data file at the end of a string. */
const readsFile = (test: string, path: string): boolean =>
  !path.startsWith('src/') && mentions(test, `'${basename(path)}'`, `/${basename(path)}'`);

/**
 * Whether a test names a page by its whole path, declares it as a subject, or is named in the page's
 * `tested:` comment. A test that computes the paths of its pages must declare them.
 */
const readsPage = (test: string, page: string): boolean =>
  mentions(test, ...(page.includes('/') ? [page] : [`'${page}'`, `../${page}'`])) ||
  isUnder(page, declaredSubjects(test).filter(isPage)) ||
  read(page).includes(`tested: ${test}`);

/** Whether a change selects a system test. */
export const isSelectedBy = (changes: Changes, test: string): boolean =>
  touches(changes, subjectsOf(test)) ||
  changes.some((path) => (isPage(path) ? readsPage(test, path) : readsFile(test, path)));

/**
 * Whether a change selects a quick test. All quick tests run, unless the change consists of pages: it then
 * selects the structural tests, and the tests that read those pages.
 */
export function isQuickTestSelectedBy(changes: Changes, test: string): boolean {
  const hasOnlyPages = changes.length > 0 && changes.every(isPage);
  return !hasOnlyPages || test.startsWith('test/architecture/') || isSelectedBy(changes, test);
}
