/**
 * The formats of the report on AWS accounts: a CSV file with a row for each resource and key, a
 * self-contained HTML page, and a short summary that the caller lays out.
 */
export { awsCsv } from './render/csv.ts';
export { awsPage } from './render/page.ts';
export { type SummarySection, summarySections } from './render/summary.ts';
