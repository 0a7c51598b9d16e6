/** `npm test` in a small clone, with a fault planted in the middle file of each shared process. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { after, test } from 'node:test';
import { groupFiles } from '../../tools/test/groups.ts';
import { readResults } from '../../tools/test/results.ts';
import { filesOfTier } from '../../tools/test/tiers.ts';
import { Clone } from './clone.ts';

// Subjects: tools/test/

const clone = new Clone();
after(() => clone.remove());
const inClone = (path: string) => join(clone.path, path);
clone.write('tools/bootstrap/program.mjs', "export const ensureBuilt = () => 'main.js';");
mkdirSync(inClone('node_modules/.bin'), { recursive: true });
symlinkSync(process.execPath, inClone('node_modules/.bin/node'));

/** Writes a test file that records the ID of its process. */
function writeTest(file: string, body = "test('passes', () => {});"): string {
  mkdirSync(dirname(inClone(file)), { recursive: true });
  const imports = "import fs from 'node:fs'; import { after, test } from 'node:test';";
  clone.write(file, `${imports} fs.writeFileSync('${file}.pid', String(process.pid));\n${body}`);
  return file;
}
const pidOf = (file: string) => readFileSync(inClone(`${file}.pid`), 'utf8');

const writeGroup = (folder: string, body: string) =>
  [
    writeTest(`test/${folder}/a.test.ts`),
    writeTest(`test/${folder}/b.test.ts`, body),
    writeTest(`test/${folder}/c.test.ts`),
  ] as const;

function runTests(...args: readonly string[]) {
  const { status, stdout, stderr } = spawnSync(
    process.execPath,
    ['tools/test/runner.ts', '--results=results.tsv', ...args],
    { cwd: clone.path, env: { NODE_COMPILE_CACHE: inClone('compiled') }, encoding: 'utf8' },
  );
  const results = readResults(inClone('results.tsv'));
  const failed = results.filter(({ hasPassed }) => !hasPassed).map(({ name }) => name);
  return { status, output: stdout + stderr, failed: failed.sort(), reported: results.length };
}

/** Plants each fault in a group of its own, and checks that exactly the files with faults fail. */
function assertCaught(faults: Record<string, readonly [body: string, message: RegExp]>, ...args: string[]) {
  const groups = Object.entries(faults).map(([folder, [body]]) => writeGroup(folder, body));
  const { status, output, failed, reported } = runTests(...groups.flat(), ...args);
  assert.equal(status, 1, output);
  assert.deepEqual(failed, groups.map(([, planted]) => planted).sort(), output);
  assert.equal(reported, groups.flat().length);
  for (const [, message] of Object.values(faults)) assert.match(output, message);
  for (const [earlier, planted, later] of groups) {
    assert.ok(output.includes(`✖ ${planted}\n`), output);
    assert.ok(output.includes(`npm test -- ${earlier} ${planted}\n`), output);
    assert.equal(pidOf(planted), pidOf(earlier));
    assert.notEqual(pidOf(later), pidOf(planted));
  }
}

test('a failure in a test, a hook or an import fails the run, and names the file', () => {
  assertCaught({
    test: ["test('fails', () => { throw new Error('in a test'); });", /in a test/],
    hook: ["test('passes', () => {}); after(() => { throw new Error('in a hook'); });", /in a hook/],
    import: ["throw new Error('in an import');", /in an import/],
    late: ["test('ends', () => { setTimeout(() => { throw new Error('too late'); }, 50); });", /too late/],
  });
});

test('an early exit with code 0 fails the run, and names the file', () => {
  assertCaught({ exit: ["test('exits', () => process.exit(0));", /b\.test\.ts ended with exit code 0/] });
});

test('a killed process fails the run, and names the file', () => {
  assertCaught({ kill: ["process.kill(process.pid, 'SIGKILL');", /b\.test\.ts ended with signal SIGKILL/] });
});

test('a hang or a leaked handle fails the run, and names the file', () => {
  assertCaught(
    {
      wait: ["test('waits', () => new Promise(() => {}));", /wait\/b\.test\.ts did not finish.*: waits/],
      block: [
        "test('blocks', () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0));",
        /block\/b\.test\.ts did not finish/,
      ],
      leak: ["test('leaks', () => { setInterval(() => {}, 1000); });", /leak\/b\.test\.ts did not finish/],
    },
    '--file-timeout=15',
    '--test-concurrency=3',
  );
});

test('a file that changes the process without the marker fails', () => {
  assertCaught({
    variable: ["process.env.PLANTED = '1';", /changed process\.env\.PLANTED.*Own process/],
    folder: ["process.chdir('src');", /changed the working directory/],
    builtin: ['fs.statfsSync = () => {};', /changed fs\.statfsSync/],
    clock: ["test('mocks', ({ mock: m }) => { m.method(performance, 'now'); });", /mocks performance\.now/],
  });
});

test('a file with the marker runs alone, and must report too', () => {
  const marker = '// Own process: it changes the environment.\n';
  const files = writeGroup('marked', `${marker}test('sets', () => { process.env.PLANTED = '1'; });`);
  const exits = writeTest('test/marked/d.test.ts', `${marker}test('exits', () => process.exit(0));`);
  const { status, failed } = runTests(...files, exits);
  assert.deepEqual([status, failed], [1, [exits]]);
  assert.equal(pidOf(files[0]), pidOf(files[2]));
  assert.notEqual(pidOf(files[0]), pidOf(files[1]));
});

test('files share the modules of src/ but not their helpers, and may wait for an unreferenced timer', () => {
  const body = (loads: number) => `import assert from 'node:assert';
    import { count as shared } from '../../src/count.ts';
    import { count as own } from './count.ts';
    test('waits', () => new Promise((resolve) => setTimeout(resolve, 20).unref()));
    test('counts', () => assert.deepEqual([shared(), own()], [${loads}, 1]));`;
  const files = [1, 2, 3].map((loads) => writeTest(`test/modules/${loads}.test.ts`, body(loads)));
  for (const folder of ['src', 'test/modules'])
    clone.write(`${folder}/count.ts`, 'let calls = 0; export const count = () => ++calls;');
  const { status, output } = runTests(...files);
  assert.equal(status, 0, output);
  assert.match(output, /ℹ pass 6\n/);
});

test('the groups do not depend on which other files exist, or on their order', () => {
  const all = filesOfTier('quick');
  const some = all.filter((_, index) => index % 3 > 0);
  const groupsOfSome = (files: readonly string[]) =>
    groupFiles(files, false)
      .map((group) => group.files.filter((file) => some.includes(file)).join())
      .filter(Boolean)
      .sort();
  assert.deepEqual(groupsOfSome(some.toReversed()), groupsOfSome(all));
});
