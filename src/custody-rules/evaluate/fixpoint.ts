/**
 * Solves the clauses that the custody rules produce (../clause.ts). An atom is a statement such as
 * `has(m)`, "has the key material m". For each atom, the solver finds the smallest groups of parties
 * ("coalitions") for which the atom holds. It does not depend on what the atoms mean.
 *
 * Trying every group would take exponential time, and the clauses can form cycles. So the solver starts with
 * one atom for each party, which holds for that party alone, and applies the clauses until nothing changes.
 * The result is the least fixpoint. A clause has a conclusion (its head) and premises (its body). To apply
 * it, the solver picks one coalition for each premise, in every possible combination, and adds the union of
 * the picks to the conclusion. Coalitions that contain a smaller one are dropped. If the coalitions of an
 * atom change, the clauses that use it are queued again.
 *
 * For example, if Ann can read a backup, and Bob or Cem has the seal, then the key in that backup can be
 * obtained by {Ann, Bob} and by {Ann, Cem}.
 */
import { type Atom, type Clause, member } from '../clause.ts';
import { type Classes, type Coalition, coversAny, minimalCoalitions, union } from './coalition.ts';

/** The evaluation exceeded its limit of coalitions, because the facts have too many distinct parties. */
export class TooManyWays extends Error {
  override readonly name = 'TooManyWays';
  constructor(atom: string) {
    super(
      `more than ${MAX_DERIVATIONS} smallest coalitions for ${atom}: declare fewer people and companies with distinct facts`,
    );
  }
}

/**
 * The maximum number of minimal coalitions for one atom. Exceeding it is an error, because dropping
 * coalitions would understate the risk.
 */
const MAX_DERIVATIONS = 2000;
/** The maximum number of candidate coalitions in one step of applying a clause. */
const MAX_PAIRS = 100_000;

/** The minimal coalitions for which each atom holds. A missing atom holds for none. */
export type Ways = ReadonlyMap<Atom, readonly Coalition[]>;

/**
 * Solves the clauses with a worklist. `parties` must include every party that the clauses name. Throws
 * TooManyWays.
 */
export function leastFixpoint(
  clauses: readonly Clause[],
  classes: Classes,
  parties: readonly string[],
): Ways {
  const ways = new Map<Atom, readonly Coalition[]>(
    parties.map((party) => [member(party), [classes.of([party])]]),
  );
  const dependents = dependentsOf(clauses);
  const queue = new Set(clauses);
  for (const clause of queue) {
    queue.delete(clause);
    const before = ways.get(clause.head) ?? [];
    const added = conclude(clause, ways, classes).filter((coalition) => !coversAny(coalition, before));
    if (added.length === 0) continue;
    const after = minimalCoalitions([...before, ...added]);
    if (after.length > MAX_DERIVATIONS) throw new TooManyWays(clause.head);
    ways.set(clause.head, after);
    for (const dependent of dependents.get(clause.head) ?? []) queue.add(dependent);
  }
  return ways;
}

/** Returns for each atom the clauses that have it in their body. */
export function dependentsOf(clauses: readonly Clause[]): ReadonlyMap<Atom, readonly Clause[]> {
  const dependents = new Map<Atom, Clause[]>();
  for (const clause of clauses) {
    for (const atom of clause.body) dependents.getOrInsert(atom, []).push(clause);
  }
  return dependents;
}

/** Returns the minimal coalitions that satisfy all premises of the clause, given the results so far. */
function conclude(clause: Clause, ways: Ways, classes: Classes): readonly Coalition[] {
  const { atLeast, body } = clause;
  const parts = body.map((atom) => ways.get(atom) ?? []);
  if (parts.some(({ length }) => length === 0)) return [];
  if (atLeast !== undefined) {
    const quorums = classes.atLeast(atLeast.k, atLeast.of, MAX_PAIRS);
    if (quorums === undefined) throw new TooManyWays(clause.head);
    parts.push(quorums);
  }
  // Each part is minimal already, so the first needs no work.
  let unions = parts[0] ?? [classes.of([])];
  for (const part of parts.slice(1)) {
    if (unions.length * part.length > MAX_PAIRS) throw new TooManyWays(clause.head);
    unions = minimalCoalitions(unions.flatMap((a) => part.map((b) => union(a, b))));
  }
  return unions;
}
