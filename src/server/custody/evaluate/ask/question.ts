/**
 * Answers one custody question: can this actor (a person, company or group) read this subject (a key, bucket,
 * object, volume or HSM cluster)? The functions look up both names, collect the facts, apply the rules, and
 * return finished results.
 *
 * They reject with SubjectError if a name is unknown, and with TooManyWays if the evaluation is too large.
 */

import { setImmediate as turn } from 'node:timers/promises';
import type { OptionId } from '../../../../base/aws/shapes/lockholm/custody.ts';
import { FIRST_ACCOUNT } from '../../../../base/ids.ts';
import type { Actor } from '../../../../custody/actors.ts';
import type { CellReport } from '../../../../custody/cell.ts';
import { explain, type Path } from '../../../../custody/explain.ts';
import type { Question } from '../../../../custody/questions.ts';
import type { RulesRecord } from '../../../platform/service/custodians/rules.ts';
import type { AccessPath } from '../../collect/access.ts';
import type { Collector } from '../../collect/index.ts';
import type { AccessPeriod } from '../../collect/state.ts';
import { type FoundSubject, findWithHistory } from '../../collect/subjects.ts';
import { type Assumed, type NextStep, recommend } from '../advise/next-step.ts';
import type { QuestionRequest } from '../advise/open-questions.ts';
import { collectEvidence } from '../evidence/evidence.ts';
import type { ReporterParts } from '../parts.ts';
import { findActors } from '../rate/find-actors.ts';
import { LevelRater } from '../rate/level-rater.ts';
import { type Outcome, outcomeOf } from '../rate/outcome.ts';
import { isThroughKeyHost, rateEverybody, ratingOf } from '../rate/rating.ts';
import { type Circumstances, circumstancesOf } from '../report/circumstances.ts';
import { audienceOf } from '../simulate/encryption-option-text.ts';
import { optionNamed, optionSubject } from '../simulate/encryption-options.ts';
import { simulateSubject } from '../simulate/what-if.ts';
import { withTheftAdvice } from '../theft/report.ts';
import { findCaller } from './find-caller.ts';
import { type AnnotatedProof, annotatedProofs } from './proofs.ts';

/** What the caveats of an answer depend on. */
interface AnswerContext {
  readonly found: FoundSubject;
  readonly circumstances: Circumstances;
  /** The rules for multi-party approval, if the server has any. */
  readonly custodians: RulesRecord | undefined;
}

export interface EvaluatedAnswer extends AnswerContext {
  /** Among the actors that the question names, the one with the most access. */
  readonly actor: Actor;
  /** Notes on how the actor's name was interpreted. */
  readonly actorNotes: readonly string[];
  readonly outcome: Outcome;
  /** The sequences of API calls by which principals can reach the data, now or once its key is in use. */
  readonly calls: readonly AccessPath[];
  readonly nextStep: NextStep;
  /** The encryption option that the recommended change leads to. */
  readonly option: OptionId | undefined;
  readonly assumed: Assumed;
  /** The last period in which the actor could read the server's memory, if it ever could. */
  readonly lastAccess: AccessPeriod | undefined;
}

/** An answer with all of its access paths. */
export interface EvaluatedPaths extends AnswerContext, Pick<Outcome, 'rating' | 'isThroughKeyHost'> {
  readonly question: Question;
  readonly cell: CellReport;
  readonly paths: readonly Path[];
  /** The paths after the next start, if replacing the software would change them. */
  readonly fromNextStart: readonly Path[] | undefined;
}

/** The names in a question, as the user gave them. */
interface Asked {
  readonly actor: string;
  readonly subject: string;
}

/** Returns the answer with its next step. `findProofs` evaluates the input of its diagrams on demand. */
export async function evaluateAnswer(
  sources: ReporterParts,
  collector: Collector,
  asked: Asked,
): Promise<{ readonly answer: EvaluatedAnswer; findProofs(): Promise<readonly AnnotatedProof[]> }> {
  const { context, collected, named, actor, standing } = await rateAsked(sources, collector, asked);
  const { found } = context;
  const { machine } = collector;
  const request: QuestionRequest = {
    ...named,
    sources,
    collector,
    found,
    collected,
    collect: (subject, cuts) => collectEvidence(sources, collector, subject, cuts),
    pause: () => sources.admit?.(found, collected) ?? turn(),
    level: standing.level,
    machine,
    people: collector.custodianContext.people,
    credentials: collector.credentialsOf(found.account),
    audience: await audienceOf(sources, sources.viewer ?? found.account, machine),
  };
  const { nextStep, advice, assumed } = await recommend(request, actor, standing);
  const calls = [...collected.paths, ...(collected.pathsInUse ?? [])];
  return {
    answer: {
      ...context,
      actor,
      actorNotes: named.notes,
      outcome: outcomeOf(standing, actor),
      calls,
      nextStep: await withTheftAdvice(nextStep, collector.theft, found, standing),
      option: advice?.option,
      assumed,
      lastAccess: collector.accessPeriods.findLast(({ partiesWithAccess }) =>
        partiesWithAccess.some((party) => actor.parties.includes(party)),
      ),
    },
    async findProofs() {
      await request.pause();
      const changes = (await advice?.changes()) ?? [];
      return annotatedProofs({ levelRater: named.levelRater, actor, standing, calls, changes });
    },
  };
}

/** Returns the access paths for one of the three questions, by default the one that decides the answer. */
export async function evaluatePaths(
  sources: ReporterParts,
  collector: Collector,
  asked: Asked,
  question?: Question,
): Promise<EvaluatedPaths> {
  const { context, named, ...worst } = await rateAsked(sources, collector, asked);
  const standing = question === undefined ? worst.standing : named.levelRater.place(worst.actor, question);
  const { evaluation, actor, cells, by } = standing;
  return {
    ...context,
    question: by,
    cell: cells[by],
    rating: ratingOf(standing),
    isThroughKeyHost: isThroughKeyHost(standing),
    paths: explain(evaluation, actor, by, 'now'),
    fromNextStart: cells[by].fromNextStart && explain(evaluation, actor, by, 'nextStart'),
  };
}

/** Applies the simulated changes to a subject. `readers` has each actor's answer, if there are changes. */
export async function evaluateWhatIf(sources: ReporterParts, collector: Collector, real: FoundSubject) {
  const found = withWhatIf(sources, real);
  const collected = await collectEvidence(sources, collector, found);
  return {
    found,
    circumstances: circumstancesOf(found, collected),
    readers: sources.whatIf && rateEverybody(new LevelRater(collected, found.subject)),
  };
}

/**
 * Looks up a subject. The name of an encryption option yields a simulated new key of the viewer, or of the
 * first account if the operator asks.
 */
export async function findSubjectOrOption(sources: ReporterParts, name: string): Promise<FoundSubject> {
  const { viewer = FIRST_ACCOUNT, now } = sources;
  const option = optionNamed(name);
  return option ? optionSubject(option, viewer, now()) : findWithHistory(sources, name);
}

const withWhatIf = ({ whatIf, now }: ReporterParts, found: FoundSubject): FoundSubject =>
  whatIf ? simulateSubject(found, whatIf, now()) : found;

/** Resolves the names, and rates the actor that has the most access. */
async function rateAsked(sources: ReporterParts, collector: Collector, asked: Asked) {
  const found = {
    ...withWhatIf(sources, await findSubjectOrOption(sources, asked.subject)),
    caller: await findCaller(sources, asked.actor),
  };
  const who = collector.callers.askedParty(found) ?? asked.actor;
  const collected = await collectEvidence(sources, collector, found);
  const named = findActors(collected, found.subject, who);
  const context: AnswerContext = {
    found,
    circumstances: circumstancesOf(found, collected),
    custodians: collector.custodianContext.custodians,
  };
  return { context, collected, named, ...named.levelRater.placeWorst(named.actors) };
}
