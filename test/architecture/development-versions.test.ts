/**
 * The versions before 0.7.0 were never published, so no guide or source file names such a version or a
 * commit. The exception is the message that refuses their data.
 */
import assert from 'node:assert/strict';
import { basename } from 'node:path';
import { test } from 'node:test';
import { projectFiles, read } from './source.ts';

const patterns = [
  // A whole version, unless it is part of an IP address, or belongs to a package as in `name@0.3.0`.
  /(?<![\d.@])0\.[1-6]\.0(?!\.?\d)/g,
  // A version without its last number needs a word that distinguishes it from a measurement.
  /\b(?:Lockholm|version|release)s?[\s*/]+v?0\.[1-6](?!\.?\d)/gi,
  /\bcommits?[\s*/`-]+(?=[a-f]*\d)(?=\d*[a-f])[\da-f]{7,40}\b/gi,
  /\b7c4caaa/g,
];

/** The tested version of another project, which has no releases. */
const OTHER_PROJECT = '| aws-encryption-provider | commit ';

const findMentions = (text: string): readonly string[] =>
  patterns.flatMap((pattern) => text.replace(OTHER_PROJECT, '').match(pattern) ?? []);

const isGuide = (path: string): boolean =>
  path.endsWith('.md') && !/^(?:docs\/internals|test|bench|tools)\//.test(path);

/** The files that list the versions of dependencies are left out. */
const isShippedSource = (path: string): boolean =>
  /^(?:src|console\/src|lib|packaging|examples)\//.test(path) &&
  !['package.json', 'package-lock.json'].includes(basename(path)) &&
  path !== 'src/base/development-data.ts';

test('a version or a commit is found, and other numbers are not', () => {
  for (const text of [
    'Rows of 0.5.0.',
    '/opt/lockholm-0.6.0/bin',
    'Lockholm 0.4 generated',
    'in version\n * 0.3.',
    'commit `3af76ff0`',
    'Check out 7c4caaadc.',
  ])
    assert.notDeepEqual(findMentions(text), [], text);
  for (const text of [
    'Lockholm 0.7.0, and version 0.7',
    '10.0.5.0/24, 0.1.0.0, 10.5.0.1 and 0.0.0.0',
    'p11-kit version 0.25.3, age-encryption 0.3.1 and Node 20.5.0',
    'RFC 9110, section 10.2.0, and the OID 1.3.132.0.6.0',
    '0.5 seconds, or 0.42 × Vault',
    'commit 1000000 rows',
  ])
    assert.deepEqual(findMentions(text), [], text);
});

test('no guide or source file names a development version or a commit', () => {
  const found = projectFiles()
    .filter((path) => isGuide(path) || isShippedSource(path))
    .flatMap((path) => findMentions(read(path)).map((mention) => `${path}: ${mention}`));
  assert.deepEqual(found, []);
});
