/**
 * Computes the custody answer that a set of remediations (remediations.ts) would achieve. It applies their
 * models to the subject, its permissions and its facts, and evaluates the custody rules again.
 */

import type { Level } from '@lockholm/base/aws/shapes/lockholm/custody';
import type { Fact } from '@lockholm/custody-rules/facts';
import type { Question } from '@lockholm/custody-rules/questions';
import type { Attachment, RemovedPermits } from '../../collect/access.ts';
import type { FoundSubject } from '../../collect/subjects.ts';
import type { CollectedEvidence } from '../evidence/evidence.ts';
import type { FoundActors } from '../rate/find-actors.ts';
import { LevelRater, type Standing, withFacts } from '../rate/level-rater.ts';
import { sameActorIn } from '../rate/main-parties.ts';
import type { Shortcut } from './existing-hsms.ts';
import type { Remediation, Situation } from './remediations.ts';

export interface AdviceRequest extends Situation, Pick<FoundActors, 'actors' | 'supposed' | 'levelRater'> {
  /** The facts about the data, which are the input of the custody rules. */
  readonly collected: CollectedEvidence;
  /** Set if the advice is to concern only one kind of access. `level` is then the answer to that question. */
  readonly question?: Question | undefined;
  /** The current answer level of the actor that has the most access. */
  readonly level: Level;
  /** The identity policies of the user or role that the question names, if it names one. */
  readonly attachments: readonly Attachment[];
  /** Collects the facts again, as if the permissions in `cuts` were removed. */
  collect(found: FoundSubject, cuts: RemovedPermits): Promise<CollectedEvidence>;
  /** Finds the owner's HSM machines, key stores and keys that the data could move to. */
  findShortcuts(): Promise<readonly Shortcut[]>;
  /** Returns a stored policy as its owner reads it, with ARNs in place of unique IDs. */
  showPolicy(stored: string): Promise<string>;
  /** Yields to other requests between two evaluations. */
  pause(): Promise<unknown>;
}

/** Simulates remediations for one question. */
export class Simulator {
  readonly #request: AdviceRequest;
  /** The facts that have been collected so far, by `collectionKey`. */
  readonly #collected: Map<string, CollectedEvidence>;

  constructor(request: AdviceRequest) {
    this.#request = request;
    this.#collected = new Map([[collectionKey([]), request.collected]]);
  }

  get question(): Question | undefined {
    return this.#request.question;
  }

  /** Returns the standing of the question's actor that has the most access after the remediations. */
  async standingAfter(remediations: readonly Remediation[]): Promise<Standing> {
    const rater = await this.raterAfter(remediations);
    const actors = this.#request.actors.map((actor) => sameActorIn(rater.evaluation, actor));
    return rater.placeWorst(actors, this.#request.question).standing;
  }

  /** Returns a rater that computes any actor's answer after the remediations. */
  async raterAfter(remediations: readonly Remediation[]): Promise<LevelRater> {
    const found = subjectAfter(remediations, this.#request.found);
    const collected = await this.#collect(found, remediations);
    // Your own machine has no hosting company, even if the question assumes one for this server.
    const supposed = found.supposed?.isOnOwnServer ? [] : this.#request.supposed;
    const evidence = withFacts(collected, (facts) => factsAfter(remediations, [...facts, ...supposed]));
    await this.#request.pause();
    const checked = await collected.checkSoleHolders(evidence.facts.facts);
    return new LevelRater({ ...evidence, facts: { ...evidence.facts, facts: checked } }, found.subject);
  }

  async #collect(found: FoundSubject, remediations: readonly Remediation[]): Promise<CollectedEvidence> {
    const key = collectionKey(remediations);
    const cuts = remediations.flatMap((remediation) => remediation.cuts ?? []);
    const collected = this.#collected.get(key) ?? (await this.#request.collect(found, cuts));
    this.#collected.set(key, collected);
    return collected;
  }
}

/** Identifies the remediations that change what is collected, namely the data or its permissions. */
const collectionKey = (remediations: readonly Remediation[]): string =>
  remediations.flatMap(({ cuts, changeSubject, steps }) => (cuts || changeSubject ? steps : [])).join('\n');

const subjectAfter = (remediations: readonly Remediation[], found: FoundSubject): FoundSubject =>
  remediations.reduce((before, { changeSubject }) => changeSubject?.(before) ?? before, found);

const factsAfter = (remediations: readonly Remediation[], facts: readonly Fact[]): readonly Fact[] =>
  remediations.reduce((before, { changeFacts }) => changeFacts?.(before) ?? before, facts);
