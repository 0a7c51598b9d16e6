/**
 * The building blocks of the custody rules, which derive what a coalition (a group of people, companies or
 * roles) can do from facts about the system.
 *
 * An atom is a statement about a coalition, such as "has the secret X". A rule turns facts into clauses. A
 * clause has a conclusion (its head), which holds for a coalition if all its premises (its body) do. A rule
 * may depend on the absence of a fact, but never on the absence of an atom, so applying the clauses until
 * nothing changes finds every conclusion.
 */
import type { Fact, FactName, FactOf, Facts } from './facts.ts';

/** A statement that can hold for a coalition, such as `has(m)`. */
export type Atom = string & { readonly atom: unique symbol };

const atom = (relation: string) => (argument: string) => `${relation}(${argument})` as Atom;

/** The party is in the coalition. */
export const member = atom('in');
/** The coalition controls the host. */
export const at = atom('at');
/** The coalition can read the memory of the process. */
export const inside = atom('inside');
/** The coalition can connect to the process. */
export const reach = atom('reach');
/** The coalition can read the storage place, such as a folder or a backup. */
export const reads = atom('reads');
/** The coalition has the secret. */
export const has = atom('has');
/** The coalition can use the key. */
export const use = atom('use');
/** The coalition sees plaintext that the key protects. */
export const pass = atom('pass');
/** The coalition controls the process from its next start. */
export const next = atom('next');

/** The numbers that the rules have in docs/internals/custody-model.md. */
export const ruleNumbers = {
  rootControlsHost: 1,
  providerControlsHost: 2,
  hostControlsProcess: 3,
  accountControlsProcess: 4,
  readerReadsPlace: 5,
  hostReadsPlace: 6,
  holderHasSecret: 7,
  memoryRevealsSecret: 8,
  clearCopyRevealsSecret: 9,
  lockedCopyRevealsSecret: 10,
  sharesRevealSecret: 11,
  wrappingRevealsMaterial: 12,
  credentialAllowsUse: 13,
  processAllowsUse: 14,
  materialAllowsUse: 15,
  credentialReadsPlace: 16,
  processSeesPlaintext: 17,
  controlsNextStart: 18,
  hasUnknownOrigin: 20,
  orderDisclosedContent: 27,
} as const;

export interface Clause {
  /** One of `ruleNumbers`; 0 for a mere definition, such as that of `reach`. */
  readonly rule: number;
  readonly head: Atom;
  readonly body: readonly Atom[];
  /** An additional condition: the coalition contains at least `k` of these parties. */
  readonly atLeast?: { readonly k: number; readonly of: readonly string[] };
  /** The facts that the clause rests on. */
  readonly facts: readonly Fact[];
}

export type Rule = (world: FactIndex) => readonly Clause[];

/** A process that accepts calls, if the premises in `body` hold. */
interface Answering {
  readonly process: string;
  readonly body: readonly Atom[];
  readonly facts: readonly Fact[];
}

/** The facts at one point in time, indexed by kind. */
export class FactIndex {
  readonly at: number;
  readonly #byName: ReadonlyMap<FactName, readonly Fact[]>;

  constructor({ at, facts }: Facts) {
    this.at = Date.parse(at);
    this.#byName = Map.groupBy(facts, ({ fact }) => fact);
  }

  each<Name extends FactName>(name: Name): readonly FactOf<Name>[] {
    return (this.#byName.get(name) ?? []) as unknown as readonly FactOf<Name>[];
  }

  /** Returns the running processes. */
  running(): readonly FactOf<'proc'>[] {
    return this.each('proc').filter(({ state }) => state === 'run');
  }

  /**
   * Returns the processes that accept calls. A running process always accepts them. A locked process accepts
   * them if the coalition has a secret that unlocks it.
   */
  answering(): readonly Answering[] {
    const locked = this.each('proc').filter(({ state }) => state === 'locked');
    return [
      ...this.running().map((proc) => ({ process: proc.process, body: [], facts: [proc] })),
      ...joined(locked, this.each('unlocks'), (proc, unlocks) => proc.process === unlocks.process).map(
        ([proc, unlocks]) => ({
          process: proc.process,
          body: [has(unlocks.secret)],
          facts: [proc, unlocks],
        }),
      ),
    ];
  }
}

/** Returns the inner join of two lists: all pairs that satisfy the predicate. */
export const joined = <A, B>(
  left: readonly A[],
  right: readonly B[],
  together: (a: A, b: B) => boolean,
): readonly (readonly [A, B])[] =>
  left.flatMap((a) => right.filter((b) => together(a, b)).map((b) => [a, b] as const));

const BY_OPENING = ' by opening ';

/** Returns a variant of the atom that holds only if its derivation decrypts a copy stored in `place`. */
export const opening = (place: string, atom: Atom): Atom => `${atom}${BY_OPENING}${place}` as Atom;

/** Returns the atom of a proof's conclusion, without the place that `opening` has added. */
export const withoutOpening = (conclusion: string): Atom => conclusion.split(BY_OPENING)[0] as Atom;

/** Returns the stored copies of secrets, except those that were destroyed or whose place has expired. */
export const stillStored = (world: FactIndex): readonly FactOf<'stored'>[] =>
  world
    .each('stored')
    .filter(
      ({ secret, place }) =>
        !world.each('destroyed').some((gone) => gone.secret === secret && gone.place === place) &&
        !world.each('place').some((known) => known.place === place && isOver(known.until, world.at)),
    );

const isOver = (until: string | undefined, now: number): boolean =>
  until !== undefined && Date.parse(until) <= now;
