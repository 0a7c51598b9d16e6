/** Finds the smallest steps that stop an actor. Each is tried on the subject's facts before it is advised. */

import { type Actor, actorsOf } from '../actors.ts';
import { type Cuts, isCut, type Permit } from '../collect/access-path.ts';
import type { Collected } from '../collect/collector.ts';
import { isPresent } from '../collect/key-history.ts';
import { ANYBODY, HIDDEN_ACCOUNT, KEPT_BY_PROVIDER, XKS_PROVIDER } from '../collect/names.ts';
import type { Fact } from '../facts.ts';
import { type Judged, judge } from '../judge.ts';
import type { FoundSubject } from '../report/found-subject.ts';
import { joinWords, tenantKinds } from '../report/party-names.ts';
import { type Ability, readAccessOfActor } from '../report/read-access.ts';
import { authorityUnder, findActors } from './find-actors.ts';
import {
  cutRemedy,
  isCuttable,
  newKeyHere,
  newKeyInOwnHsms,
  type Remedy,
  remediesInPlace,
  type Situation,
} from './remedies.ts';

export interface Advice {
  readonly stops: string;
  /** In order. A command starts in lower case, and work by hand is a sentence. */
  readonly steps: readonly string[];
  /** Evaluates each advised remedy on its own. */
  changes(): Promise<readonly Change[]>;
}

export interface Change {
  readonly what: string;
  readonly cuts: Cuts;
  readonly after: Judged;
}

export interface AdviceRequest extends Situation {
  readonly who: string;
  collect(found: FoundSubject, cuts: Cuts): Promise<Collected>;
  /** Lets other calls run between two evaluations. */
  pause(): Promise<unknown>;
}

interface Trial extends AdviceRequest {
  readonly actors: readonly Actor[];
  /** The facts that the question added, such as a hosting company. */
  readonly supposed: readonly Fact[];
  /** Keyed by the steps that change the subject or its paths. */
  readonly collectedAfter: Map<string, Collected>;
}

const [ABLE, UNKNOWN, STOPPED] = [0, 1, 2];
const ranks: Readonly<Record<Ability, number>> = {
  yes: ABLE,
  'after restart': ABLE,
  'not known': UNKNOWN,
  'with others': STOPPED,
  no: STOPPED,
};
/** Each cut costs one search of the graph. */
const MAX_CUTS = 16;
const MOVE_PROVIDERS_DATA =
  'The commands do not reach what a provider has encrypted through an XKS proxy. Copy that data here under NEW_KEY, and delete it there. If it stays there under a new external key, the provider can read it again.';

/** Returns undefined if the actor is the owner or cannot read the data, or if no remedy improves the answer. */
export async function advise(asked: AdviceRequest): Promise<Advice | undefined> {
  const { found, collected, who } = asked;
  const { actors, facts, judged } = findActors(collected.facts, found.subject, who);
  if (actors.some(({ kind }) => tenantKinds.includes(kind))) return undefined;
  const supposed = facts.facts.slice(collected.facts.facts.length);
  const request = { ...asked, actors, supposed, collectedAfter: new Map([['', collected]]) };
  let best = { rank: rankOf(judged, actors), remedies: [] as readonly Remedy[] };
  if (best.rank === STOPPED) return undefined;
  // In a tenant's view, any path from another account leaves the answer unknown.
  const cuts = await cutPaths(request, best.rank === UNKNOWN ? [HIDDEN_ACCOUNT] : []);
  const inPlace = [...remediesInPlace(request), ...cuts];
  // A key on this server is worse than the present one unless the operator has that one too.
  const isHere = request.found.keys.every(({ materials }) => materials.every(isPresent));
  const moves = [...(isHere ? [[newKeyHere(request)]] : []), [newKeyInOwnHsms(request)]];
  // A question that supposes other keys gets no advice to replace them.
  for (const move of [[], ...(found.keys.some(({ isSupposed }) => isSupposed) ? [] : moves)]) {
    const remedies = [...inPlace, ...move];
    const rank = await rankAfter(request, remedies);
    if (rank > best.rank) best = { rank, remedies };
    // If closing its paths ends a "yes", that is the advice. A new key would leave them open.
    if (rank === STOPPED || (move.length === 0 && cuts.length > 0 && best.remedies.length > 0)) break;
  }
  let needed = best.remedies;
  if (needed.length === 0) return undefined;
  for (const remedy of inPlace) {
    const without = needed.filter((other) => other !== remedy);
    if ((await rankAfter(request, without)) >= best.rank) needed = without;
  }
  const aim = best.rank === STOPPED ? 'To stop it' : 'It may keep what it has had. To end its access';
  const isProvidersDataLeft =
    needed.some((remedy) => !inPlace.includes(remedy)) &&
    facts.facts.some((fact) => fact.fact === 'unproven' && fact.because === KEPT_BY_PROVIDER);
  return {
    stops: `${aim}, ${joinWords(needed.map(({ what }) => what))}.`,
    steps: [...needed.flatMap(({ steps }) => steps), ...(isProvidersDataLeft ? [MOVE_PROVIDERS_DATA] : [])],
    changes: () =>
      Array.fromAsync(needed, async (remedy) => ({
        what: remedy.what,
        cuts: remedy.cuts ?? [],
        after: await judgeAfter(request, [remedy]),
      })),
  };
}

async function judgeAfter(request: Trial, remedies: readonly Remedy[]): Promise<Judged> {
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
  const facts = remedies.reduce((before, { changeFacts }) => changeFacts?.(before) ?? before, [
    ...collected.facts.facts,
    ...request.supposed,
  ] as readonly Fact[]);
  await request.pause();
  return judge({ at: collected.facts.at, facts: await collected.checkSoleHolders(facts) }, found.subject);
}

/** Returns the actor's rank once the remedies are applied. */
async function rankAfter(request: Trial, remedies: readonly Remedy[]): Promise<number> {
  const judged = await judgeAfter(request, remedies);
  const all = actorsOf(judged);
  // An account that lost its last path is no longer a party, and has what anybody has.
  const actors = request.actors.flatMap(({ id, kind }) =>
    kind === 'authority'
      ? authorityUnder(judged, id.slice('authority:'.length))
      : (all.find((actor) => actor.id === id) ??
        all.filter((actor) => actor.id === ANYBODY || actor.id === 'any account')),
  );
  return rankOf(judged, actors);
}

function rankOf(judged: Judged, actors: readonly Actor[]): number {
  return Math.min(STOPPED, ...actors.map((actor) => ranks[readAccessOfActor(judged, actor).ability]));
}

/** Cuts each path of the actor where it enters the owner's account, until none is left. */
async function cutPaths(
  { found, collected, actors, collect }: Trial,
  others: readonly string[],
): Promise<readonly Remedy[]> {
  const parties = [ANYBODY, 'any account', ...others, ...actors.flatMap((actor) => actor.parties)];
  const cuts: Permit[] = [];
  for (let { paths } = collected; cuts.length < MAX_CUTS; { paths } = await collect(found, [...cuts])) {
    const next = paths
      .filter(({ party }) => parties.includes(party))
      .filter(
        ({ origin, steps }) => origin === XKS_PROVIDER || steps[0]?.from.split(':')[4] !== found.account,
      )
      .flatMap(({ steps }) => steps.flatMap(({ permits }) => permits))
      .find((permit) => isCuttable(permit, found.account) && !isCut(cuts, permit));
    if (next === undefined) break;
    cuts.push(next);
  }
  // Removing a statement moves those after it, so one command removes all of a policy.
  const groups = Map.groupBy(cuts, ({ kind, on }) => (kind === 'session' ? kind : `${kind} ${on}`));
  return [...groups.values()]
    .flatMap(cutRemedy)
    .toSorted((a, b) => Number(endsSessions(a)) - Number(endsSessions(b)));
}

const endsSessions = ({ cuts }: Remedy): boolean => cuts?.[0]?.kind === 'session';
