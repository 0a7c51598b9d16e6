/** Formats the custody report for a terminal. */

import { paragraph, section } from '@lockholm/base/text/text-layout';
import { DETAILS_HINT, defineTerms } from '@lockholm/custody-rules/levels';
import type { Report, SubjectReport } from '../../evaluate/results.ts';
import { findingsOf } from '../report/findings.ts';
import { assumedText, simulation } from '../report/text.ts';
import { witnessSentence } from '../report/witnesses.ts';
import type { Client } from './client.ts';
import { detailsText } from './details.ts';
import { overviewText } from './overview.ts';
import { subjectText } from './subject.ts';

const MIN_WIDTH = 40;

/**
 * Returns the report's text. The answers are meant to fit on one screen, and `withDetails` adds the evidence
 * behind them.
 */
export function formatReport(report: Report, columns: number, withDetails: boolean, client: Client): string {
  const width = Math.max(MIN_WIDTH, columns);
  const ending = withDetails
    ? validityLines(report)
    : [...assumedText(report, client.isTenant), ...validityLines(report), detailsHint(report)];
  return [
    ...answerLines(report, width, withDetails, client),
    ...report.custodians.flatMap((line) => paragraph(line, width)),
    ...(withDetails ? ['', ...detailsText(report, width, client)] : []),
    ...ending.flatMap((line) => paragraph(line, width)),
  ].join('\n');
}

/** Returns a report's warnings, findings and answers, and what could not be evaluated. */
function answerLines(report: Report, width: number, withDetails: boolean, client: Client): readonly string[] {
  const { subjects, omitted } = report;
  const [only, ...others] = subjects;
  return [
    ...[...report.warnings.map((warning) => `WARNING: ${warning}`), ...simulation(report)].flatMap((line) => [
      ...paragraph(line, width),
      '',
    ]),
    ...(report.theft ? client.formatTheft(report.theft, width) : []),
    ...(only === undefined ? ['There is no key, no bucket and no HSM cluster yet.', ''] : []),
    ...findingLines(subjects, width, withDetails),
    ...(others.length > 0 ? overviewText(subjects, width) : []),
    ...(only !== undefined && others.length === 0 ? subjectText(only, width, client) : []),
    ...section(
      'Not evaluated',
      omitted.map(({ name, reason }) => `${name}: ${reason}`),
      width,
    ),
  ];
}

function findingLines(
  subjects: readonly SubjectReport[],
  width: number,
  withDetails: boolean,
): readonly string[] {
  const findings = findingsOf(subjects).map(({ title, text }, i) => `${i + 1}. ${title}: ${text}`);
  return section('FINDINGS', [...findings, ...(withDetails ? defineTerms(findings) : [])], width);
}

const validityLines = ({ validAt }: Report): readonly string[] => [
  ...(validAt.checkpoint?.witnesses.length ? [witnessSentence(validAt)] : []),
  `As of ${validAt.time}. Not legal advice. Confidential.`,
];

const detailsHint = ({ subjects }: Report): string =>
  subjects.length > 1
    ? `For one key or bucket, run lockholm custody report NAME. ${DETAILS_HINT}`
    : DETAILS_HINT;
