/**
 * Formats the custody report for one subject, such as a key or bucket: whether the hosting provider,
 * governments and the other main parties can read it.
 */
import { parseInstruction } from '@lockholm/base/text/next-step';
import { printable } from '@lockholm/base/text/printable';
import { wrapText } from '@lockholm/base/text/text-layout';
import { type SubjectReport, toReader } from '../../evaluate/results.ts';
import { askHint, otherNotes, shownAnswers } from '../report/overview.ts';
import { aboutText, shortName } from '../report/text.ts';
import { answerTable, limitLines } from './answers.ts';
import type { Client } from './client.ts';

/**
 * Returns the lines for a subject. `names` lists the subjects that share the answers.
 */
export const subjectText = (
  subject: SubjectReport,
  width: number,
  client: Client,
  names = shortName(subject),
): readonly string[] => [
  ...wrapText(`${printable(names)}: ${aboutText(subject).join(', ')}`, width),
  ...wrapText('Who can read it without your cooperation?', width),
  ...answerTable(shownAnswers(subject).map(toReader), width),
  '',
  ...limitLines(
    shownAnswers(subject).map(({ level }) => level),
    width,
    '  ',
  ),
  ...askHint(subject).flatMap((hint) => noteText(hint, width, client)),
  ...noteList('Assumptions', subject.assumptions, width, client),
  ...noteList('Notes', otherNotes(subject), width, client),
  '',
];

/** Returns a list with a title, or nothing if there are no notes. */
const noteList = (
  title: string,
  notes: readonly string[],
  width: number,
  client: Client,
): readonly string[] =>
  notes.length === 0
    ? []
    : ['', `  ${title}:`, ...notes.flatMap((note) => noteText(`- ${note}`, width, client))];

/**
 * Formats a note. If the note ends with a command, that command is not wrapped like prose. A line break
 * inside a quoted name could make the rest run as code when it is pasted.
 */
function noteText(note: string, width: number, client: Client): readonly string[] {
  const step = parseInstruction(note);
  if (step.command === '') return wrapText(note, width, '  ');
  const command = `    ${printable(client.completeCommand(step.command))}`;
  const last = command.lastIndexOf(' ');
  const isSplit = command.length > width && !command.includes("'");
  return [
    ...wrapText(step.instruction, width, '  '),
    ...(isSplit ? [`${command.slice(0, last)} \\`, `   ${command.slice(last)}`] : [command]),
  ];
}
