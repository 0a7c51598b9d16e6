/**
 * Prepares the proofs of a custody answer for its diagrams. A proof is the tree of steps by which an actor
 * (the person, company or group in question) gets to the data. This file finds the steps that the actor can
 * take alone, and those that each recommended change would block.
 */

import type { Actor } from '@lockholm/custody-rules/actors';
import { type Atom, type Clause, withoutOpening } from '@lockholm/custody-rules/clause';
import type { EvaluatedFacts } from '@lockholm/custody-rules/evaluate-facts';
import { prove, type Step } from '@lockholm/custody-rules/explain';
import { type Question, questions } from '@lockholm/custody-rules/questions';
import { SEIZING_PARTY } from '@lockholm/custody-rules/server-vocabulary';
import { type AccessPath, type AccessStep, isRemoved } from '../../collect/access.ts';
import type { Change } from '../advise/advice.ts';
import type { Rating } from '../model/report.ts';
import { type LevelRater, pathOf, type Standing } from '../rate/level-rater.ts';
import { ratingOf } from '../rate/rating.ts';

/** The proof for one question: key material, key use or plaintext. */
export interface AnnotatedProof {
  readonly question: Question;
  readonly rating: Rating;
  readonly actor: Actor;
  readonly evaluation: EvaluatedFacts;
  /** The proof's last step. Undefined for "No" and "Not known". */
  readonly proof: Step | undefined;
  /** The steps whose conclusions the actor can reach without help. */
  readonly reached: ReadonlySet<Step>;
  /** The sequences of API calls by which principals can reach the data. */
  readonly calls: readonly AccessPath[];
  readonly changes: readonly BlockingChange[];
}

/** A recommended change, with the steps and API calls that it would block. */
export interface BlockingChange {
  readonly what: string;
  readonly blocks: ReadonlySet<Step | AccessStep>;
}

interface ProofRequest extends Pick<AnnotatedProof, 'actor' | 'calls'> {
  readonly levelRater: LevelRater;
  readonly standing: Standing;
  readonly changes: readonly Change[];
}

/**
 * Returns the proof for the question that decides the answer, followed by those for the other questions to
 * which the actor can contribute.
 */
export function annotatedProofs(request: ProofRequest): readonly AnnotatedProof[] {
  const { levelRater, standing } = request;
  const actor = levelRater.withoutYours(request.actor);
  const others = questions
    .filter((question) => question !== standing.by)
    .map((question) => levelRater.withoutYou(request.actor, question))
    .filter(({ level }) => level !== 'no' && level !== 'not-known');
  return [standing, ...others].map((each) =>
    annotate({ ...request, actor: isBySeizure(each) ? each.actor : actor, standing: each }),
  );
}

const isBySeizure = ({ seized, through }: Standing): boolean => seized !== undefined && through === undefined;

/** Whether the step is the seizure itself, which no change prevents. */
const isSeizure = ({ because }: Step): boolean =>
  because.some(({ members }) => members.includes(SEIZING_PARTY));

function annotate({ levelRater, actor, standing, calls, changes }: ProofRequest): AnnotatedProof {
  const { evaluation } = isBySeizure(standing) ? standing : levelRater;
  const proveAlone = prove(evaluation[standing.from].clauses, actor.parties);
  // "No" and "Not known" get no proof, because another party's path would not explain those answers.
  const proof =
    standing.level === 'no' || standing.level === 'not-known' ? undefined : pathOf(standing)?.step;
  const steps = proof ? distinctSteps(proof) : [];
  const callSteps = calls.flatMap((path) => path.steps);
  // A change that removes permissions blocks API calls. Any other change blocks steps of the proof.
  const blockedBy = ({ cuts, after }: Change): readonly (Step | AccessStep)[] =>
    cuts.length > 0
      ? callSteps.filter(({ permits }) => permits.some((permit) => isRemoved(cuts, permit)))
      : steps.filter((step) => !isSeizure(step) && !isAllowedBy(after[standing.from].clauses, step));
  return {
    question: standing.by,
    rating: ratingOf(standing),
    actor,
    evaluation,
    proof,
    reached: new Set(steps.filter((step) => proveAlone(atomOf(step)) !== undefined)),
    calls,
    changes: changes.map((change) => ({ what: change.what, blocks: new Set(blockedBy(change)) })),
  };
}

const atomOf = ({ conclusion }: Step): Atom => withoutOpening(conclusion);

function distinctSteps(proof: Step): readonly Step[] {
  const steps = new Set([proof]);
  for (const step of steps) for (const premise of step.because) steps.add(premise);
  return [...steps];
}

/** Whether one of the clauses derives the step's conclusion from the step's premises. */
function isAllowedBy(clauses: readonly Clause[], step: Step): boolean {
  const atom = atomOf(step);
  const premises = step.because.map(atomOf).join();
  return clauses.some(({ head, body }) => head === atom && body.join() === premises);
}
