/**
 * When a clone builds its program. The bundler is a stand-in: test/architecture/build.system.test.ts runs the
 * real one.
 */
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  chownSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  utimesSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, test } from 'node:test';
import { promisify } from 'node:util';
import { Clone } from './clone.ts';

/** Copies the program, and counts its own runs. Before that it runs the code in `during-build`, once. */
const BUNDLER = `
import fs from 'node:fs';
const [folder] = process.argv.slice(2);
fs.appendFileSync('builds', '.');
fs.mkdirSync(folder);
const copy = () => fs.copyFileSync('src/main.ts', folder + '/main.js');
const code = fs.existsSync('during-build') ? fs.readFileSync('during-build', 'utf8') : 'copy()';
fs.rmSync('during-build', { force: true });
eval(code);
`;
const programThatPrints = (word: string) =>
  `console.log('${word}', import.meta.filename); if (process.argv[2]) process.stdin.resume();`;

let clone: Clone;
const inClone = (path: string) => join(clone.path, path);
const builds = () => readFileSync(inClone('builds'), 'utf8').length;
const folders = () => readdirSync(clone.path).filter((name) => /^dist\..*-/.test(name));

beforeEach(() => {
  clone = new Clone();
  const migrations = ['sqlite', 'postgres'].map((name) => `src/platform/database/${name}/migrations`);
  for (const folder of ['libexec', 'node_modules/rolldown', ...migrations])
    mkdirSync(inClone(folder), { recursive: true });
  cpSync(join(import.meta.dirname, '../../bin'), inClone('bin'), { recursive: true });
  symlinkSync(process.execPath, inClone('libexec/node'));
  clone.write('tools/release/bundle.ts', BUNDLER);
  clone.write('tools/release/precompile.ts', '');
  clone.write('src/main.ts', programThatPrints('one'));
});
afterEach(() => clone.remove());

async function lockholm() {
  const { stdout, stderr } = await promisify(execFile)(inClone('bin/lockholm'));
  const [, word, main = ''] = /^(\w+) (.*)\n$/.exec(stdout) ?? assert.fail(stdout);
  return { word, main, stderr, isBundle: main.endsWith('.js') };
}

test('commands that start at once share one build, which every user can read', async () => {
  const umask = process.umask(0o077);
  const runs = await Promise.all([lockholm(), lockholm(), lockholm()]).finally(() => process.umask(umask));
  const last = await lockholm();
  assert.deepEqual(runs, [last, last, last]);
  assert.deepEqual([last.isBundle, last.stderr, builds()], [true, '', 1]);
  assert.equal(statSync(dirname(last.main)).mode & 0o777, 0o755);
});

test('an edit that keeps the size and the time of a file is built, and so is a new dependency', async () => {
  utimesSync(inClone('src/main.ts'), 1e9, 1e9);
  await lockholm();
  clone.write('src/main.ts', programThatPrints('two'));
  utimesSync(inClone('src/main.ts'), 1e9, 1e9);
  assert.equal((await lockholm()).word, 'two');
  clone.write('node_modules/.package-lock.json', '{}');
  await lockholm();
  assert.equal(builds(), 3);
});

test('old builds are removed, except that of a running server', async (t) => {
  const { main } = await lockholm();
  const server = spawn(inClone('bin/lockholm'), ['serve']);
  t.after(() => server.kill());
  await once(server.stdout, 'data');
  for (const word of ['two', 'three', 'four', 'five']) {
    clone.write('src/main.ts', programThatPrints(word));
    await lockholm();
  }
  assert.ok(existsSync(main));
  assert.equal(folders().length, 4);
});

test('if a build is killed, the sources run, and the next command builds again', async () => {
  clone.write(
    'during-build',
    "fs.writeFileSync(folder + '/main.js', ''); process.kill(process.ppid, 'SIGKILL')",
  );
  const first = await lockholm();
  assert.deepEqual([first.word, first.isBundle], ['one', false]);
  assert.match(first.stderr, /runs from its sources, because the build failed/);
  assert.equal((await lockholm()).isBundle, true);
  assert.equal(folders().length, 1);
});

test('a clone whose packages are not linked yet is told to install, and is not built', async () => {
  clone.write('src/platform/package.json', '{}');
  await assert.rejects(lockholm(), { code: 1, stderr: /lacks @lockholm\/platform\. Run npm run setup\b/ });
  assert.deepEqual(folders(), []);
  mkdirSync(inClone('node_modules/@lockholm'));
  symlinkSync('../../src/platform', inClone('node_modules/@lockholm/platform'));
  assert.equal((await lockholm()).isBundle, true);
});

test('a build is discarded if it saw an edit, even one that was undone', async () => {
  const write = (word: string) =>
    `fs.writeFileSync('src/main.ts', ${JSON.stringify(programThatPrints(word))})`;
  clone.write('during-build', `${write('two')}; copy(); ${write('one')}`);
  const { word, isBundle } = await lockholm();
  assert.deepEqual([word, isBundle, builds()], ['one', true, 2]);
});

test("another user runs the owner's build while it is up to date, and otherwise the sources", {
  skip: process.getuid?.() !== 0 && 'needs root',
}, async () => {
  await lockholm();
  chownSync(clone.path, 65534, 65534);
  assert.equal((await lockholm()).isBundle, true);
  clone.write('src/main.ts', programThatPrints('two'));
  const { word, isBundle, stderr } = await lockholm();
  assert.deepEqual([word, isBundle, stderr, builds()], ['two', false, '', 1]);
});
