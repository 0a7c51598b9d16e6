/** Formats the overview of a custody report that covers several subjects (keys, buckets and clusters). */

import { paragraph, section, splitTable, textTable } from '../../../../base/text/text-layout.ts';
import { namesOf } from '../../../../custody/party-names.ts';
import type { SubjectReport } from '../../evaluate/model/report.ts';
import { findingsOf } from '../report/findings.ts';
import { assumptionNotes, COST_HEAD, costSentence, overviewOf } from '../report/overview.ts';
import { shortName } from '../report/text.ts';

const SSE_S3_NOTE = 'sse-s3:ACCOUNT is the key that S3 uses for that account’s default encryption (SSE-S3).';

/** Returns the findings and a table of who has access. A table that is too wide is split into several. */
export function overviewText(subjects: readonly SubjectReport[], width: number): readonly string[] {
  const { columns, rows } = overviewOf(subjects);
  const cells = [
    ['', ...columns, COST_HEAD],
    ...rows.map(({ answers, cost }, i) => [
      `[${i + 1}]`,
      ...answers.map((answer) => answer?.answer ?? '-'),
      cost,
    ]),
  ];
  return [
    ...section(
      'FINDINGS',
      findingsOf(subjects).map(({ title, text }, i) => `${i + 1}. ${title}: ${text}`),
      width,
    ),
    ...paragraph(costSentence(subjects), width),
    '',
    ...section(
      'WHO CAN READ IT WITHOUT YOUR COOPERATION?',
      rows.map((row, i) => `[${i + 1}] ${namesOf(row.subjects.map(shortName))} (${row.arrangement})`),
      width,
    ),
    ...splitTable(cells, 1, width).flatMap((table) => [...textTable(table, width), '']),
    ...(subjects.some(({ kind }) => kind === 's3-root') ? [...paragraph(SSE_S3_NOTE, width), ''] : []),
    ...assumptionNotes(subjects).flatMap((note) => [...paragraph(note, width), '']),
  ];
}
