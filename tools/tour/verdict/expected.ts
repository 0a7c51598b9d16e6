/**
 * Predicts the outcome of an order from the custody rules. It adds a party with exactly the tour's
 * capabilities to the subject's facts: the party can read the disk and connect to every process, but cannot
 * read process memory.
 */

import type { SubjectReport } from '../../../src/custody-report/evaluate/model/report.ts';
import { actorsOf } from '../../../src/custody-rules/actors.ts';
import { cellText } from '../../../src/custody-rules/answers.ts';
import { evaluateFacts } from '../../../src/custody-rules/evaluate-facts.ts';
import type { Fact, Facts, FactWithoutBasis } from '../../../src/custody-rules/facts.ts';
import { verdictsOf } from '../../../src/custody-rules/table.ts';

const TOUR = 'the tour';
/** The actor that can read the data folder's disk and nothing else. */
const DISK = 'attacker-with-disk';

interface Expected {
  readonly material: boolean;
  readonly use: boolean;
  /** The verdicts in cell notation: material / use. */
  readonly text: string;
}

export function expectedOf(report: SubjectReport, at: string): Expected {
  const facts: Facts = { at, facts: [...report.facts, ...powers(report.facts)] };
  const evaluation = evaluateFacts(facts, report.evaluated);
  const actor = actorsOf(evaluation).find(({ id }) => id === TOUR);
  if (actor === undefined) throw new Error('the tour is not an actor in its own report');
  const verdicts = verdictsOf(evaluation);
  const material = verdicts(actor, 'M').now;
  const use = verdicts(actor, 'U').now;
  return {
    material: material.answer === 'alone',
    use: use.answer === 'alone',
    text: `${cellText(material, actor)} / ${cellText(use, actor)}`,
  };
}

function powers(facts: readonly Fact[]): readonly Fact[] {
  const places = facts.flatMap((fact) => (fact.fact === 'reader' && fact.party === DISK ? [fact.place] : []));
  const processes = facts.flatMap((fact) => (fact.fact === 'proc' ? [fact.process] : []));
  const bare: readonly FactWithoutBasis[] = [
    { fact: 'party', party: TOUR, kind: TOUR, owner: TOUR },
    ...places.map((place): FactWithoutBasis => ({ fact: 'reader', party: TOUR, place })),
    ...processes.map((process): FactWithoutBasis => ({ fact: 'net', party: TOUR, process })),
  ];
  return bare.map((fact) => ({ ...fact, basis: { basis: 'assumed', because: 'the tour does it' } }) as Fact);
}
