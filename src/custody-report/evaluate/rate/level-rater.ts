/**
 * Turns the output of the custody rules into an answer level, from "Yes, permanently" to "No"
 * (custody-rules/levels.ts). It does so for one subject, such as a key or bucket, and any actor: a party (a
 * person, company or role) or a group of parties. "You" means the data's owner.
 *
 * The level follows from the actor's verdicts on three questions: can it obtain the key material (M), use the
 * key (U), or see plaintext (P)? Two further rules apply:
 *
 * - A government is evaluated without your own parties. Any government can compel its residents, so counting
 *   you would give the same "Yes" for every encryption option. A government that must serve an order on you
 *   gets "Only through you". If a government cannot compel you, your staff in its jurisdiction still count,
 *   because it can compel them without you. So does a `separate` party, even in your own country.
 *   A government also has whatever it can seize (seizure.ts), even from you.
 * - A "No" must hold while the data is in use. A disconnected key store keeps all parties out, but only until
 *   you need the data again. If reconnecting the key store or reimporting the key would change a "No", the
 *   answer becomes "Only through you".
 */

import type { Actor } from '@lockholm/custody-rules/actors';
import type { Way } from '@lockholm/custody-rules/answers';
import { cell } from '@lockholm/custody-rules/cell';
import { UNKNOWN_ROLE } from '@lockholm/custody-rules/defaults';
import { doubtAbout } from '@lockholm/custody-rules/doubts';
import { type Evaluation, evaluateFacts, type Subject } from '@lockholm/custody-rules/evaluate-facts';
import { explain, type Path } from '@lockholm/custody-rules/explain';
import { type Fact, type Facts, TENANT } from '@lockholm/custody-rules/facts';
import {
  compareLevels,
  isSafe,
  isYes,
  type Level,
  levelOf,
  levelOfVerdict,
} from '@lockholm/custody-rules/levels';
import { type Question, questions } from '@lockholm/custody-rules/questions';
import { SEIZING_PARTY } from '@lockholm/custody-rules/server-vocabulary';
import { verdictsOf } from '@lockholm/custody-rules/table';
import type { RowReport } from '../model/report.ts';
import { sameActorIn } from './main-parties.ts';
import { findSeizable, type Seized, seizedIn, seizureFacts } from './seizure.ts';

/** The facts about a subject, from which the custody rules derive who has access. */
export interface Evidence {
  readonly facts: Facts;
  /**
   * The facts once the subject's keys are connected, unlocked or imported again. Absent if they are in use
   * now.
   */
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

/** An actor's answer level for one subject, with everything that is needed to explain it. */
export interface Standing {
  readonly level: Level;
  /**
   * The owner's involvement that the actor needs, if the level results from one of the two rules in the
   * header.
   */
  readonly through?: 'order' | Resumption;
  /** The evaluation, the actor and the verdicts that the level is based on. They depend on `through`. */
  readonly evaluation: Evaluation;
  readonly actor: Actor;
  readonly cells: RowReport['cells'];
  /** The question that decides the level, and the time from which its verdict holds. */
  readonly by: Question;
  readonly from: 'now' | 'nextStart';
  /** The means of access to which the actor contributes, and for which it needs help. */
  readonly ways: readonly Way[];
  /** Whether the actor also has access through the owner, by one of the two rules in the header. */
  readonly isAlsoThroughYou?: boolean;
  /** What a government seizes, if legal orders alone would give it less access. */
  readonly seized?: readonly Seized[];
}

/** Evaluates the facts about one subject, and returns the standing of any actor. */
export class LevelRater {
  readonly evaluation: Evaluation;
  readonly #verdicts: ReturnType<typeof verdictsOf>;
  readonly #facts: Facts;
  readonly #factsInUse: Facts | undefined;
  readonly #resumedBy: Resumption;
  readonly #cells = new Map<string, RowReport['cells']>();
  /** The raters whose facts include a seizure, by what is seized. */
  readonly #afterSeizure = new Map<string, LevelRater>();
  #inUse: LevelRater | undefined;

  /** Evaluates the facts. Throws TooManyWays if they are too complex, and so may `place`. */
  constructor({ facts, factsInUse, resumedBy = 'reconnect' }: Evidence, subject: Subject) {
    this.evaluation = evaluateFacts(facts, subject);
    this.#verdicts = verdictsOf(this.evaluation);
    this.#facts = facts;
    this.#factsInUse = factsInUse;
    this.#resumedBy = resumedBy;
  }

  /**
   * Returns the standing of an actor, with both rules from the header applied. `only` limits the result to
   * one of the three questions.
   */
  place(actor: Actor, only?: Question): Standing {
    const own = this.withoutYou(actor, only);
    if (!isSafe(own.level)) return own;
    const ordered = this.withoutYours(actor) === actor ? undefined : this.own(actor, only);
    if (own.level === 'only-through') {
      const isAlsoThroughYou =
        isYes(ordered?.level ?? 'no') || isYes(this.#placeInUse(actor, only)?.level ?? 'no');
      return { ...own, isAlsoThroughYou };
    }
    // Keep "Not known" only if an `unproven` fact causes it. If the cause is a secret that your own people
    // may have kept, the government still needs an order to you.
    if (ordered?.level === 'not-known' && doubtAbout(this.evaluation.world, actor.parties)) return ordered;
    if (ordered && ordered.level !== 'no') return { ...ordered, level: 'only-through', through: 'order' };
    const inUse = this.#placeInUse(actor, only);
    return inUse && inUse.level !== 'no'
      ? { ...inUse, level: 'only-through', through: this.#resumedBy }
      : own;
  }

  /** Returns the standing of an actor that gives no order to the owner, while the key stays as it is. */
  withoutYou(actor: Actor, only?: Question): Standing {
    return this.withSeizure(this.withoutYours(actor), findSeizable(this.evaluation, actor), only);
  }

  /** Like `own`, but the actor also seizes these places if that gives it more access. */
  withSeizure(actor: Actor, seizable: readonly Seized[], only?: Question): Standing {
    const own = this.own(actor, only);
    if (own.level === 'permanently' || seizable.length === 0) return own;
    const rater = this.#afterSeizure.getOrInsertComputed(JSON.stringify(seizable), () => {
      const facts = [...this.#facts.facts, ...seizureFacts(this.evaluation, seizable)];
      return new LevelRater({ facts: { ...this.#facts, facts } }, this.evaluation.subject);
    });
    const seizing = rater.own({ ...actor, parties: [...actor.parties, SEIZING_PARTY] }, only);
    if (compareLevels(seizing.level, own.level) >= 0 || needsOwner(seizing)) return own;
    return { ...seizing, seized: seizedIn(pathOf(seizing)?.step, seizable) };
  }

  /** Returns the actor with the most access, and its standing. `actors` MUST NOT be empty. */
  placeWorst(
    actors: readonly Actor[],
    only?: Question,
  ): { readonly actor: Actor; readonly standing: Standing } {
    return actors
      .map((actor) => ({ actor, standing: this.place(actor, only) }))
      .reduce((a, b) => (compareLevels(b.standing.level, a.standing.level) < 0 ? b : a));
  }

  /**
   * Returns the standing that follows from the actor's verdicts alone, without the two rules in the header.
   */
  own(actor: Actor, only?: Question): Standing {
    const cells = this.cellsOf(actor);
    const level = only ? levelOfVerdict(only, cells[only]) : levelOf(cells);
    const deciding = (only ? [only] : questions).filter(
      (each) => levelOfVerdict(each, cells[each]) === level,
    );
    // Prefer U, because the ways to use a key include all ways to obtain its material.
    const by = level === 'only-through' && deciding.includes('U') ? 'U' : (deciding[0] ?? 'M');
    const { fromNextStart: _, ...now } = cells[by];
    const ways = deciding
      .flatMap((each) => [...cells[each].ways, ...(cells[each].fromNextStart?.ways ?? [])])
      .filter(({ brings, needs }) => brings !== 'nothing' && needs.length > 0);
    const from = levelOfVerdict(by, now) === level ? 'now' : 'nextStart';
    return { level, evaluation: this.evaluation, actor, cells, by, from, ways };
  }

  cellsOf(actor: Actor): RowReport['cells'] {
    const of = (question: Question) => cell(this.#verdicts(actor, question), actor);
    const key = JSON.stringify([actor.parties, actor.isOperators]);
    const cells = this.#cells.get(key) ?? { M: of('M'), U: of('U'), P: of('P') };
    this.#cells.set(key, cells);
    return cells;
  }

  /**
   * Returns a government without the owner's parties, except for the `separate` ones. If it cannot compel the
   * owner, it also keeps those who are in its jurisdiction, and those whose role is unknown. Any other actor
   * is returned unchanged.
   */
  withoutYours(actor: Actor): Actor {
    const { kind, owner } = this.evaluation.parties;
    const canOrderYou = actor.parties.some((party) => kind(party) === 'tenant');
    const isAbroad = (party: string) =>
      !canOrderYou &&
      (kind(party) === UNKNOWN_ROLE ||
        this.evaluation.world.each('jurisdiction').some((fact) => fact.party === party));
    const separate = this.evaluation.world.each('separate').map(({ party }) => party);
    const parties = actor.parties.filter(
      (party) => owner(party) !== TENANT || separate.includes(party) || isAbroad(party),
    );
    return actor.kind === 'authority' && parties.length < actor.parties.length
      ? { ...actor, parties }
      : actor;
  }

  #placeInUse(actor: Actor, only?: Question): Standing | undefined {
    if (this.#factsInUse === undefined) return undefined;
    this.#inUse ??= new LevelRater({ facts: this.#factsInUse }, this.evaluation.subject);
    return this.#inUse.place(sameActorIn(this.#inUse.evaluation, actor), only);
  }
}

/** Whether the actor has no access without the help of the data's owner, whom the letter T marks. */
const needsOwner = ({ level, ways }: Standing): boolean =>
  isSafe(level) && ways.every(({ needs }) => needs.some(({ letter }) => letter === 'T'));

/**
 * Returns the access path that explains a standing. For "No", it is the path of other parties, and there may
 * be none.
 */
export function pathOf({ evaluation, actor, by, from }: Standing): Path | undefined {
  const paths = explain(evaluation, actor, by, from);
  return paths.find(({ brings }) => brings !== 'nothing') ?? paths[0];
}
