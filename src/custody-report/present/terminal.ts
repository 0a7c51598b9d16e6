/** Formats the server's custody responses for the commands that print them. */

// A whole report, or a summary of one of its parts.

export { assumptionNotes, summaryText, withDistinctAliases, worstParty } from './report/overview.ts';
export { describeFinishedList } from './report/theft.ts';
export { checkpointAge } from './report/witnesses.ts';
export { formatComparison } from './terminal/comparison.ts';
export { formatReport } from './terminal/report.ts';

// The access paths of one answer.

export { pathBlocks, questionLines } from './terminal/paths.ts';
export { stepLines } from './words/proof-steps.ts';
