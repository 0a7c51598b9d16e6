/**
 * `npm run soak -- policies`: compares our policy decisions with those of an independent evaluator. It fails
 * on the first difference that no rule of known-differences.ts explains, and prints that case, shrunk, as
 * input for `lockholm policy decide`.
 *
 * - `--cases N` and `--seed N` choose the cases. The default is 100,000 cases with a new seed.
 * - `--without RULE` turns a rule off, and so shows a small example of its difference.
 * - `--faults` plants each fault of faults.ts in turn, and fails unless the comparison finds them all.
 */
import { randomInt } from 'node:crypto';
import { parseArgs } from 'node:util';
import { decideCase } from '../../../src/platform/auth/decision-case.ts';
import { decisionCaseOf } from './case.ts';
import { type Comparison, type Difference, findDifference, isUnexplained, judge } from './compare.ts';
import { faults, plant } from './faults.ts';
import { rules } from './known-differences.ts';
import { loadSimulator, SIMULATOR } from './simulator.ts';
import { Tally } from './tally.ts';

const { values } = parseArgs({
  options: {
    cases: { type: 'string', default: '100000' },
    seed: { type: 'string', default: String(randomInt(1, 2 ** 31)) },
    without: { type: 'string' },
    faults: { type: 'boolean', default: false },
  },
});
const run = { seed: Number(values.seed), count: Number(values.cases) };
if (!Object.values(run).every((number) => Number.isInteger(number) && number > 0))
  throw new Error('--cases and --seed must be positive integers');
if (values.without !== undefined && !rules.some(({ name }) => name === values.without))
  throw new Error(`--without takes one of these rules: ${rules.map(({ name }) => name).join(', ')}`);

const simulate = loadSimulator();
const comparisonWith = (evaluate: typeof decideCase): Comparison => ({
  decide: (each) => evaluate(decisionCaseOf(each)).decision,
  simulate,
  rules: rules.filter(({ name }) => name !== values.without),
});
const comparison = comparisonWith(decideCase);

async function printDifference({ after, shrunk }: Difference, compared: Comparison): Promise<void> {
  console.log(`Case ${after} differs. It shrinks to:\n${JSON.stringify(decisionCaseOf(shrunk))}`);
  const { ours, theirs } = await judge(shrunk, compared);
  console.log(`Lockholm: ${ours}. The simulator: ${theirs}.`);
}

/** Returns whether every difference is explained. */
async function compareDecisions(): Promise<boolean> {
  const tally = new Tally(comparison);
  const difference = await findDifference(comparison, run, (each, verdict) => tally.record(each, verdict));
  if (difference === undefined) tally.print();
  else await printDifference(difference, comparison);
  return difference === undefined;
}

/** Returns whether each fault causes a difference that the evaluator without the fault does not have. */
async function findFaults(): Promise<boolean> {
  let found = 0;
  for (const fault of faults) {
    console.log(`\nPlanted: ${fault.name}.`);
    const faulty = comparisonWith(await plant(fault));
    const difference = await findDifference(faulty, run);
    if (difference !== undefined) await printDifference(difference, faulty);
    if (difference !== undefined && !isUnexplained(await judge(difference.shrunk, comparison))) found += 1;
    else console.log('The fault was not found.');
  }
  console.log(`\nThe comparison found ${found} of ${faults.length} planted faults.`);
  return found === faults.length;
}

console.log(`Comparing ${run.count} cases with ${SIMULATOR}, with seed ${run.seed}.`);
if (!(await (values.faults ? findFaults() : compareDecisions()))) process.exitCode = 1;
const { user, system } = process.cpuUsage();
console.log(`This took ${Math.round((user + system) / 1e6)} CPU-seconds.`);
