/** Runs the jobs of `npm run verify`, and prints their summary. No stage stops the next. */
import { Failure, inRoot, pinnedNode, run } from '../bootstrap/project.mjs';
import { appendResult, type Counts, readCounts, saveCounts } from '../test/results.ts';
import { type Job, readUnpassed, resultsFileOf, savePlan } from './plan.ts';
import type { Check, Stage, Tests } from './stages.ts';

interface Outcome {
  readonly name: string;
  readonly seconds: number;
  readonly hasPassed: boolean;
  readonly counts: Counts;
}

/** A check counts as one test, and so does a stage that ends without the runner's summary. */
const asOneTest = (hasPassed: boolean): Counts => ({ tests: 1, passed: Number(hasPassed), skipped: 0 });

async function runCheck({ name, run: check }: Check): Promise<boolean> {
  const started = Date.now();
  let hasPassed = true;
  try {
    await check();
  } catch (error) {
    console.log(`✖ ${name}`);
    console.log(error instanceof Failure ? error.message : error);
    hasPassed = false;
  }
  appendResult(resultsFileOf(name), { name, seconds: (Date.now() - started) / 1000, hasPassed });
  saveCounts(resultsFileOf(name), asOneTest(hasPassed));
  return hasPassed;
}

async function runTests({ name, command, env = {} }: Tests, files: readonly string[]): Promise<boolean> {
  const [program = '', ...options] = command;
  const args = [inRoot(program), ...options, `--results=${resultsFileOf(name)}`, ...files];
  return (await run(pinnedNode, args, { env })).code === 0;
}

async function runStage(stage: Stage, jobs: readonly string[]): Promise<Outcome> {
  const { name } = stage;
  console.log(`▶ ${name}`);
  const started = Date.now();
  const hasPassed = 'files' in stage ? await runTests(stage, jobs) : await runCheck(stage);
  const counts = readCounts(resultsFileOf(name)) ?? asOneTest(false);
  return { name, seconds: (Date.now() - started) / 1000, hasPassed, counts };
}

function describeStage({ name, seconds, hasPassed }: Outcome, unpassed: readonly Job[]): readonly string[] {
  const files = unpassed.filter((job) => job.stage === name && job.name !== name);
  const line = `${hasPassed ? '✔' : '✖'} ${name.padEnd(20)}${seconds.toFixed(0).padStart(6)} s`;
  return [line, ...files.map((file) => `    ${file.name}`)];
}

/** Returns the totals of all stages, in the form of Node's own summary. */
function describeTotals(outcomes: readonly Outcome[], durationMs: number): readonly string[] {
  const sum = (count: keyof Counts) => outcomes.reduce((total, { counts }) => total + counts[count], 0);
  return [
    `ℹ tests ${sum('tests')}`,
    `ℹ pass ${sum('passed')}`,
    `ℹ fail ${sum('tests') - sum('passed') - sum('skipped')}`,
    `ℹ skipped ${sum('skipped')}`,
    `ℹ duration_ms ${durationMs}`,
  ];
}

/** Returns whether everything passed. `note` is printed in the summary. */
export async function runStages(
  stages: readonly Stage[],
  jobs: readonly Job[],
  note: string,
): Promise<boolean> {
  savePlan(jobs);
  const started = Date.now();
  const namesOf = (stage: Stage) => jobs.filter((job) => job.stage === stage.name).map(({ name }) => name);
  const start = (stage: Stage) => runStage(stage, namesOf(stage));
  const { checks = [], tests = [] } = Object.groupBy(
    stages.filter((stage) => namesOf(stage).length > 0),
    (stage) => ('files' in stage ? 'tests' : 'checks'),
  );
  // Most checks use one core, so they run concurrently. A stage of tests keeps all cores busy.
  const outcomes = await Promise.all(checks.map(start));
  for (const stage of tests) outcomes.push(await start(stage));
  const unpassed = readUnpassed();
  const hasPassed = unpassed.length === 0 && outcomes.every((outcome) => outcome.hasPassed);
  const summary = [
    outcomes.flatMap((outcome) => describeStage(outcome, unpassed)).join('\n'),
    note,
    hasPassed ? '' : 'To repeat what failed: npm run verify -- --failed',
    describeTotals(outcomes, Date.now() - started).join('\n'),
  ];
  console.log(`\n${summary.filter(Boolean).join('\n\n')}`);
  return hasPassed;
}
