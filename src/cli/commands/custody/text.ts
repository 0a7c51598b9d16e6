/** Formats the custody report for a terminal. */

import { paragraph, section, wrapText } from '../../../base/text/text-layout.ts';
import { namesOf } from '../../../custody/party-names.ts';
import type { Report } from '../../../server/custody/evaluate/model/report.ts';
import { crosswalk } from '../../../server/custody/present/report/common-claims.ts';
import { legend, notices, receivers, validity } from '../../../server/custody/present/report/footer.ts';
import { COST_TITLE, groupIdentical } from '../../../server/custody/present/report/overview.ts';
import {
  arrangementLabel,
  assumedText,
  formerDeclarationLines,
  HOW_TO_DECLARE,
  shortName,
  simulation,
  UNDECLARED,
  undeclared,
} from '../../../server/custody/present/report/text.ts';
import { formatMoney, historyText, questionsText } from '../../../server/custody/present/terminal/details.ts';
import { overviewText } from '../../../server/custody/present/terminal/overview.ts';
import { subjectText } from '../../../server/custody/present/terminal/subject.ts';
import { witnessSentence } from '../../../server/custody/reporter/checkpoint.ts';
import type { Target } from '../../client/command-line.ts';
import { theftText } from './theft-text.ts';

const MIN_WIDTH = 40;

/**
 * Returns the report's text. The answers are meant to fit on one screen, and `withDetails` adds the evidence
 * behind them.
 */
export function reportText(
  report: Report,
  columns: number,
  withDetails = false,
  target: Target = {},
): string {
  const width = Math.max(MIN_WIDTH, columns);
  return [
    ...answerLines(report, width, target),
    ...report.custodians.flatMap((line) => paragraph(line, width)),
    ...(withDetails ? ['', ...details(report, width, target)] : ending(report, width, target)),
  ].join('\n');
}

/** Returns the first part of a report: its warnings, its answers, and what could not be evaluated. */
function answerLines(report: Report, columns: number, target: Target): readonly string[] {
  const width = Math.max(MIN_WIDTH, columns);
  const { subjects, omitted } = report;
  const [only, ...others] = subjects;
  return [
    ...[...report.warnings.map((warning) => `WARNING: ${warning}`), ...simulation(report)].flatMap((line) => [
      ...paragraph(line, width),
      '',
    ]),
    ...(report.theft ? theftText(report.theft, width, target) : []),
    ...(only === undefined ? ['There is no key, no bucket and no HSM cluster yet.', ''] : []),
    ...(others.length > 0 ? overviewText(subjects, width) : []),
    ...(only !== undefined && others.length === 0 ? subjectText(only, width, target) : []),
    ...section(
      'Not evaluated',
      omitted.map(({ name, reason }) => `${name}: ${reason}`),
      width,
    ),
  ];
}

const ending = (report: Report, width: number, target: Target): readonly string[] =>
  [
    ...assumedText(report, Boolean(target.profile || target.endpointUrl)),
    ...(report.validAt.checkpoint?.witnesses.length ? [witnessSentence(report.validAt)] : []),
    `As of ${report.validAt.time}. Shows what is technically possible; not legal advice. Confidential.`,
    report.subjects.length > 1
      ? 'For one key or bucket, run lockholm custody report NAME. For the full report, add --details.'
      : 'For the full report, add --details to lockholm custody report.',
  ].flatMap((line) => paragraph(line, width));

function details(report: Report, width: number, target: Target): readonly string[] {
  const { subjects, declared, unknown, cost } = report;
  const also = (title: string, lines: readonly string[]) => section(title, lines, width);
  return [
    ...groupIdentical(subjects).flatMap((same) => {
      const [first] = same;
      if (first === undefined) return [];
      const answers =
        subjects.length > 1 ? subjectText(first, width, target, namesOf(same.map(shortName))) : [];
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
