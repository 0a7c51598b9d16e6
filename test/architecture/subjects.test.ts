/** Keeps the subjects true by which `npm run verify` selects system tests: tools/verify/subjects.ts. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { filesOfTier, tierOf } from '../../tools/test/tiers.ts';
import { COMMAND_CODE, RELATED, SHARED } from '../../tools/verify/subject-tables.ts';
import {
  declaredSubjects,
  folderSubjects,
  isPage,
  isQuickTestSelectedBy,
  isSelectedBy,
} from '../../tools/verify/subjects.ts';
import { serviceFolders } from './import-graph.ts';
import { projectFiles, read } from './source.ts';

const systemTests = filesOfTier('system');
const files = projectFiles();

test('a system test mirrors a folder of src/, or has a line `// Subjects: PATH...`', () => {
  assert.deepEqual(
    systemTests.filter((file) => [...folderSubjects(file), ...declaredSubjects(file)].length === 0),
    [],
  );
});

test('every source file selects a system test that is specific to it', () => {
  // Tests that any new folder would select do not count.
  const specific = systemTests.filter((file) => !isSelectedBy(['src/new/index.ts'], file));
  const sources = files.filter((path) => /^(?:src|console\/src|lib|bin)\//.test(path) && !isPage(path));
  assert.deepEqual(
    sources.filter((path) => !specific.some((file) => isSelectedBy([path], file))),
    [],
    'Add a system test for this code, or an entry to tools/verify/subject-tables.ts.',
  );
});

test('every path in subject-tables.ts exists', () => {
  const prefixes = [
    ...SHARED,
    ...Object.entries(RELATED).flat(2),
    ...Object.entries(COMMAND_CODE).flatMap(([command, code]) => [`src/cli/commands/${command}/`, ...code]),
  ];
  assert.deepEqual(
    prefixes.filter((prefix) => !files.some((path) => path.startsWith(prefix))),
    [],
  );
});

test('every path of src/ in stages.ts exists', () => {
  const prefixes = read('tools/verify/stages.ts').match(/(?<=')src\/[^']*/g) ?? assert.fail('no paths');
  assert.deepEqual(
    prefixes.filter((prefix) => !files.some((path) => path.startsWith(prefix))),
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

const selectedBy = (...changes: readonly string[]) =>
  systemTests.filter((file) => isSelectedBy(changes, file));
const quickTests = filesOfTier('quick');
const quickSelectedBy = (...changes: readonly string[]) =>
  quickTests.filter((file) => isQuickTestSelectedBy(changes, file));

/** A changed file, a system test that it selects, and one that it does not. */
const SELECTIONS = [
  ['src/s3/index.ts', 's3/kill', 'kms/key-specs'],
  ['src/xks/index.ts', 'system/docs/xks-proxy', 'system/docs/iam'],
  ['src/keys/seal/changes.ts', 'seal-rotation/attacks', 's3/kill'],
  ['src/kms/index.ts', 'system/fixtures/0.7.0', 'system/docs/iam'],
  ['src/kms/new.ts', 'tagging/tagging', 'system/docs/iam'],
  ['src/audit-verifier/new.ts', 'system/fixtures/0.7.0', 'system/docs/iam'],
  ['src/policy/new.ts', 's3/policy-keys', 's3/kill'],
  ['src/keys/pkcs11/new.ts', 'seal-rotation/device', 'system/docs/iam'],
  ['src/cli/commands/recover/index.ts', 'recovery/with-repository', 's3/kill'],
  ['src/cli/setup/plan.ts', 'system/docs/kubernetes-secrets', 's3/kill'],
  ['src/cli/hsm-client/connect.ts', 'system/docs/hsm', 's3/kill'],
  ['src/cli/client/approval-signing.ts', 'system/docs/custodians', 's3/kill'],
  ['src/audit-tree/history/gaps.ts', 'recovery/gate', 's3/kill'],
  ['docs/storage/ebs-volumes.md', 'ebs/connect', 'system/docs/iam'],
  ['README.md', 'system/docs/readme', 'system/docs/iam'],
  ['test/support/console.ts', 'console/keys', 'system/docs/iam'],
] as const;

for (const [change, included, excluded] of SELECTIONS)
  test(`${change} selects ${included}, but not ${excluded}`, () => {
    const selects = (name: string) => selectedBy(change).includes(`test/${name}.system.test.ts`);
    assert.deepEqual([selects(included), selects(excluded)], [true, false]);
  });

test('a service selects less than a quarter of the system tests', () => {
  for (const path of serviceFolders.map((folder) => `${folder}index.ts`))
    assert.ok(selectedBy(path).length < systemTests.length / 4, path);
});

test('shared code and dependencies select all system tests, and no change selects none', () => {
  for (const path of ['src/base/ids.ts', 'src/server/api-process/api-process.ts', 'package-lock.json'])
    assert.deepEqual(selectedBy(path), systemTests);
  assert.deepEqual(selectedBy(), []);
});

test('pages that no test reads select only the structural tests, even beside shared code', () => {
  const pages = ['docs/unread.md', 'src/base/UNREAD.md'];
  assert.deepEqual(selectedBy(...pages), []);
  assert.deepEqual(
    quickSelectedBy(...pages),
    quickTests.filter((file) => file.startsWith('test/architecture/')),
  );
});

test('a page selects the quick tests that read it, and any other file selects them all', () => {
  assert.ok(
    quickSelectedBy('docs/reference/compatibility.md').includes('test/system/docs/compatibility.test.ts'),
  );
  assert.deepEqual(quickSelectedBy('CHANGELOG.md', 'src/cli/commands/recover/index.ts'), quickTests);
});
