/** Keeps the subjects true by which `npm run verify` selects system tests: tools/verify/subjects.ts. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { filesOfTier, tierOf } from '../../tools/test/tiers.ts';
import {
  declaredSubjects,
  isSelectedBy,
  mirroredSubjects,
  needsOnlyNode,
} from '../../tools/verify/subjects.ts';
import { projectFiles, read } from './source.ts';

const systemTests = filesOfTier('system');
const files = projectFiles();

test('a system test that needs other programs mirrors a folder of src/, or has a line `// Subjects: PATH...`', () => {
  assert.deepEqual(
    systemTests.filter(
      (file) => !needsOnlyNode(file) && [...mirroredSubjects(file), ...declaredSubjects(file)].length === 0,
    ),
    [],
  );
});

test('every declared subject is the beginning of a path that exists', () => {
  const missing = systemTests.flatMap((file) =>
    declaredSubjects(file)
      .filter((subject) => subject === '' || !files.some((path) => path.startsWith(subject)))
      .map((subject) => `${file}: ${subject}`),
  );
  assert.deepEqual(missing, []);
});

test('a changed guide selects the system tests that it names', () => {
  const named = files
    .filter((path) => path.endsWith('.md'))
    .flatMap((page) =>
      [...read(page).matchAll(/<!-- tested: (\S+)/g)].map(([, file = '']) => ({ page, file })),
    )
    .filter(({ file }) => tierOf(file) === 'system');
  assert.ok(named.length > 0);
  assert.deepEqual(
    named.filter(({ page, file }) => !systemTests.includes(file) || !isSelectedBy([page], file)),
    [],
  );
});
