/**
 * Computes the custody table of a key or object (the "subject") from the evaluation in evaluate-facts.ts. The
 * table has a row for each actor (a person, a company or a group of them) and a column for each question: can
 * the actor obtain the key material, use the key, or see plaintext? Each cell has a verdict, which states
 * whose help the actor needs, both now and after the server's next start.
 */

import type { Actor } from './actors.ts';
import { isUnknown, type Need, type Verdict, type Way } from './answers.ts';
import { FactIndex, has } from './clause.ts';
import { createDetection, type DetectionOf } from './detection.ts';
import type { Coalition } from './evaluate/coalition.ts';
import type { Ways } from './evaluate/fixpoint.ts';
import { findNeededParties, type NeededParties } from './evaluate/verdict.ts';
import { type Evaluation, goal, materialsOf, type Solution, type Subject } from './evaluate-facts.ts';
import type { FactOf, Facts } from './facts.ts';
import { createKeptSecretsCheck } from './kept-secrets.ts';
import { UNCONFIRMED_CAUSE } from './names.ts';
import type { Question } from './questions.ts';
import { exposuresOfMaterials } from './rules/exposed.ts';
import { doubtAbout, isDestroyedEverywhere } from './rules/unknown.ts';

export interface Cell {
  readonly now: Verdict;
  /** The verdict after the next start, if replacing the software would change it. */
  readonly fromNextStart?: Verdict;
}

/** Returns the parties that could ever have copied the subject's material, with the periods. */
export function exposuresOfSubject(facts: Facts, subject: Subject): readonly FactOf<'ever'>[] {
  const world = new FactIndex(facts);
  return exposuresOfMaterials(world, materialsOf(world, subject));
}

/** Returns a function that computes the cell for an actor and a question. */
export function verdictsOf(evaluation: Evaluation): (actor: Actor, question: Question) => Cell {
  const mayHaveKept = createKeptSecretsCheck(evaluation);
  const now = verdictsFrom(evaluation, evaluation.now, mayHaveKept);
  const next =
    evaluation.nextStart === evaluation.now
      ? now
      : verdictsFrom(evaluation, evaluation.nextStart, mayHaveKept);
  return (actor, question) => {
    const today = now(actor, question);
    const later = next(actor, question);
    return JSON.stringify(today) === JSON.stringify(later)
      ? { now: today }
      : { now: today, fromNextStart: later };
  };
}

function verdictsFrom(
  evaluation: Evaluation,
  solution: Solution,
  mayHaveKept: (actor: Actor, question: Question) => boolean,
): (actor: Actor, question: Question) => Verdict {
  const all = solution.ways;
  const detect = createDetection(evaluation, solution);
  const isDestroyed = evaluation.materials.every((material) =>
    isDestroyedEverywhere(evaluation.world, material, all.has(has(material))),
  );
  const isUnconfirmed = evaluation.world.each('unproven').some(({ cause }) => cause === UNCONFIRMED_CAUSE);
  return (actor, question) => {
    if (evaluation.materials.length === 0) return { answer: 'not known' };
    const needed = partiesNeededBy(evaluation, all, actor, question);
    const needsHelp = needed.every(({ others }) => others.some((count) => count > 0));
    // Question U is about using the key, and M is about obtaining its material.
    const isInDoubt = () =>
      isUnconfirmed ||
      (question === 'U' && doubtAbout(evaluation.world, actor.parties) !== undefined) ||
      mayHaveKept(actor, question);
    if (needsHelp && isInDoubt()) return { answer: 'not known' };
    if (needed.length === 0 || (question === 'M' && isDestroyed)) return { answer: 'nobody on record' };
    const coalition = evaluation.classes.of(actor.parties);
    const ways = needed.map(toWay(evaluation, actor, coalition, question, detect));
    if (ways.every(isUnknown)) return { answer: 'not known' };
    return { answer: ways.some(({ needs }) => needs.length === 0) ? 'alone' : 'needs', ways };
  };
}

/** Returns the minimal sets of helpers that an actor needs (rule 23 in docs/internals/custody-model.md). */
export function partiesNeededBy(
  evaluation: Evaluation,
  ways: Ways,
  actor: Actor,
  question: Question,
): readonly NeededParties[] {
  const { classes, parties, lockedPlaces } = evaluation;
  // For each class of interchangeable parties, whether it has a hypothetical attacker.
  const supposed = Array.from({ length: classes.size }, (_, index) =>
    classes.members(index).some(parties.isSupposed),
  );
  return findNeededParties(ways, {
    goal: goal(question),
    actor: classes.of(actor.parties),
    lockedPlaces,
    others: (others) => others.every((count, index) => count === 0 || !supposed[index]),
  });
}

/** Returns a function that describes one set of helpers for the report, including who would notice. */
const toWay =
  (evaluation: Evaluation, actor: Actor, coalition: Coalition, question: Question, detect: DetectionOf) =>
  ({ others, brings, place }: NeededParties): Way => {
    const needs = others.flatMap((count, index) =>
      count === 0 ? [] : [needOf(evaluation, actor, count, index)],
    );
    return {
      needs,
      brings,
      ...(place !== undefined && { place }),
      seenBy: detect(sumOf(coalition, others), question),
    };
  };

const sumOf = (a: Coalition, b: Coalition): Coalition => a.map((count, index) => count + (b[index] ?? 0));

function needOf({ classes, parties }: Evaluation, actor: Actor, count: number, index: number): Need {
  const of = classes.members(index).filter((party) => !actor.parties.includes(party));
  const [first = ''] = of;
  return { letter: parties.letter(first), count, of };
}
