/** Puts evaluated results into words for the server's responses. See README.md. */

// One answer, its access paths and diagrams, and the comparison of encryption options.

export { type AnswerText, describeAnswer } from './answer/answer.ts';
export { comparisonTable } from './answer/comparison.ts';
export { diagramOf } from './answer/diagram.ts';
export { type ExplainedPath, type Explanation, explanationOf } from './answer/explanation.ts';

// The notes and warnings of a report.

export { warningText } from './notes/collector-notes.ts';
export { custodianNotes } from './notes/custodian-notes.ts';
export { subjectNotes } from './notes/notes.ts';
export { supposedSentences } from './notes/simulation.ts';
export type { LogFacts } from './report/witnesses.ts';

// The console's views of a report.

export { delayedNoticeCaveats } from './notes/caveats.ts';
export { listFindings, subjectDetails, subjectSummary } from './report/console.ts';
export { assumptionNotes } from './report/overview.ts';
export { theftSummary } from './report/theft.ts';
