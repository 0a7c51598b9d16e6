/**
 * The evaluator: computes the minimal coalitions for which each atom holds, as the least fixpoint of ground clauses. It
 * is independent of the origin and meaning of the clauses.
 */
import { type Atom, type Clause, member } from '../rules/clause.ts';
import { type Classes, type Coalition, minimalCoalitions, union } from './coalition.ts';

/** The evaluation exceeded its limit of coalitions, because the facts have too many distinct parties. */
export class TooManyWays extends Error {
  override readonly name = 'TooManyWays';
  constructor(atom: string) {
    super(
      `more than ${MAX_WAYS} smallest coalitions for ${atom}: declare fewer people and companies with distinct facts`,
    );
  }
}

/** The maximum number of ways to derive one atom. Dropping some would understate the risk, so more is an error. */
const MAX_WAYS = 2000;
const MAX_PAIRS = 100_000;

/** The minimal coalitions for which each atom holds. A missing atom holds for none. */
export type Ways = ReadonlyMap<Atom, readonly Coalition[]>;

/** Solves the clauses with a worklist. `parties` must include every party that they name. Throws TooManyWays. */
export function leastFixpoint(
  clauses: readonly Clause[],
  classes: Classes,
  parties: readonly string[],
): Ways {
  const ways = new Map<Atom, readonly Coalition[]>(
    parties.map((party) => [member(party), [classes.of([party])]]),
  );
  const users = dependentsOf(clauses);
  const queue = new Set(clauses);
  for (const clause of queue) {
    queue.delete(clause);
    const before = ways.get(clause.head) ?? [];
    const after = minimalCoalitions([...before, ...conclude(clause, ways, classes)]);
    if (after.length > MAX_WAYS) throw new TooManyWays(clause.head);
    if (same(before, after)) continue;
    ways.set(clause.head, after);
    for (const user of users.get(clause.head) ?? []) queue.add(user);
  }
  return ways;
}

function dependentsOf(clauses: readonly Clause[]): ReadonlyMap<Atom, readonly Clause[]> {
  const users = new Map<Atom, Clause[]>();
  for (const clause of clauses) {
    for (const atom of clause.body) users.set(atom, [...(users.get(atom) ?? []), clause]);
  }
  return users;
}

function conclude(clause: Clause, ways: Ways, classes: Classes): readonly Coalition[] {
  const { atLeast, body } = clause;
  const parts = body.map((atom) => ways.get(atom) ?? []);
  if (atLeast !== undefined) {
    const enough = classes.atLeast(atLeast.k, atLeast.of, MAX_PAIRS);
    if (enough === undefined) throw new TooManyWays(clause.head);
    parts.push(enough);
  }
  let together: readonly Coalition[] = [classes.of([])];
  for (const part of parts) {
    if (together.length * part.length > MAX_PAIRS) throw new TooManyWays(clause.head);
    together = minimalCoalitions(together.flatMap((a) => part.map((b) => union(a, b))));
  }
  return together;
}

const same = (a: readonly Coalition[], b: readonly Coalition[]): boolean =>
  a.length === b.length &&
  a.every((coalition, index) => coalition.every((count, at) => count === b[index]?.[at]));
