/**
 * The words that docs/internals/glossary.md bans are not in comments, documents, test names or printed text.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { projectFiles, read, sourceFiles, stringsOf, withoutComments } from './source.ts';

/**
 * Texts about the custody report may use the words for an unnamed actor. The page of commands repeats its
 * help.
 */
const isAboutCustody = (path: string): boolean =>
  /custody|tour|government-access-demo|who-can-read-it|reference\/cli/.test(path);
const unnamedActors = /\b(?:somebody|nobody|whoever)\b/gi;

/** The first column of the last table of the glossary. */
const banned = read('docs/internals/glossary.md')
  .split('| not | but |')
  .slice(1)
  .flatMap((table) => [...table.matchAll(/^\| ([^|]+) \|/gm)])
  .flatMap(([, words = '']) => words.split(', '))
  .filter((word) => !word.startsWith('-'));

const pattern = new RegExp(`\\b(?:${banned.map((word) => word.replace('*', '\\w*')).join('|')})\\b`, 'i');

/** The comments of a source file, line by line; all lines of a document. */
const textLines = (path: string): readonly string[] => {
  const text = read(path);
  // The output of programs is not part of a document's text.
  // Neither is the value of a flag.
  if (path.endsWith('.md'))
    return text.replace(/^```\n[\s\S]*?^```$|--(?:provider|pulled-copy) nobody/gm, '').split('\n');
  return [...text.matchAll(/\/\*[\s\S]*?\*\/|(?<!:)\/\/[^\n]*/g)].flatMap(([comment]) => comment.split('\n'));
};

/** The names of the tests and suites in a file, if they are written as literals. */
const testNames = (path: string): readonly string[] =>
  [...read(path).matchAll(/\b(?:describe|it|test)\(\s*(['"`])((?:\\.|(?!\1)[^\\])*)\1,/g)].map(
    ([, , name = '']) => name,
  );

/** The strings of a source file that may be printed. A string without a space is an identifier. */
const printedText = (path: string): readonly string[] =>
  stringsOf(read(path)).filter((text) => text.includes(' '));

/** Parts of the messages that may contain banned words. */
const exemptMessages = [
  // This is AWS's own wording.
  'not whitelisted by the resource',
];

/** Returns `path: text` for each text that contains a banned word. */
function findBanned(paths: readonly string[], textsOf: (path: string) => readonly string[]): string[] {
  assert.ok(banned.length > 8);
  const texts = paths.flatMap((path) => textsOf(path).map((text) => ({ path, text })));
  assert.ok(texts.length > 1000, `only ${texts.length} texts were found`);
  return texts
    .filter(({ path, text }) => pattern.test(isAboutCustody(path) ? text.replace(unnamedActors, '') : text))
    .map(({ path, text }) => `${path}: ${text.trim()}`);
}

test('comments and documents have none of the words that the glossary bans', () => {
  const paths = projectFiles().filter(
    (path) => /\.(tsx?|mjs|md)$/.test(path) && path !== 'docs/internals/glossary.md',
  );
  assert.deepEqual(findBanned(paths, textLines), []);
});

test('test names have none of the words that the glossary bans', () => {
  const paths = projectFiles().filter((path) => /^(test|examples)\/.*\.(ts|m?js)$/.test(path));
  assert.deepEqual(findBanned(paths, testNames), []);
});

test('printed text has none of the words that the glossary bans', () => {
  const found = findBanned(sourceFiles(), printedText);
  const unexpected = found.filter((text) => !exemptMessages.some((part) => text.includes(part)));
  const unusedExemptions = exemptMessages.filter((part) => !found.some((text) => text.includes(part)));
  assert.deepEqual({ unexpected, unusedExemptions }, { unexpected: [], unusedExemptions: [] });
});

/** Matches the word, but not a path, an option or another identifier that contains it. */
const journal = /(?<![\w/.-])journal(?:s|l?ed|l?ing)?(?![\w/-]|\.\w)/i;

test('printed text says "audit log", not "journal"', () => {
  // Custodians sign these sentences, so a change would void the requests that they have approved.
  const signed = /^.(?:Accept the rows that contradict|End the log, and begin a new one from) the journal/;
  const found = projectFiles()
    .filter((path) => /^(?:src|console|tools|bench|examples)\/.*\.(?:tsx?|m?js)$/.test(path))
    .flatMap((path) =>
      // The text of a component is not in quotes.
      (path.endsWith('.tsx') ? withoutComments(read(path)).split('\n') : printedText(path))
        .filter((text) => journal.test(text.replace(/\$\{[^}]*\}?/g, '')) && !signed.test(text))
        .map((text) => `${path}: ${text}`),
    );
  assert.deepEqual(found, []);
});

test('pages for users say "audit log", and have "journal" only as code', () => {
  const found = projectFiles()
    .filter((path) =>
      /^(?:README|SECURITY|docs\/(?!internals\/).*|(?:examples|packaging)\/.*)\.md$/.test(path),
    )
    .flatMap((path) =>
      read(path)
        .replace(/```[\s\S]*?```|`[^`]*`|\]\([^)]*\)/g, '')
        .split('\n')
        .filter((line) => journal.test(line))
        .map((line) => `${path}: ${line}`),
    );
  assert.deepEqual(found, []);
});

/** New users did not understand these. The code and the reference pages, which define them, may use them. */
const jargon =
  /undeclared machine|as-its-blob|never-leaves|key engine|S3 root|own reach|its own order|\b(?:lineage|sole|kmsuser|(?<!third[- ]|multi-)part(?:y|ies))\b/i;

test('the command line, the console and the guides have no jargon', () => {
  const withoutCode = (text: string) => text.replace(/\$\{[^`\n]*\}|\$\{[^`}]*|\{fact: [^}]*\}/g, '');
  const texts = projectFiles().flatMap((path) => {
    const of = (all: readonly string[]) => all.map((text) => ({ path, text }));
    if (
      /^src\/(?:cli(?!\/hsm-bridge)|base(?!\/(?:aws\/shapes|wire|files|processes))|custody|verify|server\/(?:custody|settings))\/.*\.ts$/.test(
        path,
      )
    )
      return of(printedText(path));
    // The text of a component is not in quotes: it follows a tag, or has a line to itself.
    if (/^console\/src\/.*\.tsx?$/.test(path))
      return of([
        ...printedText(path).filter((text) => !text.includes('by-party')),
        ...(withoutComments(read(path)).match(/(?<=\w>)[^<>{}=;]+(?=<)|^ +[A-Z][a-z]* [^<>{}=;]+$/gm) ?? []),
      ]);
    if (
      !/^(?:README|docs\/(?!internals\/|reference\/|concepts\/crypto|audit\/custody-report).*)\.md$/.test(
        path,
      )
    )
      return [];
    return of(
      read(path)
        .replace(/```[\s\S]*?```|`[^`]*`|\]\([^)]*\)/g, '')
        .split('\n'),
    );
  });
  assert.ok(texts.length > 1000, `only ${texts.length} texts were found`);
  assert.deepEqual(
    texts.filter(({ text }) => jargon.test(withoutCode(text))),
    [],
  );
});

test('a type that is named after a term of the glossary is declared once, and none is named Mark', () => {
  const glossaries = read('docs/reference/glossary.md') + read('docs/internals/glossary.md');
  const terms = [...glossaries.matchAll(/^\| \*\*([^*]+)\*\*/gm)].map(([, term = '']) =>
    term.toLowerCase().replaceAll(' ', ''),
  );
  const types = sourceFiles()
    .filter((path) => !path.startsWith('src/base/aws/shapes/'))
    .flatMap((path) =>
      [...read(path).matchAll(/^(?:export )?(?:class|interface|type) (\w+)/gm)].map(([, name = '']) => ({
        name,
        path,
      })),
    );
  const ambiguous = [...Map.groupBy(types, ({ name }) => name.toLowerCase())]
    .filter(([name, { length }]) => name === 'mark' || (terms.includes(name) && length > 1))
    .flatMap(([, all]) => all.map(({ name, path }) => `${path}: ${name}`));
  assert.ok(terms.length > 50);
  assert.deepEqual(ambiguous, []);
});
