/** npm run soak -- replication: runs many seeds of the simulation, and prints each violation. */
import { parseArgs } from 'node:util';
import { Violation } from './invariants.ts';
import { createInitialCluster, runSeed, useSimulatedMachines } from './simulation.ts';

const { values } = parseArgs({
  options: {
    seeds: { type: 'string', default: '10000' },
    first: { type: 'string', default: '1' },
  },
});
const [first, seeds] = [Number(values.first), Number(values.seeds)];
if (![first, seeds].every((number) => Number.isInteger(number) && number > 0))
  throw new Error('--seeds and --first must be positive integers');

using _ = useSimulatedMachines();
const initial = await createInitialCluster();
let failed = 0;
for (let seed = first; seed < first + seeds; seed += 1) {
  try {
    await runSeed(seed, initial);
  } catch (error) {
    if (!(error instanceof Violation)) throw new Error(`seed ${seed} failed`, { cause: error });
    failed += 1;
    // Only the first violation is printed with its trace.
    console.log(`${error.invariant}: ${failed === 1 ? error.message : error.message.split('\n')[0]}`);
  }
  if ((seed - first + 1) % 1000 === 0) console.log(`${seed - first + 1} seeds done`);
}
const { user, system } = process.cpuUsage();
console.log(
  `${failed} of ${seeds} seeds violated an invariant, in ${Math.round((user + system) / 1e6)} CPU-seconds.`,
);
if (failed > 0) process.exitCode = 1;
