/**
 * Answers one custody question: can this *actor* (a person, company or group) read this *subject* (a key,
 * bucket, object, volume or HSM cluster)?
 *
 * `rateQuestion` looks up the subject, collects the facts about it, resolves the actor's name, and applies
 * the rules. A name can stand for several actors, as "a government" does. The answer is then about the one
 * with the most access, so that it never understates. The result is that actor's *standing*: its level, from
 * "Yes, permanently" to "No", with the verdicts behind it. `LevelRater.place` computes a standing.
 * `evaluateAnswer` adds the recommended next step to it, and `evaluatePaths` adds the *access paths*, the
 * chains of facts and rules that give access.
 *
 * The functions reject with SubjectError if a name is unknown, and with TooManyWays if the evaluation is too
 * large.
 */

import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import type { OptionId } from '@lockholm/base/aws/shapes/lockholm/custody';
import type { Actor } from '@lockholm/custody-rules/actors';
import type { CellReport } from '@lockholm/custody-rules/cell';
import { explain, type Path } from '@lockholm/custody-rules/explain';
import type { Question } from '@lockholm/custody-rules/questions';
import type { RulesRecord } from '@lockholm/platform/service/custodians/rules';
import { type AccessPath, listAttachments, principalLookups } from '../../collect/access.ts';
import type { Collector } from '../../collect/index.ts';
import type { AccessPeriod } from '../../collect/state.ts';
import { type FoundSubject, findWithHistory } from '../../collect/subjects.ts';
import { findShortcuts } from '../advise/existing-hsms.ts';
import { type Assumed, type NextStep, recommend } from '../advise/next-step.ts';
import type { QuestionRequest } from '../advise/open-questions.ts';
import { type CollectedEvidence, collectEvidence } from '../evidence/evidence.ts';
import type { ReporterParts } from '../parts.ts';
import { type FoundActors, findActors } from '../rate/find-actors.ts';
import { LevelRater, type Standing } from '../rate/level-rater.ts';
import { type Outcome, outcomeOf } from '../rate/outcome.ts';
import { isThroughKeyHost, rateEverybody, ratingFor } from '../rate/rating.ts';
import { type Circumstances, circumstancesOf } from '../report/circumstances.ts';
import { accountOfReader } from '../simulate/api-set-up.ts';
import { audienceOf } from '../simulate/encryption-option-text.ts';
import { optionNamed, optionSubject } from '../simulate/encryption-options.ts';
import { simulateSubject } from '../simulate/what-if.ts';
import { withTheftAdvice } from '../theft/report.ts';
import { findCaller } from './find-caller.ts';
import { type AnnotatedProof, annotatedProofs } from './proofs.ts';

/** The input from which `present/` derives an answer's caveats. */
interface AnswerContext {
  /** The subject, with its keys and their history. */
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
  /** The actor's level, with the reasons for it. */
  readonly outcome: Outcome;
  /** The sequences of API calls by which principals can reach the data, now or once its key is in use. */
  readonly calls: readonly AccessPath[];
  readonly nextStep: NextStep;
  /** The encryption option that the recommended change leads to. */
  readonly option: OptionId | undefined;
  /** The missing declarations, in whose place the answer assumes the worst case. */
  readonly assumed: Assumed;
  /** The last period in which the actor could read the server's memory, if it ever could. */
  readonly lastAccess: AccessPeriod | undefined;
}

/** An answer with all of its access paths. */
export interface EvaluatedPaths extends AnswerContext, Pick<Outcome, 'rating' | 'isThroughKeyHost'> {
  /** The kind of access that the paths give: obtaining the key (M), using it (U), or seeing plaintext (P). */
  readonly question: Question;
  /** The actor's verdict on that kind of access. */
  readonly cell: CellReport;
  readonly paths: readonly Path[];
  /** The paths after the next start, if replacing the software would change them. */
  readonly fromNextStart: readonly Path[] | undefined;
}

/** The names in a question, as the user gave them. */
interface QuestionNames {
  readonly actor: string;
  readonly subject: string;
}

interface RatedQuestion {
  readonly context: AnswerContext;
  /** The facts about the subject, and about the copies of its data. */
  readonly evidence: CollectedEvidence;
  /** All actors that the name stands for, and the rater that computes their levels. */
  readonly candidates: FoundActors;
  /** The candidate with the most access. */
  readonly actor: Actor;
  readonly standing: Standing;
}

/**
 * Returns the answer with its next step. With `question`, the next step concerns only that kind of access.
 * `findProofs` computes the input of the answer's diagrams, and is separate because most callers do not need
 * it.
 */
export async function evaluateAnswer(
  sources: ReporterParts,
  collector: Collector,
  names: QuestionNames,
  question?: Question,
): Promise<{ readonly answer: EvaluatedAnswer; findProofs(): Promise<readonly AnnotatedProof[]> }> {
  const rated = await rateQuestion(sources, collector, names);
  const { context, evidence, candidates, actor, standing } = rated;
  const concern = question
    ? { ...rated, ...candidates.levelRater.placeWorst(candidates.actors, question) }
    : rated;
  const request = { ...(await createAdviceRequest(sources, collector, concern)), question };
  const { nextStep, advice, assumed } = await recommend(request, concern.actor, concern.standing);
  const calls = [...evidence.paths, ...(evidence.pathsInUse ?? [])];
  return {
    answer: {
      ...context,
      actor,
      actorNotes: candidates.notes,
      outcome: outcomeOf(standing, actor),
      calls,
      nextStep: await withTheftAdvice(nextStep, collector.theft, context.found, concern.standing),
      option: advice?.option,
      assumed,
      lastAccess: findLastAccess(collector, actor),
    },
    async findProofs() {
      await request.pause();
      const changes = (await advice?.changes()) ?? [];
      return annotatedProofs({ levelRater: candidates.levelRater, actor, standing, calls, changes });
    },
  };
}

/** Returns the access paths for one kind of access, by default the kind that decides the answer. */
export async function evaluatePaths(
  sources: ReporterParts,
  collector: Collector,
  names: QuestionNames,
  question?: Question,
): Promise<EvaluatedPaths> {
  const rated = await rateQuestion(sources, collector, names);
  const standing =
    question === undefined
      ? rated.standing
      : rated.candidates.levelRater.placeWorst(rated.candidates.actors, question).standing;
  const { evaluation, actor, cells, by: decidingQuestion } = standing;
  const cell = cells[decidingQuestion];
  return {
    ...rated.context,
    question: decidingQuestion,
    cell,
    rating: ratingFor(standing, question),
    isThroughKeyHost: isThroughKeyHost(standing),
    paths: explain(evaluation, actor, decidingQuestion, 'now'),
    fromNextStart: cell.fromNextStart && explain(evaluation, actor, decidingQuestion, 'nextStart'),
  };
}

/**
 * Evaluates a subject as if the changes in `sources.whatIf` had been made, such as disconnecting its key
 * store. `readers` has every actor's answer, and is undefined if `sources.whatIf` is.
 */
export async function evaluateWhatIf(sources: ReporterParts, collector: Collector, subject: FoundSubject) {
  const found = applyWhatIf(sources, subject);
  const evidence = await collectEvidence(sources, collector, found);
  return {
    found,
    circumstances: circumstancesOf(found, evidence),
    readers: sources.whatIf && rateEverybody(new LevelRater(evidence, found.subject)),
  };
}

/**
 * Looks up a subject. The name of an encryption option yields a simulated new key in the account of the
 * tenant who asks (`sources.viewer`), or in the company's account if the operator asks.
 */
export async function findSubjectOrOption(sources: ReporterParts, name: string): Promise<FoundSubject> {
  const option = optionNamed(name);
  return option
    ? optionSubject(option, await accountOfReader(sources), sources.now())
    : findWithHistory(sources, name);
}

/** Resolves the names in a question, and rates the actor that has the most access. */
async function rateQuestion(
  sources: ReporterParts,
  collector: Collector,
  names: QuestionNames,
): Promise<RatedQuestion> {
  const subject = applyWhatIf(sources, await findSubjectOrOption(sources, names.subject));
  // An account, user or role that has no access appears in the facts only if the collector is asked about
  // it. So such a caller is resolved before the facts are collected, and every other actor afterwards.
  const found = { ...subject, caller: await findCaller(sources, names.actor) };
  const actorName = collector.callers.askedParty(found) ?? names.actor;

  const evidence = await collectEvidence(sources, collector, found);
  const candidates = findActors(evidence, found.subject, actorName);
  const context: AnswerContext = {
    found,
    circumstances: circumstancesOf(found, evidence),
    custodians: collector.custodianContext.custodians,
  };
  const { actor, standing } = candidates.levelRater.placeWorst(candidates.actors);
  return { context, evidence, candidates, actor, standing };
}

/**
 * Returns the input of the search for a next step. The search tries one change after another: it calls
 * `collect` for the facts after a change, and `pause` between evaluations so that other requests can run.
 */
async function createAdviceRequest(
  sources: ReporterParts,
  collector: Collector,
  { context: { found }, evidence, candidates, standing }: RatedQuestion,
): Promise<QuestionRequest> {
  const { machine } = collector;
  return {
    ...candidates,
    sources,
    collector,
    found,
    collected: evidence,
    collect: (subject, cuts) => collectEvidence(sources, collector, subject, cuts),
    findShortcuts: () => findShortcuts(sources, found),
    showPolicy: principalLookups(sources).showPolicy,
    pause: () => sources.admit?.(found, evidence) ?? yieldToEventLoop(),
    level: standing.level,
    attachments: await listAttachments(sources.rows, found.caller),
    machine,
    people: collector.custodianContext.people,
    credentials: collector.credentialsOf(found.account),
    audience: await audienceOf(sources, sources.viewer ?? found.account, machine),
  };
}

const applyWhatIf = ({ whatIf, now }: ReporterParts, subject: FoundSubject): FoundSubject =>
  whatIf ? simulateSubject(subject, whatIf, now()) : subject;

const findLastAccess = ({ accessPeriods }: Collector, actor: Actor): AccessPeriod | undefined =>
  accessPeriods.findLast(({ partiesWithAccess }) =>
    partiesWithAccess.some((party) => actor.parties.includes(party)),
  );
