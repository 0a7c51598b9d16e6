/** Computes custody answers on a running server. See README.md. */

// The input: a view of the server, optionally with a simulated deployment.

export type { ReporterParts, ReportTree } from './parts.ts';
export { withSetUp } from './simulate/api-set-up.ts';

// One question about one subject.

export { evaluateAnswer, evaluatePaths, evaluateWhatIf, findSubjectOrOption } from './ask/question.ts';

// The sections of a report.

export { collectEvidence } from './evidence/evidence.ts';
export { allPrices, classicCosts } from './model/cost.ts';
export { assumptionsOf } from './report/assumptions.ts';
export { type BuildParts, evaluateSubject } from './report/build.ts';
export { reviewSafeguards } from './report/safeguards.ts';
export { theftReport } from './theft/report.ts';

// The effect of another encryption option, or of another key.

export { evaluateOptions } from './ask/compare.ts';
export { previewRekey } from './rekey/preview.ts';
export { optionNames } from './simulate/encryption-option-text.ts';
export { optionNamed } from './simulate/encryption-options.ts';
