/** One subject on one screen: the answer, who else can read it, and who would notice. */
import { printable } from '../../core/printable.ts';

import { answerRows } from '../../custody/report/answer-rows.ts';
import { adviceHint, headline } from '../../custody/report/headline.ts';
import type { SubjectReport } from '../../custody/report/report.ts';
import { aboutWords, shortName } from '../../custody/report/words.ts';
import { type Target, withTarget } from '../command-line.ts';
import { paragraph, textTable, wrapText } from '../text-layout.ts';

const HEAD = ['WHO', 'CAN READ IT', 'WHO WOULD NOTICE'];

/**
 * Returns the lines for a subject. `names` lists the subjects that share the answers.
 */
export const subjectText = (
  subject: SubjectReport,
  width: number,
  target: Target,
  names = shortName(subject),
): readonly string[] => [
  ...wrapText(`${printable(names)}: ${aboutWords(subject).join(', ')}`, width),
  '',
  ...headline(subject).flatMap((line) => paragraph(line, width, '  ')),
  ...[...adviceHint(subject), ...subject.notes].flatMap((line) => noteText(line, width, target)),
  '',
  ...textTable([HEAD, ...answerRows(subject.rows).map((row) => [row.who, row.answer, row.noticed])], width),
  '',
];

/** A command at the end of a note is not wrapped like prose. A line that began inside a quoted name would run as code. */
function noteText(note: string, width: number, target: Target): readonly string[] {
  const at = note.indexOf(': lockholm ');
  if (at === -1) return paragraph(note, width, '  ');
  const command = `    ${printable(withTarget(note.slice(at + 2), target))}`;
  const last = command.lastIndexOf(' ');
  const isSplit = command.length > width && !command.includes("'");
  return [
    ...paragraph(note.slice(0, at + 1), width, '  '),
    ...(isSplit ? [`${command.slice(0, last)} \\`, `   ${command.slice(last)}`] : [command]),
  ];
}
