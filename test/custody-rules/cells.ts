/** A custody table as text, to compare whole tables. */
import { actorsOf } from '../../src/custody-rules/actors.ts';
import { cellText } from '../../src/custody-rules/answers.ts';
import { evaluateFacts, type Subject } from '../../src/custody-rules/evaluate-facts.ts';
import type { Facts } from '../../src/custody-rules/facts.ts';
import type { Question } from '../../src/custody-rules/questions.ts';
import { verdictsOf } from '../../src/custody-rules/table.ts';
import { KEY } from './arrangement.ts';

/** Evaluates every question for every actor. Throws TooManyWays. */
export function custodyTable(facts: Facts, subject: Subject) {
  const evaluation = evaluateFacts(facts, subject);
  const verdicts = verdictsOf(evaluation);
  const rows = actorsOf(evaluation).map((actor) => ({
    actor,
    cells: { M: verdicts(actor, 'M'), U: verdicts(actor, 'U'), P: verdicts(actor, 'P') },
  }));
  return { rows };
}

/** `<actor> <question>` -> cell. */
export function cellsOf(facts: Facts, subject: Subject = { key: KEY }): ReadonlyMap<string, string> {
  const questions: readonly Question[] = ['M', 'U', 'P'];
  return new Map(
    custodyTable(facts, subject).rows.flatMap(({ actor, cells }) =>
      questions.map((question) => [`${actor.id} ${question}`, cellText(cells[question].now, actor)] as const),
    ),
  );
}

/** The cells in which two tables differ: `[before, after]`. */
export function changes(
  before: ReadonlyMap<string, string>,
  after: ReadonlyMap<string, string>,
): Readonly<Record<string, readonly (string | undefined)[]>> {
  const cells = new Set([...before.keys(), ...after.keys()]);
  return Object.fromEntries(
    [...cells]
      .filter((cell) => before.get(cell) !== after.get(cell))
      .map((cell) => [cell, [before.get(cell), after.get(cell)]]),
  );
}
