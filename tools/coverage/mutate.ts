/**
 * npm run mutate: removes checks at random, and lists those that no test misses. It changes only a copy of
 * the project. See docs/internals/testing.md#coverage-and-mutants.
 */
import { execFileSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import {
  cpSync,
  existsSync,
  globSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { availableParallelism } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { pathToFileURL } from 'node:url';
import { Failure, inRoot, main, root } from '../bootstrap/project.mjs';
import {
  addSwitches,
  applyMutant,
  drawSample,
  findReaching,
  judge,
  type Mutant,
  switchOf,
  VERDICTS,
} from './mutants.ts';
import { describeResults, type Result, readResults } from './results.ts';
import { exitOnSignals, readArguments, runTest, type TestRun, withPrerequisites } from './run.ts';
import { cached, criticalFolders, isWithin, listSources, textOf } from './source.ts';

const USAGE =
  'npm run mutate -- [--sample N] [--seed S] [--budget SECONDS] [--jobs N] [--only NUMBER] [--list] [FOLDER...]';

/** A mutant of the sample, with the results of the tests that reach it. */
interface DrawnMutant extends Mutant {
  readonly path: string;
  readonly number: number;
  readonly tests: readonly Result[];
}

function readSources(folders: readonly string[]) {
  const all = listSources();
  const paths = folders.flatMap((folder) => {
    const found = all.filter((path) => isWithin(path, relative(root, folder)));
    if (found.length === 0)
      throw new Failure(`${folder} has no source. Name a folder or file such as src/seal-rotation.`);
    return found;
  });
  return [...new Set(paths)].map((path) => [path, textOf(path)] as const);
}

/** Copies the project, with its uncommitted changes, to a folder that is removed on exit. */
function copyProject() {
  const copy = mkdtempSync(inRoot('coverage', 'copy-'));
  process.on('exit', () => rmSync(copy, { recursive: true, force: true, maxRetries: 3 }));
  const present = (paths: readonly string[]) => paths.filter((path) => path !== '' && existsSync(path));
  const listed = execFileSync('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard']);
  for (const path of present([...String(listed).split('\0'), 'console/dist']))
    cpSync(path, join(copy, path), { recursive: true });
  // The sandbox grants real paths, so the libraries cannot be behind a symbolic link.
  execFileSync('cp', ['-al', 'node_modules', copy]);
  for (const path of present(['test/.cache', 'console/node_modules']))
    symlinkSync(inRoot(path), join(copy, path));
  // Some tests ask git for the project's files.
  execFileSync('git', ['init', '--quiet', copy]);
  return copy;
}

/** Changes the text of a file until the result is disposed. */
function changeFile(path: string, change: (text: string) => string): Disposable {
  const before = readFileSync(path, 'utf8');
  writeFileSync(path, change(before));
  return { [Symbol.dispose]: () => writeFileSync(path, before) };
}

/** Builds a copy of the project with a switch for each mutant, and returns the path of its program. */
async function buildWithSwitches(cwd: string, mutants: readonly DrawnMutant[]) {
  const { build }: typeof import('../release/build.ts') = await import(
    pathToFileURL(join(cwd, 'tools/release/build.ts')).href
  );
  using changes = new DisposableStack();
  for (const [path, ofFile] of Map.groupBy(mutants, ({ path }) => path))
    changes.use(changeFile(join(cwd, path), (text) => addSwitches(text, ofFile)));
  return await build(join(cwd, 'dist.mutant'), join(cwd, 'test', 'support', 'check-bounds.ts'));
}

/** Returns a function that runs a test file in a copy of the project, with a mutant or without one. */
async function createRunner(mutants: readonly DrawnMutant[]) {
  const cwd = copyProject();
  const program = await buildWithSwitches(cwd, mutants);
  const env = { TESTED_PROGRAM: program, NODE_COMPILE_CACHE: join(cwd, 'coverage', 'compiled') };
  const bundles = globSync(join(dirname(program), '**', '*.js'));
  const bundlesWith = cached((isOn: string) => bundles.filter((file) => readFileSync(file).includes(isOn)));
  return async ({ test, seconds }: Result, mutant?: DrawnMutant) => {
    using changes = new DisposableStack();
    if (mutant) {
      const isOn = switchOf(mutant.number);
      changes.use(changeFile(join(cwd, mutant.path), (text) => applyMutant(text, mutant)));
      for (const file of bundlesWith(isOn))
        changes.use(changeFile(file, (text) => text.replaceAll(isOn, 'true')));
    }
    return await runTest(test, { cwd, env, limitSeconds: 60 + 2 * seconds });
  };
}

function describe({ number, path, start, kind }: DrawnMutant, note: string) {
  const line = textOf(path).slice(0, start).split('\n').length;
  return `#${number} ${path}:${line} ${kind}: ${note}\n      ${textOf(path).split('\n')[line - 1]?.trim()}`;
}

async function evaluateAll(mutants: readonly DrawnMutant[], budget: number, jobs: number) {
  const queue = mutants.values();
  const unchanged = new Map<Result, Promise<TestRun>>();
  const lists = new Map<string, string[]>(VERDICTS.map((verdict) => [verdict, []]));
  const work = async () => {
    const run = await createRunner(mutants);
    const passesUnchanged = async (test: Result) =>
      (await unchanged.getOrInsertComputed(test, () => run(test))).outcome === 'passed';
    for (const mutant of queue) {
      const runMutated = (test: Result) => run(test, mutant);
      const { verdict, reason } = await judge(mutant.tests, budget, { runMutated, passesUnchanged });
      console.log(describe(mutant, `${verdict} (${reason})`));
      lists.get(verdict)?.push(describe(mutant, reason));
    }
  };
  await Promise.all(Array.from({ length: Math.min(jobs, mutants.length) }, work));
  for (const [verdict, list] of lists)
    if (verdict !== 'caught' && list.length > 0) console.log(`\n${verdict}:\n  ${list.join('\n  ')}`);
  console.log(`\n${[...lists].map(([verdict, { length }]) => `${length} ${verdict}`).join(', ')}.`);
}

await main(async () => {
  const defaults = {
    sample: 50,
    seed: randomInt(1, 1e9),
    budget: 300,
    jobs: availableParallelism(),
    only: 0,
    list: false,
  };
  const { sample, seed, budget, jobs, only, list, positionals } = readArguments(USAGE, defaults);
  const drawn = drawSample(readSources(positionals.length > 0 ? positionals : criticalFolders), sample, seed);
  if (only > drawn.mutants.length) throw new Failure(`--only takes a number up to ${drawn.mutants.length}.`);
  const results = readResults();
  if (results.length === 0) throw new Failure('No coverage has been measured. Run: npm run coverage');
  const mutants = drawn.mutants
    .map((mutant, index) => ({ ...mutant, number: index + 1, tests: findReaching(mutant, results) }))
    .filter(({ number }) => !only || number === only);
  console.log(`Seed ${seed}: ${mutants.length} of ${drawn.total} mutants. ${describeResults(results)}`);
  if (list) {
    for (const mutant of mutants)
      console.log(describe(mutant, `reached by ${mutant.tests.length} test files`));
    return;
  }
  exitOnSignals();
  const tests = mutants.flatMap((mutant) => mutant.tests.map(({ test }) => test));
  await withPrerequisites(tests, () => evaluateAll(mutants, budget, jobs));
});
