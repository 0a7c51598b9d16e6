/**
 * Represents coalitions: groups of parties (people, companies or roles) that act together. Parties with
 * identical facts are interchangeable and form a class, so a coalition is stored as a member count for each
 * class. A quorum of three out of five custodians is then one coalition instead of ten.
 */

/** The number of members from each class, indexed as in a `Classes` instance. */
export type Coalition = readonly number[];

/** Partitions parties into equivalence classes. */
export class Classes {
  readonly #members: readonly (readonly string[])[];
  readonly #classOf: ReadonlyMap<string, number>;

  /**
   * `signatures` maps each party to an encoding of its facts. Parties with equal signatures share a class.
   */
  constructor(signatures: ReadonlyMap<string, string>) {
    const parties = [...signatures.keys()].sort();
    const groups = Map.groupBy(parties, (party) => signatures.get(party));
    this.#members = [...groups.values()];
    this.#classOf = new Map(this.#members.flatMap((group, index) => group.map((party) => [party, index])));
  }

  get size(): number {
    return this.#members.length;
  }

  members(index: number): readonly string[] {
    return this.#members[index] ?? [];
  }

  indexOf(party: string): number {
    const index = this.#classOf.get(party);
    if (index === undefined) throw new TypeError(`nobody is called ${party}`);
    return index;
  }

  /** The coalition of these parties. */
  of(parties: readonly string[]): Coalition {
    const counts = new Array<number>(this.size).fill(0);
    for (const party of new Set(parties))
      counts[this.indexOf(party)] = (counts[this.indexOf(party)] ?? 0) + 1;
    return counts;
  }

  /**
   * Returns the minimal coalitions with `k` of these parties, which must form whole classes. Returns
   * undefined if the search exceeds `max` candidates.
   */
  atLeast(k: number, parties: readonly string[], max: number): readonly Coalition[] | undefined {
    const all = this.of(parties);
    let partial: readonly (readonly number[])[] = [[]];
    for (const present of all) {
      partial = partial.flatMap((counts) =>
        Array.from({ length: Math.min(present, k - sum(counts)) + 1 }, (_, count) => [...counts, count]),
      );
      if (partial.length > max) return undefined;
    }
    return partial.filter((counts) => sum(counts) === k);
  }
}

// The next two functions are the inner loops of every custody answer, so they use no callbacks.

function sum(counts: readonly number[]): number {
  let total = 0;
  for (let index = 0; index < counts.length; index++) total += counts[index] ?? 0;
  return total;
}

/** Whether `larger` has at least as many members of every class as `smaller`. */
function covers(larger: Coalition, smaller: Coalition): boolean {
  for (let index = 0; index < smaller.length; index++)
    if ((smaller[index] ?? 0) > (larger[index] ?? 0)) return false;
  return true;
}

/** Returns the smallest coalition that contains both `a` and `b`. */
export const union = (a: Coalition, b: Coalition): Coalition =>
  a.map((count, index) => Math.max(count, b[index] ?? 0));

/** Returns the members of `needed` that are not in `present`. */
export const difference = (needed: Coalition, present: Coalition): Coalition =>
  needed.map((count, index) => Math.max(count - (present[index] ?? 0), 0));

/** Orders coalitions of the same size: more members of an earlier class come first. */
function compareMembers(a: Coalition, b: Coalition): number {
  const index = a.findIndex((count, at) => count !== b[at]);
  return index === -1 ? 0 : (b[index] ?? 0) - (a[index] ?? 0);
}

/**
 * Returns the coalitions that contain no other coalition of the list, smallest first, in a deterministic
 * order.
 */
export function minimalCoalitions(coalitions: readonly Coalition[]): readonly Coalition[] {
  if (coalitions.length < 2) return coalitions;
  const kept: { readonly coalition: Coalition; readonly size: number }[] = [];
  const sized = coalitions.map((coalition) => ({ coalition, size: sum(coalition) }));
  for (const each of sized.sort((a, b) => a.size - b.size))
    if (!kept.some((smaller) => covers(each.coalition, smaller.coalition))) kept.push(each);
  return kept
    .sort((a, b) => a.size - b.size || compareMembers(a.coalition, b.coalition))
    .map(({ coalition }) => coalition);
}

/** Whether the coalition contains at least one coalition of `among`. */
export const coversAny = (coalition: Coalition, among: readonly Coalition[]): boolean =>
  among.some((smaller) => covers(coalition, smaller));
