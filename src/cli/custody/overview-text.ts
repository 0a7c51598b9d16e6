/** All subjects at a glance. */
import { namesOf } from '../../custody/report/answer-rows.ts';
import { summary } from '../../custody/report/headline.ts';
import { overviewRows } from '../../custody/report/overview.ts';
import { partyWords } from '../../custody/report/party-names.ts';
import type { SubjectReport } from '../../custody/report/report.ts';
import { mainActors, shortName } from '../../custody/report/words.ts';
import { paragraph, textTable } from '../text-layout.ts';

/** Returns a summary and a table of the main actors' access, in lines of at most `width` columns. */
export const overviewText = (subjects: readonly SubjectReport[], width: number): readonly string[] => [
  ...paragraph(summary(subjects), width),
  '',
  'CAN READ IT',
  ...textTable(
    [
      ['', ...mainActors.map(partyWords)],
      ...overviewRows(subjects).map(({ subjects: alike, arrangement, answers }) => [
        `${namesOf(alike.map(shortName))} (${arrangement})`,
        ...answers.map((answer) => answer?.words ?? ''),
      ]),
    ],
    width,
  ),
  '',
];
