/** One subject on one screen: the answer for each of the main parties. */
import { parseInstruction } from '../../base/text/next-step.ts';
import { printable } from '../../base/text/printable.ts';
import type { RatedParty, SubjectReport } from '../../server/custody/model/report.ts';
import { askHint, shownAnswers } from '../../server/custody/report/overview.ts';
import { aboutWords, shortName } from '../../server/custody/report/words.ts';
import { type Target, withTarget } from '../command-line.ts';
import { paragraph, textTable, wrapText } from '../text-layout.ts';

export const answersText = (answers: readonly RatedParty[], width: number): readonly string[] =>
  textTable(
    [['WHO', 'CAN READ IT', 'HOW'], ...answers.map(({ name, answer, how }) => [name, answer, how])],
    width,
  );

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
  ...wrapText('Who can read it without your cooperation?', width),
  '',
  ...answersText(shownAnswers(subject), width),
  '',
  ...[...askHint(subject), ...subject.notes].flatMap((line) => noteText(line, width, target)),
  '',
];

/**
 * A command at the end of a note is not wrapped like prose. A line that began inside a quoted name would run
 * as code.
 */
function noteText(note: string, width: number, target: Target): readonly string[] {
  const step = parseInstruction(note);
  if (step.command === '') return paragraph(note, width, '  ');
  const command = `    ${printable(withTarget(step.command, target))}`;
  const last = command.lastIndexOf(' ');
  const isSplit = command.length > width && !command.includes("'");
  return [
    ...paragraph(step.instruction, width, '  '),
    ...(isSplit ? [`${command.slice(0, last)} \\`, `   ${command.slice(last)}`] : [command]),
  ];
}
