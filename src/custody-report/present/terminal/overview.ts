/** Formats the overview of a custody report that covers several subjects (keys, buckets and clusters). */

import { paragraph, section, wrapText } from '@lockholm/base/text/text-layout';
import { type SubjectReport, toReader } from '../../evaluate/results.ts';
import { labeledAssumptionNotes, overviewOf } from '../report/overview.ts';
import { limitLines, mergedAnswerTable } from './answers.ts';

const SSE_S3_NOTE = 'sse-s3:ACCOUNT is the key that S3 uses for that account’s default encryption (SSE-S3).';

/** Returns a table of who has access for each set of subjects with the same answers. */
export function overviewText(subjects: readonly SubjectReport[], width: number): readonly string[] {
  const { rows } = overviewOf(subjects);
  const shown = rows.flatMap(({ answers }) => answers.flatMap((answer) => answer?.level ?? []));
  return [
    'WHO CAN READ IT WITHOUT YOUR COOPERATION?',
    '',
    ...rows.flatMap((row) => [
      ...row.arrangements.flatMap((line) => wrapText(line, width)),
      ...mergedAnswerTable(
        row.answers.flatMap((answer) => (answer ? toReader(answer) : [])),
        width,
      ),
      '',
    ]),
    ...limitLines(shown, width),
    '',
    ...(subjects.some(({ kind }) => kind === 's3-root') ? [...paragraph(SSE_S3_NOTE, width), ''] : []),
    ...section(
      'Assumptions:',
      labeledAssumptionNotes(subjects).map((note) => `- ${note}`),
      width,
    ),
  ];
}
