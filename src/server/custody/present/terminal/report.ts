/** Formats the custody report for a terminal. */

import { paragraph, section, wrapText } from '../../../../base/text/text-layout.ts';
import { namesOf } from '../../../../custody/party-names.ts';
import type { Report } from '../../evaluate/model/report.ts';
import { crosswalk } from '../report/common-claims.ts';
import { legend, notices, receivers, validity } from '../report/footer.ts';
import { COST_TITLE, groupIdentical } from '../report/overview.ts';
import {
  arrangementLabel,
  assumedText,
  formerDeclarationLines,
  HOW_TO_DECLARE,
  shortName,
  simulation,
  UNDECLARED,
  undeclared,
} from '../report/text.ts';
import { witnessSentence } from '../report/witnesses.ts';
import type { Client } from './client.ts';
import { formatMoney, historyText, questionsText } from './details.ts';
import { overviewText } from './overview.ts';
import { subjectText } from './subject.ts';

const MIN_WIDTH = 40;

/**
 * Returns the report's text. The answers are meant to fit on one screen, and `withDetails` adds the evidence
 * behind them.
 */
export function formatReport(report: Report, columns: number, withDetails: boolean, client: Client): string {
  const width = Math.max(MIN_WIDTH, columns);
  return [
    ...answerLines(report, width, client),
    ...report.custodians.flatMap((line) => paragraph(line, width)),
    ...(withDetails ? ['', ...details(report, width, client)] : ending(report, width, client)),
  ].join('\n');
}

/** Returns the first part of a report: its warnings, its answers, and what could not be evaluated. */
function answerLines(report: Report, columns: number, client: Client): readonly string[] {
  const width = Math.max(MIN_WIDTH, columns);
  const { subjects, omitted } = report;
  const [only, ...others] = subjects;
  return [
    ...[...report.warnings.map((warning) => `WARNING: ${warning}`), ...simulation(report)].flatMap((line) => [
      ...paragraph(line, width),
      '',
    ]),
    ...(report.theft ? client.formatTheft(report.theft, width) : []),
    ...(only === undefined ? ['There is no key, no bucket and no HSM cluster yet.', ''] : []),
    ...(others.length > 0 ? overviewText(subjects, width) : []),
    ...(only !== undefined && others.length === 0 ? subjectText(only, width, client) : []),
    ...section(
      'Not evaluated',
      omitted.map(({ name, reason }) => `${name}: ${reason}`),
      width,
    ),
  ];
}

const ending = (report: Report, width: number, client: Client): readonly string[] =>
  [
    ...assumedText(report, client.isTenant),
    ...(report.validAt.checkpoint?.witnesses.length ? [witnessSentence(report.validAt)] : []),
    `As of ${report.validAt.time}. Shows what is technically possible; not legal advice. Confidential.`,
    report.subjects.length > 1
      ? 'For one key or bucket, run lockholm custody report NAME. For the full report, add --details.'
      : 'For the full report, add --details to lockholm custody report.',
  ].flatMap((line) => paragraph(line, width));

function details(report: Report, width: number, client: Client): readonly string[] {
  const { subjects, declared, unknown, cost } = report;
  const also = (title: string, lines: readonly string[]) => section(title, lines, width);
  return [
    ...groupIdentical(subjects).flatMap((same) => {
      const [first] = same;
      if (first === undefined) return [];
      const answers =
        subjects.length > 1 ? subjectText(first, width, client, namesOf(same.map(shortName))) : [];
      return [
        ...answers,
        ...questionsText(first, width),
        ...same.flatMap((each) => historyText(each, width)),
      ];
    }),
    ...also(
      'Definitions',
      legend.map(([sign, meaning]) => `${sign}: ${meaning}`),
    ),
    ...also(
      'Common claims, and what applies here',
      crosswalk.flatMap((row) => [
        arrangementLabel(row.arrangement),
        `  Claim:    ${row.commonlySaid}`,
        `  AWS:      ${row.awsStates}`,
        `  Lockholm: ${row.here}`,
        `  Reason:   ${row.why}`,
      ]),
    ),
    ...also(
      COST_TITLE,
      cost.figures.map(({ what, usd, how }) => `${formatMoney(usd)}  ${what} (${how})`),
    ),
    ...also(
      'Declared',
      declared.map(({ fact, by, at }) => `${fact}, by ${by}, ${at}`),
    ),
    ...also('Former declarations', formerDeclarationLines(report)),
    ...also(UNDECLARED, unknown.length === 0 ? [] : [...undeclared(report), HOW_TO_DECLARE]),
    ...also('Received plaintext or data keys', receivers(report)),
    ...wrapText(validity(report), width),
    ...notices.flatMap((notice) => paragraph(notice, width)),
  ];
}
