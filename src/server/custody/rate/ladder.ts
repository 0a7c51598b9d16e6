/**
 * Places an actor on the ladder of custody/levels.ts. Two rules apply beyond its own verdicts:
 *
 * 1. A government is the parties under its law, without yours. Any government can order its own residents, so
 *    counting you would give the same "Yes" for every way to encrypt. If it needs an order to you, it gets
 *    "Only through you". A government that cannot order you keeps those of your people who are declared under
 *    its law, because it can order them without you.
 * 2. A "No" must hold while the data is in use. A disconnected key store keeps everybody out, but only until
 *    you need the data again. If reconnecting the key store or reimporting the key would change a "No",
 *    it becomes "Only through you".
 */

import type { Actor } from '../../../custody/actors.ts';
import type { Way } from '../../../custody/answers.ts';
import { cell } from '../../../custody/cell.ts';
import { UNKNOWN_ROLE } from '../../../custody/defaults.ts';
import { explain, type Path } from '../../../custody/explain.ts';
import { type Fact, type Facts, TENANT } from '../../../custody/facts.ts';
import { type Judged, judge, type Question, questions, type Subject } from '../../../custody/judge.ts';
import {
  compareLevels,
  isSafe,
  isYes,
  type Level,
  levelOf,
  levelOfVerdict,
} from '../../../custody/levels.ts';
import { doubtAbout } from '../../../custody/rules/unknown.ts';
import { verdictsOf } from '../../../custody/table.ts';
import type { RowReport } from '../model/report.ts';
import { sameActorIn } from './main-parties.ts';

/** The facts about a subject. */
export interface Evidence {
  readonly facts: Facts;
  /** The facts once its keys are connected, unlocked or imported again. Absent if they are in use now. */
  readonly factsInUse?: Facts | undefined;
  /** The owner's action that leads to `factsInUse`. The default is `reconnect`. */
  readonly resumedBy?: Resumption | undefined;
}

type Resumption = 'reconnect' | 'reimport';

/** Applies a change to both sets of facts. */
export const withFacts = (
  { facts, factsInUse, resumedBy }: Evidence,
  change: (facts: readonly Fact[]) => readonly Fact[],
): Evidence => ({
  facts: { ...facts, facts: change(facts.facts) },
  factsInUse: factsInUse && { ...factsInUse, facts: change(factsInUse.facts) },
  resumedBy,
});

export interface Standing {
  readonly level: Level;
  /** Your part, if the level rests on one of the two rules. */
  readonly through?: 'order' | Resumption;
  /** The facts, the coalition and the verdicts that the level rests on. They depend on `through`. */
  readonly judged: Judged;
  readonly actor: Actor;
  readonly cells: RowReport['cells'];
  /** The question that decides the level, and the time from which its verdict holds. */
  readonly by: Question;
  readonly from: 'now' | 'nextStart';
  /** The ways to which the actor contributes and that need others. */
  readonly ways: readonly Way[];
  /** Whether one of the two rules gives the actor a way besides `ways`. */
  readonly isAlsoThroughYou?: boolean;
}

export class Ladder {
  readonly judged: Judged;
  readonly #verdicts: ReturnType<typeof verdictsOf>;
  readonly #factsInUse: Facts | undefined;
  readonly #resumedBy: Resumption;
  readonly #cells = new Map<string, RowReport['cells']>();
  #inUse: Ladder | undefined;

  /** Evaluates the facts. Throws TooManyWays, and so may `place`. */
  constructor({ facts, factsInUse, resumedBy = 'reconnect' }: Evidence, subject: Subject) {
    this.judged = judge(facts, subject);
    this.#verdicts = verdictsOf(this.judged);
    this.#factsInUse = factsInUse;
    this.#resumedBy = resumedBy;
  }

  /** Returns the standing of an actor under both rules. `only` selects one question. */
  place(actor: Actor, only?: Question): Standing {
    const own = this.own(this.withoutYours(actor), only);
    if (!isSafe(own.level)) return own;
    const ordered = own.actor === actor ? undefined : this.own(actor, only);
    if (own.level === 'only-through') {
      const isAlsoThroughYou =
        isYes(ordered?.level ?? 'no') || isYes(this.#placeInUse(actor, only)?.level ?? 'no');
      return { ...own, isAlsoThroughYou };
    }
    // If only your own parties may have kept a secret, the government still needs an order to you.
    if (ordered?.level === 'not-known' && doubtAbout(this.judged.world, actor.parties)) return ordered;
    if (ordered && ordered.level !== 'no') return { ...ordered, level: 'only-through', through: 'order' };
    const inUse = this.#placeInUse(actor, only);
    return inUse && inUse.level !== 'no'
      ? { ...inUse, level: 'only-through', through: this.#resumedBy }
      : own;
  }

  /** Returns the actor that is the most able, with its standing. `actors` MUST NOT be empty. */
  placeWorst(actors: readonly Actor[]): { readonly actor: Actor; readonly standing: Standing } {
    return actors
      .map((actor) => ({ actor, standing: this.place(actor) }))
      .reduce((a, b) => (compareLevels(b.standing.level, a.standing.level) < 0 ? b : a));
  }

  /** Returns the standing that the actor's six verdicts give, without the two rules. */
  own(actor: Actor, only?: Question): Standing {
    const cells = this.cellsOf(actor);
    const level = only ? levelOfVerdict(only, cells[only]) : levelOf(cells);
    const deciding = (only ? [only] : questions).filter(
      (each) => levelOfVerdict(each, cells[each]) === level,
    );
    // An actor with the material can also use the key, so the ways to use it include those to the material.
    const by = level === 'only-through' && deciding.includes('U') ? 'U' : (deciding[0] ?? 'M');
    const { fromNextStart: _, ...now } = cells[by];
    const ways = deciding
      .flatMap((each) => [...cells[each].ways, ...(cells[each].fromNextStart?.ways ?? [])])
      .filter(({ brings, needs }) => brings !== 'nothing' && needs.length > 0);
    const from = levelOfVerdict(by, now) === level ? 'now' : 'nextStart';
    return { level, judged: this.judged, actor, cells, by, from, ways };
  }

  cellsOf(actor: Actor): RowReport['cells'] {
    const of = (question: Question) => cell(this.#verdicts(actor, question), actor);
    const key = JSON.stringify([actor.parties, actor.isOperators]);
    const cells = this.#cells.get(key) ?? { M: of('M'), U: of('U'), P: of('P') };
    this.#cells.set(key, cells);
    return cells;
  }

  /**
   * Returns a government without your parties. If it cannot order you, it keeps those who are declared to be
   * under its law, such as a contractor abroad, and those of whom neither law nor role is known. Any other
   * actor is returned as it is.
   */
  withoutYours(actor: Actor): Actor {
    const { kind, owner } = this.judged.parties;
    const canOrderYou = actor.parties.some((party) => kind(party) === 'tenant');
    const isAbroad = (party: string) =>
      !canOrderYou &&
      (kind(party) === UNKNOWN_ROLE || this.judged.world.each('law').some((fact) => fact.party === party));
    const parties = actor.parties.filter((party) => owner(party) !== TENANT || isAbroad(party));
    return actor.kind === 'authority' && parties.length < actor.parties.length
      ? { ...actor, parties }
      : actor;
  }

  #placeInUse(actor: Actor, only?: Question): Standing | undefined {
    if (this.#factsInUse === undefined) return undefined;
    this.#inUse ??= new Ladder({ facts: this.#factsInUse }, this.judged.subject);
    return this.#inUse.place(sameActorIn(this.#inUse.judged, actor), only);
  }
}

/**
 * Returns the path that shows a standing. For "No" it is the path of other parties, and there may be none.
 */
export function pathOf({ judged, actor, by, from }: Standing): Path | undefined {
  const paths = explain(judged, actor, by, from);
  return paths.find(({ brings }) => brings !== 'nothing') ?? paths[0];
}
