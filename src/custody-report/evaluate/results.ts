/**
 * The finished results of the custody evaluation: their types, and functions that only read them. This is all
 * that ../present/ may import of the earlier stages. Values MUST come from model/, so that importing this
 * file loads no code that can compute an answer.
 */

// The report.

export {
  ABOUT_HOSTING,
  ABOUT_JURISDICTIONS,
  type Assumption,
  isHostingAssumed,
  mergedAssumptions,
} from './model/assumptions.ts';
export { EXPORT_HOURS } from './model/cost.ts';
export {
  type ArrangementName,
  arrangements,
  diskStates,
  type Exposure,
  type LineageReport,
  type Omitted,
  type RatedParty,
  type Rating,
  REPORT_FORMAT,
  REPORT_VERSION,
  type Report,
  type ReportCheckpoint,
  type ReportPage,
  type SubjectReport,
  type TheftReport,
} from './model/report.ts';
export { type Group, type SharedMember, withExposures } from './model/subject-group.ts';

// The answer to one question, with its proofs and its next step.

export type { Assumed, NextStep, NoAdviceReason } from './advise/next-step.ts';
export type { MissingDeclaration } from './advise/open-questions.ts';
export type { Comparison } from './ask/compare.ts';
export type { AnnotatedProof, BlockingChange } from './ask/proofs.ts';
export type { EvaluatedAnswer, EvaluatedPaths } from './ask/question.ts';
export type { QuestionOptions } from './parts.ts';
export type { MainPath } from './rate/main-paths.ts';
export type { Outcome } from './rate/outcome.ts';

// The input of notes and caveats.

export type { UncountedQuorum } from './advise/quorum-advice.ts';
export type { Circumstances } from './report/circumstances.ts';
export type { ApprovalReview, Safeguards } from './report/safeguards.ts';

// The collector's records that the results contain.

export type { AccessPath, AccessStep, Permit } from '../collect/access.ts';
export type { Note, Warning } from '../collect/index.ts';
export type { HsmExport, HsmSharing } from '../collect/state.ts';
export type { FoundSubject, KeyHistory, MaterialHistory } from '../collect/subjects.ts';

// The names, commands and short forms that answers and their explanations must have in common.

export { labelOfActor, memberName, nameOfActor } from './model/actor-names.ts';
export { toApiRating, toReader } from './model/api-ratings.ts';
export { declareCommand, soleHolderAdvice } from './model/declare-commands.ts';
export { exposedText } from './model/exposure.ts';
export { groupOfActor, groupOfParty } from './model/groups.ts';
