/**
 * Plays many rounds of page-rounds.ts, and prints their results by kind of fault.
 * Usage: npm run soak -- pages [--rounds N] [--first N] [--seed N]
 */
import { parseArgs } from 'node:util';
import { assertDefined } from '../../src/base/ids.ts';
import { printTable } from '../../src/cli/terminal/output.ts';
import { seeded } from '../support/random.ts';
import { pageFaults } from './page-faults.ts';
import { PAGE_RESULTS, PageRounds } from './page-rounds.ts';

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '200' },
    first: { type: 'string', default: '0' },
    seed: { type: 'string', default: '1' },
  },
});
const faults = Object.entries(pageFaults);
const played: { readonly kind: string; readonly result: string }[] = [];
await using rounds = await PageRounds.prepare();
for (let round = Number(values.first); played.length < Number(values.rounds); round++) {
  const [kind, fault] = assertDefined(faults[round % faults.length], 'fault');
  const result = await rounds.play(fault, seeded(`${values.seed} ${round}`)).catch((error: unknown) => {
    console.error(error, rounds.site.server().logged().split('\n').slice(-15).join('\n'));
    return 'FAILED';
  });
  console.log(`${round}: ${kind}: ${rounds.damage}: ${result}`);
  played.push({ kind, result });
}
const results = [...PAGE_RESULTS, 'FAILED'];
const count = (kind: string, result: string): string =>
  String(played.filter((each) => each.kind === kind && each.result === result).length);
printTable(
  ['fault', ...results],
  faults.map(([kind]) => [kind, ...results.map((result) => count(kind, result))]),
);
// The commands of a round run in this process and read its exit code, so it is set only now.
if (played.some(({ result }) => result === 'FAILED')) process.exitCode = 1;
