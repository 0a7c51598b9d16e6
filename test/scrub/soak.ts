/**
 * Does many hits in the rounds of rounds.ts, and prints their results by kind of file.
 * Usage: npm run soak -- scrub [--hits N] [--seed N] [--kind TEXT] [--stopped]
 */
import { parseArgs } from 'node:util';
import { printTable } from '../../src/cli/terminal/output.ts';
import { seeded } from '../support/random.ts';
import { allHits, drawHits, type Outcome, packRounds, playRounds, type Result } from './rounds.ts';

/** One round in so many happens while the server is stopped, so that the start meets it. */
const STOPPED_ONE_IN = 8;

const { values } = parseArgs({
  options: {
    hits: { type: 'string', default: '500' },
    seed: { type: 'string', default: '1' },
    kind: { type: 'string', default: '' },
    stopped: { type: 'boolean', default: false },
  },
});
const count = Number(values.hits);
const drawn = drawHits(values.seed, count * 1000).filter(({ kind }) => kind.startsWith(values.kind));
const { below } = seeded(`stops ${values.seed}`);
const rounds = packRounds(drawn.slice(0, count), () => values.stopped || below(STOPPED_ONE_IN) === 0);
const RESULTS: readonly Result[] = ['repaired', 'harmless', 'named'];
const played: Outcome[] = [];
try {
  await playRounds(values.seed, rounds, (round, outcomes) => {
    const when = `${rounds.indexOf(round)}${round.isStopped ? ' while stopped' : ''}`;
    for (const { description, result } of outcomes)
      console.log(`${when}: ${JSON.stringify(description)}: ${result}`);
    played.push(...outcomes);
  });
} finally {
  const lineOf = (kind: string) => {
    const ofKind = played.filter((hit) => hit.kind === kind);
    const counts = RESULTS.map((result) => ofKind.filter((hit) => hit.result === result).length);
    return [kind, ...[ofKind.length, ...counts].map(String)];
  };
  printTable(
    ['kind', 'hits', ...RESULTS],
    allHits.map(({ kind }) => lineOf(kind)),
  );
}
