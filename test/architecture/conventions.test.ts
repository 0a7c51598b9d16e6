import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { posix } from 'node:path';
import { test } from 'node:test';
import { countLinesWithoutComments } from '../../tools/processes/imports.ts';
import { projectFiles, read, root } from './source.ts';

const files = projectFiles();
const texts = files.filter((path) => /\.(tsx?|css|mjs|md|json|ya?ml|sql|sh|py|txt)$|^\.ci\/run$/.test(path));
const code = texts.filter((path) => /\.(tsx?|css|mjs|sql|sh|py)$/.test(path));
const thisFile = 'test/architecture/conventions.test.ts';

const linesMatching = (paths: readonly string[], pattern: RegExp): readonly string[] =>
  paths
    .filter((path) => path !== thisFile)
    .flatMap((path) =>
      read(path)
        .split('\n')
        .filter((line) => pattern.test(line))
        .map((line) => `${path}: ${line.trim().slice(0, 120)}`),
    );

test('the code has no to-do comments', () => {
  assert.deepEqual(linesMatching(code, /\b(?:TODO|FIXME|XXX|HACK)\b/), []);
});

test('no check is switched off in src/ or console/', () => {
  const source = code.filter((path) => /^(?:src|console)\//.test(path));
  assert.deepEqual(linesMatching(source, /biome-ignore|@ts-(?:ignore|expect-error|nocheck)/), []);
});

test('the type checker and the linter stay strict', () => {
  const { compilerOptions } = JSON.parse(read('tsconfig.json'));
  for (const option of [
    'strict',
    'noUncheckedIndexedAccess',
    'exactOptionalPropertyTypes',
    'erasableSyntaxOnly',
  ]) {
    assert.equal(compilerOptions[option], true, option);
  }
  const { rules } = JSON.parse(read('biome.json')).linter;
  assert.equal(rules.suspicious.noExplicitAny, 'error');
  assert.equal(rules.style.noNonNullAssertion, 'error');
});

test("no file contains a path from a developer's machine", () => {
  const models = (path: string) => path.startsWith('tools/models/');
  assert.deepEqual(
    linesMatching(
      texts.filter((path) => !models(path)),
      /(?<![\w./}-])\/(?:home|Users|root|work)\/\w/,
    ),
    [],
  );
});

const withoutCodeBlocks = (markdown: string): string => markdown.replace(/^ *(`{3,})[\s\S]*?^ *\1$/gm, '');

/** Returns the anchors that GitHub gives to the headings of a document. A repeated heading gets a number. */
function anchorsOf(markdown: string): readonly string[] {
  const anchors: string[] = [];
  for (const [, heading = ''] of withoutCodeBlocks(markdown).matchAll(/^#{1,6} +(.+)$/gm)) {
    const slug = heading
      .replace(/\]\([^)]*\)/g, '')
      .toLowerCase()
      .replace(/[^\p{L}\p{N}_ -]/gu, '')
      .replaceAll(' ', '-');
    let anchor = slug;
    for (let count = 1; anchors.includes(anchor); count++) anchor = `${slug}-${count}`;
    anchors.push(anchor);
  }
  return anchors;
}

/** Whether the project has this file or folder and, in a document, a heading with this anchor. */
function hasTarget(path: string, anchor: string | undefined): boolean {
  if (!files.includes(path)) return files.some((file) => file.startsWith(posix.join(path, '/')));
  return anchor === undefined || !path.endsWith('.md') || anchorsOf(read(path)).includes(anchor);
}

test('headings get the same anchors as on GitHub', () => {
  const lines = ["# A tenant's `--key_id`", '```sh', '# comment', '```', '## [PKCS#11](a.md)', '### PKCS#11'];
  assert.deepEqual(anchorsOf(lines.join('\n')), ['a-tenants---key_id', 'pkcs11', 'pkcs11-1']);
});

test('relative links in documents lead to files and headings of the project', () => {
  const problems = texts
    .filter((path) => path.endsWith('.md'))
    .flatMap((path) =>
      [...read(path).matchAll(/\]\((?!https?:|mailto:)([^)\s]+)\)/g)].flatMap(([, link = '']) => {
        const [file, anchor] = link.split('#');
        const target = file ? posix.join(posix.dirname(path), file) : path;
        return hasTarget(target, anchor) ? [] : [`${path} links to ${link}`];
      }),
    );
  assert.deepEqual(problems, []);
});

test('the pages and headings that code and packaging name exist', () => {
  const mentions = files
    .filter((path) => /^(?:src|console|tools|packaging)\//.test(path) && !path.startsWith('tools/models/'))
    .flatMap((path) =>
      // The first alternative consumes URLs, which name the pages of other projects.
      [...read(path).matchAll(/https?:\/\/\S+|\b(docs\/[\w./-]+\.md)(?:#([\w-]+))?/g)].flatMap(
        ([text, page, anchor]) => (page === undefined ? [] : [{ path, text, page, anchor }]),
      ),
    );
  assert.ok(mentions.length > 100, `only ${mentions.length} were found`);
  const broken = mentions.filter(({ page, anchor }) => !hasTarget(page, anchor));
  assert.deepEqual(
    broken.map(({ path, text }) => `${path} names ${text}`),
    [],
  );
});

test('each decision has the headings Context, Decision and Rejected', () => {
  const pages = files.filter((path) => /^docs\/internals\/decisions\/(?!README)/.test(path));
  const headingsOf = (path: string) => withoutCodeBlocks(read(path)).match(/(?<=^## ).+/gm) ?? [];
  assert.ok(pages.length > 0);
  assert.deepEqual(
    pages.filter((path) => headingsOf(path).join() !== 'Context,Decision,Rejected'),
    [],
  );
});

/** The maximum length of a file that is not generated. Lines that have only a comment do not count. */
const LINES = 400;
const COLUMNS = 110;
const isGenerated = (path: string): boolean => /^.*Generated by tools\//.test(read(path));

test('comments are no wider than the code', () => {
  const written = code.filter((path) => /^(?!examples\/).*\.(tsx?|mjs)$/.test(path) && !isGenerated(path));
  const comments = new RegExp(`^(?=.{${COLUMNS + 1}}) *(?:/\\*\\*|\\*|//) (?!biome-ignore|@ts-)`);
  assert.deepEqual(linesMatching(written, comments), []);
});

test('files are short', () => {
  const lines = (path: string) => countLinesWithoutComments(read(path));
  const long = code.filter((path) => /\.(tsx?|mjs)$/.test(path) && lines(path) > LINES);
  assert.deepEqual(
    long.filter((path) => !isGenerated(path)),
    [],
  );
});

test('each guide and reference page is in docs/README.md, and so in the sidebar of the site', () => {
  const index = read('docs/README.md');
  const pages = projectFiles().filter((path) => /^docs\/(?!internals\/|README).*\.md$/.test(path));
  assert.deepEqual(
    pages.filter((path) => !index.includes(`(${posix.relative('docs', path)})`)),
    [],
  );
});

for (const folder of ['docs/internals/formats', 'docs/internals/decisions']) {
  test(`each page of ${folder} is in its index`, () => {
    const index = `${folder}/README.md`;
    const pages = files.filter((path) => posix.dirname(path) === folder && path.endsWith('.md'));
    const listed = existsSync(posix.join(root, index)) ? read(index) : '';
    assert.deepEqual(
      pages.filter((path) => path !== index && !listed.includes(`(${posix.basename(path)})`)),
      [],
    );
  });
}
