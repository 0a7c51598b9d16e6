/**
 * npm run coverage: measures which branches of src/ the tests reach. See
 * docs/internals/testing.md#coverage-and-mutants.
 */
import {
  chmodSync,
  copyFileSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { stripTypeScriptTypes } from 'node:module';
import { availableParallelism, tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { pathToFileURL } from 'node:url';
import { Failure, inRoot, main, root } from '../bootstrap/project.mjs';
import { build } from '../release/build.ts';
import { addCounts, type Totals } from './counts.ts';
import { report } from './report.ts';
import { describeResults, isCurrent, listTests, readResults, writeResult } from './results.ts';
import { exitOnSignals, readArguments, runTest, withPrerequisites } from './run.ts';
import { hashOf, listSources, textOf } from './source.ts';

const USAGE = 'npm run coverage -- [--jobs N] [--first-tier] [--again] [--report] [FILE...]';
const LIMIT_SECONDS = 1800;
const REDUCE_MS = 1000;
const built = inRoot('dist.coverage');
const stripped = inRoot('coverage', 'stripped');

interface Selection {
  readonly positionals: readonly string[];
  readonly again: boolean;
  readonly 'first-tier': boolean;
}

function select({ positionals, again, 'first-tier': isFirstTier }: Selection) {
  const all = listTests();
  const named = positionals.flatMap((pattern) => {
    const files = globSync(pattern)
      .map((file) => relative(root, file))
      .filter((file) => all.includes(file));
    if (files.length === 0) throw new Failure(`No test file that can be measured matches ${pattern}.`);
    return files;
  });
  const tests = new Set(named.length > 0 ? named : all);
  for (const result of again ? [] : readResults())
    if (result.outcome === 'passed' && isCurrent(result)) tests.delete(result.test);
  return [...tests].filter((test) => !(isFirstTier && test.endsWith('.system.test.ts')));
}

/** Fills the probe's cache. Types become spaces, so offsets stay the same. */
function stripTypes() {
  mkdirSync(stripped, { recursive: true });
  for (const path of [...listSources(), ...globSync('test/support/*.ts')]) {
    const file = join(stripped, hashOf(path));
    if (existsSync(file)) continue;
    writeFileSync(`${file}.part`, stripTypeScriptTypes(textOf(path)));
    renameSync(`${file}.part`, file);
  }
}

/**
 * Returns a new folder with a copy of the probe. Some tests run programs as other users, who must write there
 * too.
 */
function createInbox() {
  const inbox = mkdtempSync(join(tmpdir(), 'lockholm-coverage-'));
  const prefixes = [inRoot('src'), built].map((folder) => `${pathToFileURL(folder)}/`);
  copyFileSync(inRoot('tools', 'coverage', 'probe.cjs'), join(inbox, 'probe.cjs'));
  writeFileSync(join(inbox, 'settings.json'), JSON.stringify({ prefixes, runner: process.pid, stripped }));
  writeFileSync(join(inbox, 'package.json'), '{}');
  chmodSync(inbox, 0o1777);
  process.on('exit', () => rmSync(inbox, { recursive: true, force: true, maxRetries: 3 }));
  return inbox;
}

async function measure(test: string, program: string) {
  const inbox = createInbox();
  const totals: Totals = new Map();
  const reduce = () => {
    for (const file of globSync(join(inbox, '*.counts'))) {
      addCounts(totals, JSON.parse(readFileSync(file, 'utf8')));
      rmSync(file);
    }
  };
  const timer = setInterval(reduce, REDUCE_MS);
  let result = await runTest(test, {
    flags: [`--require=${join(inbox, 'probe.cjs')}`],
    env: { TESTED_PROGRAM: program, NODE_COMPILE_CACHE: undefined },
    limitSeconds: LIMIT_SECONDS,
  });
  clearInterval(timer);
  reduce();
  const seconds = join(inbox, 'seconds');
  if (existsSync(seconds)) result = { ...result, seconds: Number(readFileSync(seconds, 'utf8')) };
  writeResult(test, result, totals);
  return result;
}

async function measureAll(tests: readonly string[], jobs: number) {
  console.log(`Building, then running ${tests.length} test files.`);
  stripTypes();
  const program = await build(built, inRoot('test', 'support', 'check-bounds.ts'), 'hidden');
  const queue = tests.values();
  let done = 0;
  const work = async () => {
    for (const test of queue) {
      const { outcome, seconds } = await measure(test, program);
      console.log(`${++done}/${tests.length} ${outcome} in ${seconds.toFixed(1)} s: ${test}`);
      if (outcome === 'passed') continue;
      console.log(`  See coverage/results/${test}.log`);
      process.exitCode = 1;
    }
  };
  await Promise.all(Array.from({ length: jobs }, work));
}

await main(async () => {
  const options = readArguments(USAGE, {
    jobs: availableParallelism() + 1,
    'first-tier': false,
    again: false,
    report: false,
  });
  exitOnSignals();
  const tests = options.report ? [] : select(options);
  if (tests.length > 0) await withPrerequisites(tests, () => measureAll(tests, options.jobs));
  const results = readResults();
  report(results.filter(({ test, hash, outcome }) => outcome === 'passed' && hash === hashOf(test)));
  console.log(`\n${describeResults(results)} Open coverage/html/index.html.`);
});
