/**
 * Finds the next step that a custody answer recommends: the smallest change that reduces an actor's access to
 * the data and leaves the data usable. An actor is the person, company or group that the question is about.
 * To "raise the level" means to move the answer towards "No".
 *
 * Each candidate change (a `Remediation` from remediations.ts) is simulated and evaluated with the custody
 * rules, so the answer that it promises is computed like any other.
 *
 * Sometimes only moving the data denies access to the provider or a government. The step is then the first
 * encryption option that achieves this, which is also what the comparison of options (compare.ts) recommends.
 * A smaller move is not recommended, because the data would have to move again.
 */

import type { OptionId } from '../../../../base/aws/shapes/lockholm.ts';
import type { Evaluation } from '../../../../custody/evaluate-facts.ts';
import { compareLevels, isYes, type Level } from '../../../../custody/levels.ts';
import { ANYBODY, HIDDEN_ACCOUNT, XKS_CAUSE, XKS_PROVIDER } from '../../../../custody/names.ts';
import { joinWords } from '../../../../custody/party-names.ts';
import { isRemoved, type Permit, type RemovedPermits } from '../../collect/access.ts';
import type { FoundSubject } from '../../collect/subjects.ts';
import { isPresent } from '../../collect/subjects.ts';
import type { CollectedEvidence } from '../evidence/evidence.ts';
import { groupOfActor, isProviderOrGovernment } from '../model/groups.ts';
import type { Rating } from '../model/report.ts';
import type { FoundActors } from '../rate/find-actors.ts';
import { LevelRater, withFacts } from '../rate/level-rater.ts';
import { sameActorIn } from '../rate/main-parties.ts';
import { ratingOf } from '../rate/rating.ts';
import {
  cutRemediation,
  isCuttable,
  moveTo,
  type Remediation,
  remediationsInPlace,
  requireQuorum,
  type Situation,
  useKeyHost,
} from './remediations.ts';

export interface Advice {
  /** The change in the imperative, such as `revoke the grant`. */
  readonly change: string;
  /** The answer after the change. */
  readonly after: Rating;
  /** The steps, in order. A command starts in lower case, and a manual step is a sentence. */
  readonly steps: readonly string[];
  /** The encryption option that the change leads to, if it needs a new key. */
  readonly option: OptionId | undefined;
  /** Evaluates each advised remediation on its own. */
  changes(): Promise<readonly Change[]>;
}

/** One remediation, with the permissions that it removes (`cuts`) and the evaluation after it. */
export interface Change {
  readonly what: string;
  readonly cuts: RemovedPermits;
  readonly after: Evaluation;
}

export interface AdviceRequest extends Situation, Pick<FoundActors, 'actors' | 'supposed' | 'levelRater'> {
  /** The facts about the data, which are the input of the custody rules. */
  readonly collected: CollectedEvidence;
  /** The current answer level of the actor that has the most access. */
  readonly level: Level;
  /** Collects the facts again, as if the permissions in `cuts` were removed. */
  collect(found: FoundSubject, cuts: RemovedPermits): Promise<CollectedEvidence>;
  /** Yields to other requests between two evaluations. */
  pause(): Promise<unknown>;
}

interface Trial extends AdviceRequest {
  /**
   * A cache of the facts after a set of remediations, keyed by the steps that change the data or its
   * permissions.
   */
  readonly collectedAfter: Map<string, CollectedEvidence>;
}

/**
 * The maximum number of permissions to remove ("cuts"). Each costs one search of the graph of IAM principals.
 */
const MAX_CUTS = 16;
const MOVE_PROVIDERS_DATA =
  'The commands do not reach what a provider has encrypted through an XKS proxy. Copy that data here under NEW_KEY, and delete it there. If it stays there under a new external key, the provider can read it again.';

/**
 * Returns the recommended change, or undefined if no change raises the actor's level. The owner's own people
 * are governed by the owner's policies, so the only advice about them is a change that no policy can achieve,
 * such as a quorum.
 */
export async function advise(asked: AdviceRequest): Promise<Advice | undefined> {
  const { found, collected, level, actors, levelRater } = asked;
  const isYours = actors.some((actor) => groupOfActor(levelRater.evaluation, actor) === 'yours');
  if (level === 'no' || (isYours && level !== 'permanently')) return undefined;
  const request = { ...asked, collectedAfter: new Map([['', collected]]) };
  // In a tenant's view, any path from another account leaves the answer unknown.
  const cuts = isYours ? [] : await cutPaths(request, level === 'not-known' ? [HIDDEN_ACCOUNT] : []);
  // A quorum of HSM administrators only limits who can extract the key, so it helps only against
  // permanent access.
  const quorum = level === 'permanently' ? requireQuorum(request) : [];
  const keyHost = level === 'permanently' && suitsKeyHost(asked) ? useKeyHost(request) : [];
  const inPlace = [...quorum, ...keyHost, ...(isYours ? [] : remediationsInPlace(request)), ...cuts];
  // Offer a new key on this server only if the present key is here too. Otherwise it would be a step back.
  const isHere = found.keys.every(({ materials }) => materials.every(isPresent));
  const options = [...(isHere ? (['customer-managed-key'] as const) : []), 'own-hsms', 'own-server'] as const;
  const trials = [
    { above: level, option: undefined },
    ...(isYours ? [] : levelsToExceed(asked)).flatMap((above) =>
      options.map((option) => ({ above, option })),
    ),
  ];
  for (const { above, option } of trials) {
    const smallest = await smallestOf(
      { ...request, level: above },
      inPlace,
      option ? [moveTo(option, request)] : [],
    );
    if (smallest === undefined) continue;
    const { needed, after } = smallest;
    const isProvidersDataLeft =
      option && collected.facts.facts.some((fact) => fact.fact === 'unproven' && fact.cause === XKS_CAUSE);
    return {
      change: joinWords([...new Set(needed.map(({ what }) => what))]),
      after,
      steps: [...stepsOf(needed), ...(isProvidersDataLeft ? [MOVE_PROVIDERS_DATA] : [])],
      option,
      changes: () =>
        Array.fromAsync(needed, async (remedy) => ({
          what: remedy.what,
          cuts: remedy.cuts ?? [],
          after: (await levelRaterAfter(request, [remedy])).evaluation,
        })),
    };
  }
  return undefined;
}

/**
 * Whether to recommend a key host. A key host protects against an attacker with root. Against a stolen
 * server, manual unsealing is better, unless the server already uses a key host.
 */
function suitsKeyHost({ actors, levelRater, machine }: AdviceRequest): boolean {
  const groups = machine.seal.isOnKeyHost ? ['root-attacker', 'stolen-server'] : ['root-attacker'];
  return actors.every((actor) => groups.includes(groupOfActor(levelRater.evaluation, actor)));
}

/**
 * Joins the steps of the remediations. A shared step is kept only at its last position, so that it runs once
 * for all of them.
 */
const stepsOf = (remedies: readonly Remediation[]): readonly string[] =>
  remedies.flatMap(({ steps }, index) =>
    steps.filter((step) => !remedies.slice(index + 1).some((later) => later.steps.includes(step))),
  );

/** Returns the levels that moving the data should improve on, in the order in which they are tried. */
function levelsToExceed({ level, actors, levelRater }: AdviceRequest): readonly Level[] {
  return actors.every((actor) => isProviderOrGovernment(levelRater.evaluation, actor)) && isYes(level)
    ? ['not-known', level]
    : [level];
}

/**
 * Returns `move` with a minimal subset of `optional` that raises the level. Returns undefined if even all of
 * them together do not raise it.
 */
async function smallestOf(request: Trial, optional: readonly Remediation[], move: readonly Remediation[]) {
  const tryRemediations = async (needed: readonly Remediation[]) => {
    if (needed.length === 0) return undefined;
    const levelRater = await levelRaterAfter(request, needed);
    const { standing } = levelRater.placeWorst(
      request.actors.map((actor) => sameActorIn(levelRater.evaluation, actor)),
    );
    return compareLevels(standing.level, request.level) > 0
      ? { needed, after: ratingOf(standing) }
      : undefined;
  };
  let best = await tryRemediations([...optional, ...move]);
  if (best === undefined) return undefined;
  for (const remedy of optional)
    best = (await tryRemediations(best.needed.filter((other) => other !== remedy))) ?? best;
  return best;
}

/** Simulates the remediations, and returns a rater that computes answers for the result. */
async function levelRaterAfter(request: Trial, remedies: readonly Remediation[]): Promise<LevelRater> {
  const found = remedies.reduce(
    (before, { changeSubject }) => changeSubject?.(before) ?? before,
    request.found,
  );
  const cuts = remedies.flatMap((remedy) => remedy.cuts ?? []);
  const name = remedies
    .flatMap((remedy) => (remedy.cuts || remedy.changeSubject ? remedy.steps : []))
    .join('\n');
  const collected = request.collectedAfter.get(name) ?? (await request.collect(found, cuts));
  request.collectedAfter.set(name, collected);
  // Your own machine has no hosting company, even if the question assumes one for this server.
  const supposed = found.supposed?.isOnOwnServer ? [] : request.supposed;
  const { facts, ...inUse } = withFacts(collected, (all) =>
    remedies.reduce((before, { changeFacts }) => changeFacts?.(before) ?? before, [
      ...all,
      ...supposed,
    ] as typeof all),
  );
  await request.pause();
  return new LevelRater(
    { facts: { ...facts, facts: await collected.checkSoleHolders(facts.facts) }, ...inUse },
    found.subject,
  );
}

/**
 * Returns remediations that remove the actor's access through the API. Each access path is broken by removing
 * the first permission on it that the owner controls, until no path is left.
 */
async function cutPaths(
  { found, collected, actors, collect }: Trial,
  others: readonly string[],
): Promise<readonly Remediation[]> {
  const parties = [ANYBODY, 'any account', ...others, ...actors.flatMap((actor) => actor.parties)];
  const cuts: Permit[] = [];
  for (let { paths } = collected; cuts.length < MAX_CUTS; { paths } = await collect(found, [...cuts])) {
    const next = paths
      .filter(({ party }) => parties.includes(party))
      .filter(
        ({ origin, steps }) => origin === XKS_PROVIDER || steps[0]?.from.split(':')[4] !== found.account,
      )
      .flatMap(({ steps }) => steps.flatMap(({ permits }) => permits))
      .find((permit) => isCuttable(permit, found.account) && !isRemoved(cuts, permit));
    if (next === undefined) break;
    cuts.push(next);
  }
  // Removing a statement renumbers the later ones, so one command must remove all statements from a policy.
  const groups = Map.groupBy(cuts, ({ kind, on }) => (kind === 'session' ? kind : `${kind} ${on}`));
  return [...groups.values()]
    .flatMap(cutRemediation)
    .toSorted((a, b) => Number(endsSessions(a)) - Number(endsSessions(b)));
}

const endsSessions = ({ cuts }: Remediation): boolean => cuts?.[0]?.kind === 'session';
