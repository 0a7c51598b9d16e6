/** All subjects at a glance. */

import type { SubjectReport } from '../../server/custody/model/report.ts';
import { findingsOf } from '../../server/custody/report/findings.ts';
import {
  assumptionNotes,
  COST_HEAD,
  costSentence,
  overviewOf,
} from '../../server/custody/report/overview.ts';
import { shortName } from '../../server/custody/report/words.ts';
import { namesOf } from '../../server/custody/words/party-names.ts';
import { paragraph, section, textTable } from '../text-layout.ts';

const LABEL_WIDTH = 8;
const COLUMN_WIDTH = 15;

/** Returns the findings and a table of who has access. A table that is too wide continues below itself. */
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
  const tables = Math.ceil((columns.length + 1) / Math.floor((width - LABEL_WIDTH) / COLUMN_WIDTH));
  const size = Math.ceil((columns.length + 1) / tables);
  const part = (i: number) =>
    cells.map(([name = '', ...rest]) => [name, ...rest.slice(i * size, (i + 1) * size)]);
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
    ...Array.from({ length: tables }, (_, i) => [...textTable(part(i), width), '']).flat(),
    ...assumptionNotes(subjects).flatMap((note) => [...paragraph(note, width), '']),
  ];
}
