/**
 * Finds the next step that a custody answer recommends: the smallest change that reduces an actor's access to
 * the data and leaves the data usable. An actor is the person, company or group that the question is about.
 * To "raise the level" means to move the answer towards "No".
 *
 * Each candidate change (a `Remediation` from remediations.ts) is simulated and evaluated with the custody
 * rules, so the answer that it promises is computed like any other.
 *
 * Sometimes only moving the data denies access to the provider or a government. The step is then the first
 * encryption option that achieves this, which is also what the comparison of options recommends. A smaller
 * move is not recommended, because the data would have to move again. Nor is any move if the actor
 * already cannot read the data alone, because a move deletes the original.
 *
 * If the user asks about one kind of access, such as obtaining the key material, only that answer counts.
 */

import type { OptionId } from '@lockholm/base/aws/shapes/lockholm';
import type { Evaluation } from '@lockholm/custody-rules/evaluate-facts';
import type { Fact } from '@lockholm/custody-rules/facts';
import { compareLevels, isSafe, isYes, type Level } from '@lockholm/custody-rules/levels';
import { RESTORE_CAUSE, UNCONFIRMED_CAUSE, XKS_CAUSE } from '@lockholm/custody-rules/names';
import { joinWords } from '@lockholm/custody-rules/party-names';
import type { RemovedPermits } from '../../collect/access.ts';
import { isPresent } from '../../collect/subjects.ts';
import { groupOfActor, isProviderOrGovernment } from '../model/groups.ts';
import type { Rating } from '../model/report.ts';
import { ratingFor } from '../rate/rating.ts';
import { ownServerSteps } from '../simulate/encryption-option-text.ts';
import { cutPaths } from './cuts.ts';
import type { Shortcut } from './existing-hsms.ts';
import {
  type MoveOption,
  moveTo,
  protectNewServer,
  type Remediation,
  remediationsInPlace,
  requireQuorum,
  useKeyHost,
} from './remediations.ts';
import { type AdviceRequest, Simulator } from './simulator.ts';

export interface Advice {
  /** The change in the imperative, such as `revoke the grant`. */
  readonly change: string;
  /** The answer after the change. Undefined if no test has shown that the steps lead to it. */
  readonly after: Rating | undefined;
  /** The pages that explain the change, if `after` is undefined. */
  readonly guides: readonly string[];
  /** The access or data that the steps take from others. */
  readonly impact: readonly string[];
  /** The steps, in order. A command starts in lower case, and a manual step is a sentence. */
  readonly steps: readonly string[];
  /** The encryption option that the change leads to, if it needs a new key. */
  readonly option: OptionId | undefined;
  /** Evaluates each advised remediation on its own, except those that promise nothing. */
  changes(): Promise<readonly Change[]>;
}

/** One remediation, with the permissions that it removes (`cuts`) and the evaluation after it. */
export interface Change {
  readonly what: string;
  readonly cuts: RemovedPermits;
  readonly after: Evaluation;
}

/** A set of remediations that raises the level, with the answer after them. */
interface Plan {
  readonly remediations: readonly Remediation[];
  readonly after: Rating;
}

/** One attempt to find a plan: the level to exceed, and the encryption option to move to, if any. */
interface Attempt {
  readonly above: Level;
  readonly option: MoveOption | undefined;
  readonly shortcut?: Shortcut;
}

const MOVE_PROVIDERS_DATA =
  'The commands do not reach what a provider has encrypted through an XKS proxy. Copy that data here under NEW_KEY, and delete it there. If it stays there under a new external key, the provider can read it again.';

/**
 * Returns the recommended change, or undefined if no change raises the actor's level. The owner's own people
 * are governed by the owner's policies, so the only advice about them is a change that no policy can achieve,
 * such as a quorum.
 */
export async function advise(request: AdviceRequest): Promise<Advice | undefined> {
  const { level, actors, levelRater } = request;
  const isYours = actors.some((actor) => groupOfActor(levelRater.evaluation, actor) === 'yours');
  const simulator = new Simulator(request);
  if (await needsNoChange(request, isYours, simulator)) return undefined;

  const inPlace = isYours ? againstExtraction(request) : await againstOthers(request);
  const withoutMove: Attempt = { above: level, option: undefined };
  // A seizure yields the seal and the stored credentials at once, so one step should remove both.
  const againstSeizure = isBySeizure(request) ? [{ ...withoutMove, above: 'not-known' } as const] : [];
  const attempts =
    isYours || isSafe(level)
      ? [withoutMove]
      : [...againstSeizure, withoutMove, ...(await attemptsToMove(request))];
  for (const { above, option, shortcut } of attempts) {
    const isAlreadyThere = option === 'own-server' && request.found.supposed?.isOnOwnServer;
    const move = option && !isAlreadyThere ? [moveTo(option, request, shortcut)] : [];
    const afterMove =
      option === 'own-server' && actors.some(({ kind }) => kind === 'authority') ? [protectNewServer] : [];
    const plan = await findSmallestPlan(simulator, above, [...inPlace, ...move, ...afterMove], move);
    if (plan !== undefined) return adviceOf(plan, isAlreadyThere ? undefined : option, request, simulator);
  }
  return undefined;
}

const needsNoChange = async (
  request: AdviceRequest,
  isYours: boolean,
  simulator: Simulator,
): Promise<boolean> =>
  request.level === 'no' ||
  (isYours && request.level !== 'permanently') ||
  isOnlyFromRestore(request, simulator);

/**
 * Whether the answer is "Not known" only because a restore lacks records. That is no evidence of access, so
 * it does not justify a move, whose steps delete backups.
 */
async function isOnlyFromRestore(
  { level, collected }: AdviceRequest,
  simulator: Simulator,
): Promise<boolean> {
  const isOfRestore = (fact: Fact) =>
    fact.fact === 'unproven' && (fact.cause === RESTORE_CAUSE || fact.cause === UNCONFIRMED_CAUSE);
  if (level !== 'not-known' || !collected.facts.facts.some(isOfRestore)) return false;
  const changeFacts = (facts: readonly Fact[]) => facts.filter((fact) => !isOfRestore(fact));
  return isSafe((await simulator.standingAfter([{ what: '', impact: [], steps: [], changeFacts }])).level);
}

const isBySeizure = ({ level, levelRater, actors, question }: AdviceRequest): boolean =>
  isYes(level) && levelRater.placeWorst(actors, question).standing.seized !== undefined;

/**
 * Returns the remediations that only limit who can extract the key: a quorum of HSM administrators, and a key
 * host. They help only against permanent access.
 */
function againstExtraction(request: AdviceRequest): readonly Remediation[] {
  if (request.level !== 'permanently') return [];
  const quorum = requireQuorum(request);
  return suitsKeyHost(request) ? [...quorum, ...useKeyHost(request)] : quorum;
}

/** Returns all remediations that keep the present keys, for an actor who does not work for the owner. */
async function againstOthers(request: AdviceRequest): Promise<readonly Remediation[]> {
  const cuts = await cutPaths(request);
  return [...againstExtraction(request), ...remediationsInPlace(request, isBySeizure(request)), ...cuts];
}

/** Returns the attempts that move the data to a new key, in the order in which they are tried. */
async function attemptsToMove(request: AdviceRequest): Promise<readonly Attempt[]> {
  // Offer a new key on this server only if the present key is here too. Otherwise it would be a step back.
  const isKeyHere = request.found.keys.every(({ materials }) => materials.every(isPresent));
  const moves: readonly Omit<Attempt, 'above'>[] = [
    ...(isKeyHere ? [{ option: 'customer-managed-key' } as const] : []),
    ...(await request.findShortcuts()).map((shortcut) => ({ option: 'own-hsms', shortcut }) as const),
    { option: 'own-hsms' },
    { option: 'own-server' },
  ];
  return levelsToExceed(request).flatMap((above) => moves.map((move) => ({ above, ...move })));
}

function adviceOf(
  { remediations, after }: Plan,
  option: MoveOption | undefined,
  request: AdviceRequest,
  simulator: Simulator,
): Advice {
  const { collected } = request;
  const guides = remediations.flatMap(({ guide }) => guide ?? []);
  const isProvidersDataLeft =
    option && collected.facts.facts.some((fact) => fact.fact === 'unproven' && fact.cause === XKS_CAUSE);
  return {
    change: changeText(remediations),
    after: guides.length === 0 ? after : undefined,
    guides,
    impact: [...new Set(remediations.flatMap(({ impact }) => impact))],
    steps: [...requiredSteps(remediations, request), ...(isProvidersDataLeft ? [MOVE_PROVIDERS_DATA] : [])],
    option,
    changes: () =>
      Array.fromAsync(
        remediations.filter(({ guide }) => guide === undefined),
        async (remediation) => ({
          what: remediation.what,
          cuts: remediation.cuts ?? [],
          after: (await simulator.raterAfter([remediation])).evaluation,
        }),
      ),
  };
}

/** Joins the changes into one instruction. What must follow a move gets a sentence of its own. */
function changeText(remediations: readonly Remediation[]): string {
  const first = remediations.filter((each) => each !== protectNewServer);
  if (first.length === 0) return protectNewServer.what;
  const text = joinWords([...new Set(first.map(({ what }) => what))]);
  return first.length < remediations.length ? `${text}. Also ${protectNewServer.what}` : text;
}

/**
 * Whether to recommend a key host. A key host protects against an attacker with root. Against a stolen
 * server, manual unsealing is better, unless the server already uses a key host.
 */
function suitsKeyHost({ actors, levelRater, machine }: AdviceRequest): boolean {
  const groups = machine.seal.isOnKeyHost ? ['root-attacker', 'stolen-server'] : ['root-attacker'];
  return actors.every((actor) => groups.includes(groupOfActor(levelRater.evaluation, actor)));
}

/** Returns the steps of a plan. If it protects a new server, that server is set up with a quorum. */
function requiredSteps(remediations: readonly Remediation[], { audience }: AdviceRequest): readonly string[] {
  const steps = stepsOf(remediations);
  if (!remediations.includes(protectNewServer)) return steps;
  const withoutQuorum = ownServerSteps(audience);
  return [...ownServerSteps(audience, true), ...steps.filter((step) => !withoutQuorum.includes(step))];
}

/**
 * Joins the steps of the remediations. A shared step is kept only at its last position, so that it runs once
 * for all of them.
 */
const stepsOf = (remediations: readonly Remediation[]): readonly string[] =>
  remediations.flatMap(({ steps }, index) =>
    steps.filter((step) => !remediations.slice(index + 1).some((later) => later.steps.includes(step))),
  );

/** Returns the levels that moving the data should improve on, in the order in which they are tried. */
function levelsToExceed({ level, actors, levelRater }: AdviceRequest): readonly Level[] {
  return actors.every((actor) => isProviderOrGovernment(levelRater.evaluation, actor)) && isYes(level)
    ? ['not-known', level]
    : [level];
}

/**
 * Returns a minimal subset of `candidates` that includes `required`, and raises the level beyond `above`.
 * Returns undefined if even all of them together do not.
 */
async function findSmallestPlan(
  simulator: Simulator,
  above: Level,
  candidates: readonly Remediation[],
  required: readonly Remediation[],
): Promise<Plan | undefined> {
  const tryPlan = async (remediations: readonly Remediation[]): Promise<Plan | undefined> => {
    if (remediations.length === 0) return undefined;
    const standing = await simulator.standingAfter(remediations);
    return compareLevels(standing.level, above) > 0
      ? { remediations, after: ratingFor(standing, simulator.question) }
      : undefined;
  };
  let plan = await tryPlan(candidates);
  if (plan === undefined) return undefined;
  for (const dropped of candidates.filter((each) => !required.includes(each)))
    plan = (await tryPlan(plan.remediations.filter((other) => other !== dropped))) ?? plan;
  return plan;
}
