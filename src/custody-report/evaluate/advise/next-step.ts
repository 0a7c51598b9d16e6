/**
 * Chooses the next step of a custody answer: a change (advice.ts), a missing declaration (open-questions.ts),
 * or the reason why neither helps.
 */

import type { SetUp } from '@lockholm/base/aws/shapes/lockholm/custody';
import { type Actor, governmentUnder, UNDECLARED_JURISDICTION } from '@lockholm/custody-rules/actors';
import { doubtOf } from '@lockholm/custody-rules/doubts';
import { TENANT } from '@lockholm/custody-rules/facts';
import { isSafe, isYes } from '@lockholm/custody-rules/levels';
import { ANY_ACCOUNT, ANYBODY, VOLUME_HOST } from '@lockholm/custody-rules/names';
import { undeclaredIssuers } from '@lockholm/custody-rules/placeholders';
import { setUpAssumption } from '@lockholm/custody-rules/set-up-text';
import { declareIssuer } from '../model/declare-commands.ts';
import { groupOfActor, isProviderOrGovernment } from '../model/groups.ts';
import type { Standing } from '../rate/level-rater.ts';
import { isThroughKeyHost } from '../rate/rating.ts';
import { type Advice, advise } from './advice.ts';
import { findOpenQuestion, type MissingDeclaration, type QuestionRequest } from './open-questions.ts';
import type { AdviceRequest } from './simulator.ts';

/** What the owner of the data can do about an answer. */
export type NextStep =
  | ({ readonly kind: 'change' } & Pick<Advice, 'change' | 'impact' | 'steps' | 'after' | 'guides'>)
  | { readonly kind: 'declare'; readonly missing: MissingDeclaration }
  | { readonly kind: 'declare-issuer'; readonly command: string; readonly needsOperator: boolean }
  | ({ readonly kind: 'recover-from-theft'; readonly isDisk: boolean } & Pick<Advice, 'impact' | 'steps'>)
  | { readonly kind: 'settle-doubt'; readonly instruction: string }
  | { readonly kind: 'no-advice'; readonly reason: NoAdviceReason };

/** Why no change is recommended. */
export type NoAdviceReason =
  | 'acts-for-you'
  | 'no-access'
  | 'disclosed'
  | 'own-jurisdiction-undeclared'
  | 'attached-volume'
  | 'key-host-access'
  | 'needs-order'
  | 'needs-help'
  | 'no-change-helps';

/** An answer's assumptions that the user may be able to correct with a declaration. */
export interface Assumed {
  /** The deployment, if the answer depends on parts of it that are not declared. */
  readonly setUp?: SetUp | undefined;
  readonly missing?: MissingDeclaration | undefined;
}

interface Recommendation {
  readonly nextStep: NextStep;
  readonly advice: Advice | undefined;
  readonly assumed: Assumed;
}

/**
 * Returns the next step. If a declaration could improve the answer, making that declaration is the next step.
 * If there is other advice, the declaration is mentioned as an assumption instead.
 */
export async function recommend(
  request: QuestionRequest,
  actor: Actor,
  standing: Standing,
): Promise<Recommendation> {
  const setUp = assumedSetUp(request, actor);
  const aboutIssuer = askAboutIssuer(request);
  if (aboutIssuer) return { nextStep: aboutIssuer, advice: undefined, assumed: { setUp } };

  const advice = await advise(request);
  const nextStep: NextStep | undefined = advice
    ? {
        kind: 'change',
        change: advice.change,
        impact: advice.impact,
        steps: advice.steps,
        after: advice.after,
        guides: advice.guides,
      }
    : withoutAdvice(standing);
  if (nextStep === undefined) {
    const missing = await findOpenQuestion(request, false);
    const ifSafe = standing.through === 'order' ? 'needs-order' : 'needs-help';
    const otherwise = noAdvice(isSafe(standing.level) ? ifSafe : 'no-change-helps');
    return {
      nextStep: missing ? { kind: 'declare', missing } : otherwise,
      advice,
      assumed: { setUp },
    };
  }

  const hasOtherStep = advice !== undefined || request.level === 'not-known';
  const missing = setUp === undefined && hasOtherStep ? await findOpenQuestion(request, true) : undefined;
  return { nextStep, advice, assumed: { setUp, missing } };
}

function assumedSetUp(
  { level, levelRater, audience: { setUp } }: AdviceRequest,
  actor: Actor,
): SetUp | undefined {
  const restsOnSetUp = !isSafe(level) && isProviderOrGovernment(levelRater.evaluation, actor);
  return restsOnSetUp && setUpAssumption(setUp) !== undefined ? setUp : undefined;
}

const noAdvice = (reason: NoAdviceReason): NextStep => ({ kind: 'no-advice', reason });

/**
 * Returns the next step for an actor that includes an undeclared OIDC issuer. It comes before all other
 * advice, unless the data is public.
 */
function askAboutIssuer(request: AdviceRequest): NextStep | undefined {
  const { level, actors, collected, audience } = request;
  const parties = actors.flatMap((actor) => actor.parties);
  const [issuer] = undeclaredIssuers(collected.facts.facts, parties);
  const isPublic = collected.paths.some(({ origin }) => origin === ANYBODY || origin === ANY_ACCOUNT);
  if (issuer === undefined || level === 'no' || isPublic) return undefined;
  return { kind: 'declare-issuer', command: declareIssuer(issuer), needsOperator: audience.needsOperator };
}

/** Returns what replaces the advice if none was found, or undefined if no specific reason applies. */
export function withoutAdvice(standing: Standing): NextStep | undefined {
  const { level, through, evaluation, actor } = standing;
  if (groupOfActor(evaluation, actor) === 'yours') return noAdvice('acts-for-you');
  if (level === 'no') return noAdvice('no-access');
  if (evaluation.world.each('disclosed').some(({ party }) => actor.parties.includes(party)))
    return noAdvice('disclosed');
  const isYou = (party: string) => evaluation.parties.kind(party) === TENANT;
  if (through === 'order' && governmentUnder(evaluation, UNDECLARED_JURISDICTION).parties.some(isYou))
    return noAdvice('own-jurisdiction-undeclared');
  const isServed = evaluation.world.each('mem').some(({ process }) => process === VOLUME_HOST);
  if (isServed && isYes(level)) return noAdvice('attached-volume');
  if (
    isThroughKeyHost(standing) &&
    ['root-attacker', 'stolen-server'].includes(groupOfActor(evaluation, actor))
  )
    return noAdvice('key-host-access');
  const doubt = level === 'not-known' ? doubtOf(evaluation, actor.parties) : undefined;
  return doubt && { kind: 'settle-doubt', instruction: doubt.settle };
}
