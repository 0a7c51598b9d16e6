/**
 * Builds the proof for one answer in the custody report: the tree of rules and facts by which an actor (a
 * person, a company or a group of them) and its helpers gain access to a key or its data.
 */
import type { Actor } from './actors.ts';
import { type Atom, type Clause, member, opening } from './clause.ts';
import type { Coalition } from './evaluate/coalition.ts';
import type { NeededParties } from './evaluate/verdict.ts';
import { type Evaluation, goal } from './evaluate-facts.ts';
import type { Fact } from './facts.ts';
import type { Question } from './questions.ts';
import { partiesNeededBy } from './table.ts';

/** A node of a proof tree: a conclusion and its premises. */
export interface Step {
  /** The statement that this step proves, such as `has(m)`: "has the key material m". */
  readonly conclusion: string;
  /** The rule's number in docs/internals/custody-model.md, or 0 for a definition or the question itself. */
  readonly rule: number;
  readonly facts: readonly Fact[];
  /** The proofs of the premises. */
  readonly because: readonly Step[];
  /** The members of a quorum. */
  readonly members: readonly string[];
}

/** One means of access, with its proof. */
export interface Path {
  /** The actor's helpers. Among interchangeable parties, the first ones are chosen. */
  readonly others: readonly string[];
  /** What the actor itself contributes: an encrypted copy of a secret, some other part, or nothing. */
  readonly brings: NeededParties['brings'];
  readonly step: Step;
}

/**
 * Returns one path for each minimal set of helpers, or no paths if no known party has access. With
 * `nextStart`, the paths include what an actor gains by replacing the software before the server's next
 * start.
 */
export function explain(
  evaluation: Evaluation,
  actor: Actor,
  question: Question,
  from: 'now' | 'nextStart' = 'now',
): readonly Path[] {
  const { clauses, ways } = evaluation[from];
  // A government can also order every party without a jurisdiction, but that is only an assumption. So a
  // proof is preferred in which it needs none of them.
  const declared = new Set(evaluation.world.each('jurisdiction').map(({ party }) => party));
  const subjects = actor.kind === 'authority' ? actor.parties.filter((party) => declared.has(party)) : [];
  const byDeclared = (helpers: readonly string[], brings: Path['brings']): Step | undefined =>
    subjects.length > 0 && helpers.length === 0 && brings !== 'nothing'
      ? prove(clauses, subjects)(goal(question))
      : undefined;
  return partiesNeededBy(evaluation, ways, actor, question).map(({ others, brings, place }) => {
    const helpers = membersOf(evaluation, others, actor);
    const people = brings === 'nothing' ? helpers : [...actor.parties, ...helpers];
    const proofs = prove(clauses, people);
    const opened = place === undefined ? undefined : proofs(opening(place, goal(question)));
    const step = opened ?? byDeclared(helpers, brings) ?? proofs(goal(question));
    if (step === undefined) throw new Error(`no path to ${goal(question)} for ${people.join(', ')}`);
    return { others: helpers, brings, step };
  });
}

function membersOf({ classes }: Evaluation, others: Coalition, actor: Actor): readonly string[] {
  return others.flatMap((count, index) =>
    classes
      .members(index)
      .filter((party) => !actor.parties.includes(party))
      .slice(0, count),
  );
}

/**
 * Derives every statement ("atom") that holds for these people, and returns a function that looks up its
 * proof. Each atom keeps the first clause that derived it, so no proof is circular.
 */
export function prove(
  clauses: readonly Clause[],
  people: readonly string[],
): (atom: Atom) => Step | undefined {
  const steps = new Map<Atom, Step>(
    people.map((party) => [
      member(party),
      { conclusion: member(party), rule: 0, facts: [], because: [], members: [party] },
    ]),
  );
  for (let hasGrown = true; hasGrown; ) {
    hasGrown = false;
    for (const clause of clauses) {
      if (steps.has(clause.head)) continue;
      const step = applyClause(clause, steps, people);
      if (step === undefined) continue;
      steps.set(clause.head, step);
      hasGrown = true;
    }
  }
  return (atom) => steps.get(atom);
}

function applyClause(
  { head, rule, body, atLeast, facts }: Clause,
  steps: ReadonlyMap<Atom, Step>,
  people: readonly string[],
): Step | undefined {
  const because = body.flatMap((atom) => steps.get(atom) ?? []);
  if (because.length < body.length) return undefined;
  const members = (atLeast?.of ?? []).filter((party) => people.includes(party)).slice(0, atLeast?.k);
  if (atLeast !== undefined && members.length < atLeast.k) return undefined;
  return { conclusion: head, rule, facts, because, members };
}
