/**
 * Custody rule 23 (docs/internals/custody-model.md): finds whose help an actor needs to reach a goal, such as
 * obtaining key material. An actor is a group of parties (people, companies or roles).
 *
 * The result also states what the actor contributes. One contribution is a "locked copy": an encrypted secret
 * in a place that the actor can read. To detect this, each atom (a statement such as `has(m)`) gets a variant
 * that holds only if its derivation decrypts, or "opens", a copy in that place.
 *
 * A coalition is also a group of parties, stored as a member count for each class of interchangeable parties.
 * A clause derives an atom (its `head`) from other atoms (its `body`), and `ways` has the minimal coalitions
 * for which each atom holds.
 */

import { type Atom, type Clause, opening, reads, ruleNumbers } from '../clause.ts';
import { type Coalition, coversAny, difference, minimalCoalitions } from './coalition.ts';
import { dependentsOf, type Ways } from './fixpoint.ts';

/**
 * Returns clauses that derive the `opening` atoms: everything that follows from decrypting a copy in a place.
 * Clauses that such a decryption cannot lead to are left out.
 */
export function openingClauses(clauses: readonly Clause[], places: readonly string[]): readonly Clause[] {
  const dependents = dependentsOf(clauses);
  return places.flatMap((place) => {
    const decryptions = (dependents.get(reads(place)) ?? []).filter(
      ({ rule }) => rule === ruleNumbers.lockedCopyRevealsSecret,
    );
    const following = new Set(decryptions.map(({ head }) => head));
    for (const atom of following) for (const { head } of dependents.get(atom) ?? []) following.add(head);
    const consequences = clauses.flatMap((clause) =>
      clause.body
        .filter((through) => following.has(through))
        .map((through) => ({
          ...clause,
          body: clause.body.map((atom) => (atom === through ? opening(place, atom) : atom)),
        })),
    );
    return [...decryptions, ...consequences].map((each) => ({ ...each, head: opening(place, each.head) }));
  });
}

/** The input of rule 23. */
export interface Asked {
  readonly goal: Atom;
  readonly actor: Coalition;
  /** The places that contain an encrypted secret. */
  readonly lockedPlaces: readonly string[];
  /**
   * Whether the result may name these helpers. Hypothetical attackers are named only if there are no
   * others.
   */
  readonly others: (others: Coalition) => boolean;
}

/** One minimal set of helpers (`others`). */
export interface NeededParties {
  readonly others: Coalition;
  /** The actor's contribution. */
  readonly brings: 'locked copy' | 'part' | 'nothing';
  /** The place of the locked copy. */
  readonly place?: string;
}

/**
 * Returns the minimal sets of helpers with which the actor reaches the goal and contributes to it. The actor
 * contributes if the helpers cannot succeed alone, or if they decrypt a copy that only the actor can read. If
 * there is no such set, the result lists the coalitions that succeed without the actor.
 */
export function findNeededParties(ways: Ways, asked: Asked): readonly NeededParties[] {
  if (coversAny(asked.actor, ways.get(asked.goal) ?? [])) {
    return [{ others: asked.actor.map(() => 0), brings: 'part' }];
  }
  const among = (allowed: Asked['others']) => {
    const contributed = contributing(ways, asked, allowed);
    return contributed.length > 0 ? contributed : withoutPart(ways, asked, allowed);
  };
  const needed = among(asked.others);
  return needed.length > 0 ? needed : among(() => true);
}

function contributing(ways: Ways, asked: Asked, allowed: Asked['others']): readonly NeededParties[] {
  const goals = ways.get(asked.goal) ?? [];
  const opened = openedBy(ways, asked);
  const joint = goals
    .map((way) => difference(way, asked.actor))
    .filter((others) => !coversAny(others, goals));
  const all = minimalCoalitions([...joint, ...opened.map(({ others }) => others)].filter(allowed));
  return all.map((others) => opened.find((one) => same(one.others, others)) ?? { others, brings: 'part' });
}

/**
 * Returns the coalitions that succeed without the actor. The actor may hold an encrypted copy, but those
 * coalitions do not need it.
 */
function withoutPart(ways: Ways, asked: Asked, allowed: Asked['others']): readonly NeededParties[] {
  const readablePlace = asked.lockedPlaces.find(
    (place) => coversAny(asked.actor, ways.get(reads(place)) ?? []) && ways.has(opening(place, asked.goal)),
  );
  return (ways.get(asked.goal) ?? [])
    .filter(allowed)
    .map((others) =>
      readablePlace === undefined
        ? { others, brings: 'nothing' }
        : { others, brings: 'locked copy', place: readablePlace },
    );
}

/** Returns the sets of helpers that can decrypt a copy which the actor can read and they cannot. */
function openedBy(ways: Ways, { goal, actor, lockedPlaces }: Asked): readonly NeededParties[] {
  return lockedPlaces.flatMap((place) => {
    const readers = ways.get(reads(place)) ?? [];
    if (!coversAny(actor, readers)) return [];
    return (ways.get(opening(place, goal)) ?? [])
      .map((way) => difference(way, actor))
      .filter((others) => !coversAny(others, readers))
      .map((others) => ({ others, brings: 'locked copy' as const, place }));
  });
}

const same = (a: Coalition, b: Coalition): boolean => a.every((count, index) => count === b[index]);
