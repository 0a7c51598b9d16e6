/**
 * Explains the answer to one custody question, such as "can the provider read this bucket?": how the access
 * works, who would notice it, one next step, and the caveats. The answer itself ("Yes, permanently" to "No")
 * is an input, and is not part of the result.
 */

import type { Step } from '@lockholm/base/aws/shapes/lockholm';
import { toIsoTime } from '@lockholm/custody-rules/basis';
import { ruleNumbers } from '@lockholm/custody-rules/clause';
import { isSafe, isYes, WHY_HSMS_DO_NOT_HELP } from '@lockholm/custody-rules/levels';
import { API_PROCESS } from '@lockholm/custody-rules/names';
import { capitalize, joinWords } from '@lockholm/custody-rules/party-names';
import {
  type Circumstances,
  type EvaluatedAnswer,
  groupOfParty,
  memberName,
  nameOfActor,
  type Outcome,
  type QuestionOptions,
  type Safeguards,
} from '../../evaluate/results.ts';
import {
  caveatsOf,
  countryCaveats,
  keyHostCaveats,
  premisesCaveats,
  seizureCaveats,
  stolenServerCaveats,
} from '../notes/caveats.ts';
import { noteText } from '../notes/collector-notes.ts';
import { custodianNotes } from '../notes/custodian-notes.ts';
import { diskNotes } from '../notes/disk-notes.ts';
import { unsavedSecretsNotes } from '../notes/notes.ts';
import { simulatedNotes, supposedSentences } from '../notes/simulation.ts';
import { type LogFacts, witnessNotes } from '../report/witnesses.ts';
import { pathSteps } from '../words/proof-steps.ts';
import { describeAssumed, describeNextStep, type NextStepText } from './next-step.ts';
import { decidingStep } from './path-phrase.ts';
import { type Notice, noticeOf, pathSentence, sealCaveats } from './sentences.ts';

interface Reason extends Notice {
  readonly because: string;
}

export interface AnswerText extends Reason, NextStepText {
  /** The steps by which the actor gains access. Empty for "No" and "Not known". */
  readonly proof: readonly Step[];
  /** The assumption that the answer makes because something is not declared, and how to declare it. */
  readonly assumed: string | undefined;
  /** Sentences about the changes that the question simulates. Empty if it is about the real server. */
  readonly supposed: readonly string[];
  /** The caveats that could overturn the level. */
  readonly caveats: readonly string[];
  /** Details that belong with the proof. */
  readonly notes: readonly string[];
}

/** The state of the server that the notes of an answer mention. */
interface ServerState {
  /** The time, in milliseconds since the epoch. */
  readonly now: number;
  readonly log: LogFacts;
  /** Undefined if the server has no custodians. */
  readonly safeguards: Safeguards | undefined;
}

export function describeAnswer(
  answer: EvaluatedAnswer,
  options: QuestionOptions,
  { now, log, safeguards }: ServerState,
): AnswerText {
  const { found, circumstances, custodians, actor, outcome, calls } = answer;
  const { whatIf = [] } = options;
  const { level, proof } = outcome;
  const byRules = { because: pathSentence(outcome, calls), ...noticeOf(outcome, calls) };
  const reason = withQuorumReason(byRules, circumstances, outcome);
  // A simulated answer must stay short, so the caveat about a stolen server moves to its notes.
  const aboutStolenServer = stolenServerCaveats(level, actor);
  const isWhatIf = whatIf.length > 0;
  return {
    ...reason,
    ...describeNextStep(answer.nextStep),
    proof: proof ? pathSteps(proof, calls) : [],
    assumed: describeAssumed(answer.assumed),
    supposed: supposedSentences(options, found, circumstances),
    caveats: [
      ...seizureCaveats(outcome),
      ...sealCaveats(outcome),
      ...countryCaveats(outcome),
      ...premisesCaveats(outcome),
      ...keyHostCaveats(outcome.isThroughKeyHost),
      ...(isWhatIf ? [] : aboutStolenServer),
      ...caveatsOf(level, found, circumstances, custodians),
    ],
    notes: [
      ...(isWhatIf ? aboutStolenServer : []),
      ...witnessNotes(reason, log, now),
      ...simulatedNotes(whatIf, found),
      ...accessNotes(answer, safeguards),
    ],
  };
}

/** Returns the notes on the subject, the actor and the custodians. */
function accessNotes(answer: EvaluatedAnswer, safeguards: Safeguards | undefined): readonly string[] {
  const { found, circumstances, actorNotes } = answer;
  const { level } = answer.outcome;
  const notes = [
    circumstances.holdings.length > 0 && isYes(level) ? [WHY_HSMS_DO_NOT_HELP] : [],
    isSafe(level) ? [] : circumstances.readNotes.map(noteText),
    circumstances.proxyNotes.map(noteText),
    diskNotes(found, circumstances),
    actorNotes,
    safeguards ? custodianNotes(safeguards) : [],
    isSafe(level) ? unsavedSecretsNotes(circumstances) : [],
    inUseNotes(answer),
  ];
  return notes.flat();
}

/**
 * Returns a note on the actor's members who have had access to the server's memory, if the answer is "No" or
 * "Only through". The owner's own people are left out, although a government can order them.
 */
function inUseNotes({
  actor,
  outcome: { level, evaluation },
  lastAccess,
}: EvaluatedAnswer): readonly string[] {
  if (lastAccess === undefined || !isSafe(level)) return [];
  const names = lastAccess.partiesWithAccess
    .filter((party) => actor.parties.includes(party) && groupOfParty(evaluation, party) !== 'yours')
    .map((party) => memberName(evaluation, party));
  if (names.length === 0) return [];
  const when =
    lastAccess.to === undefined ? 'while the server was running' : `until ${toIsoTime(lastAccess.to)}`;
  return [
    `${capitalize(joinWords([...new Set(names)]))} had access to the server’s memory ${when}. The report cannot tell whether any data was copied from there.`,
  ];
}

/**
 * Corrects the explanation of an answer if a quorum is set but can be bypassed. The rules ignore such a
 * quorum, so their explanation describes an export that the HSMs would in fact refuse. This function keeps
 * the answer, and explains it by the bypass instead.
 */
function withQuorumReason(
  reason: Reason,
  { holdings, countedQuorums }: Circumstances,
  outcome: Outcome,
): Reason {
  const proof = isYes(outcome.level) ? outcome.proof : undefined;
  const step = proof && decidingStep(proof);
  const isExport =
    step?.rule === ruleNumbers.wrappingRevealsMaterial &&
    !step.facts.some((fact) => 'process' in fact && fact.process === API_PROCESS);
  const gaps = holdings.flatMap(({ cluster }) => cluster.quorum?.gaps ?? []);
  const isSetButUncounted =
    countedQuorums.length === 0 &&
    holdings.every(({ cluster }) => (cluster.quorum?.size ?? 1) > 1) &&
    !gaps.some(({ kind }) => kind === 'no quorum');
  if (!isExport || !isSetButUncounted) return reason;
  const name = capitalize(nameOfActor(outcome.evaluation, outcome.actor));
  const how = gaps.length > 0 ? ', which still has gaps' : ' through an earlier backup';
  return {
    because: `${name} may get around the quorum${how}.`,
    noticed: reason.noticed && 'You may not notice.',
    isOnlyInLog: false,
  };
}
