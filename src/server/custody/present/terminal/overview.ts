/** Formats the overview of a custody report that covers several subjects (keys, buckets and clusters). */

import { paragraph, section, splitTable, textTable } from '../../../../base/text/text-layout.ts';
import { namesOf } from '../../../../custody/party-names.ts';
import type { SubjectReport } from '../../evaluate/results.ts';
import { type Finding, findingsOf } from '../report/findings.ts';
import { labeledAssumptionNotes, overviewOf } from '../report/overview.ts';
import { shortName } from '../report/text.ts';

const SSE_S3_NOTE = 'sse-s3:ACCOUNT is the key that S3 uses for that account’s default encryption (SSE-S3).';

export const findingsText = (findings: readonly Finding[], width: number): readonly string[] =>
  section(
    'FINDINGS',
    findings.map(({ title, text }, i) => `${i + 1}. ${title}: ${text}`),
    width,
  );

/** Returns the findings and a table of who has access. A table that is too wide is split into several. */
export function overviewText(subjects: readonly SubjectReport[], width: number): readonly string[] {
  const { columns, rows } = overviewOf(subjects);
  const cells = [
    ['', ...columns],
    ...rows.map(({ answers }, i) => [`[${i + 1}]`, ...answers.map((answer) => answer?.answer ?? '-')]),
  ];
  return [
    ...findingsText(findingsOf(subjects), width),
    ...section(
      'WHO CAN READ IT WITHOUT YOUR COOPERATION?',
      rows.map((row, i) => `[${i + 1}] ${namesOf(row.subjects.map(shortName))} (${row.arrangement})`),
      width,
    ),
    ...splitTable(cells, 1, width).flatMap((table) => [...textTable(table, width), '']),
    ...(subjects.some(({ kind }) => kind === 's3-root') ? [...paragraph(SSE_S3_NOTE, width), ''] : []),
    ...labeledAssumptionNotes(subjects).flatMap((note) => [...paragraph(note, width), '']),
  ];
}
