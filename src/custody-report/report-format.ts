/** The custody report as data, for commands that fetch, save or verify one. */

// The report.

export { isHostingAssumed, type Report, type TheftReport } from './evaluate/results.ts';

// Its compact JSON form, and the file of its signed pages.

export { type PackedReport, packReport, unpackReport } from './format/packed.ts';
export { mergePages, parseSignedReport, signedReportFile, verifySignedReport } from './format/signed.ts';
