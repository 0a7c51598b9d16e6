/** One subject on one screen: the answer, who else can read it, and who would notice. */
import { printable } from '../../core/printable.ts';

import { answerRows } from '../../custody/report/answer-rows.ts';
import { adviceHint, headline } from '../../custody/report/headline.ts';
import type { SubjectReport } from '../../custody/report/report.ts';
import { aboutWords, shortName } from '../../custody/report/words.ts';
import { paragraph, textTable, wrapText } from '../text-layout.ts';

const HEAD = ['WHO', 'CAN READ IT', 'WHO WOULD NOTICE'];

/**
 * Returns the lines for a subject. `names` lists the subjects that share the answers.
 */
export const subjectText = (
  subject: SubjectReport,
  width: number,
  names = shortName(subject),
): readonly string[] => [
  ...wrapText(`${printable(names)}: ${aboutWords(subject).join(', ')}`, width),
  '',
  ...[...headline(subject), ...adviceHint(subject), ...subject.notes].flatMap((line) =>
    paragraph(line, width, '  '),
  ),
  '',
  ...textTable([HEAD, ...answerRows(subject.rows).map((row) => [row.who, row.answer, row.noticed])], width),
  '',
];
