/**
 * Formats `lockholm custody report --details` for one subject, such as a key or bucket: the answer to each
 * question (who can obtain the key, use the key, or see data in transit), the history of its key material
 * (its lineage), and its cost.
 */
import { printable } from '../../../../base/text/printable.ts';
import { textTable, wrapText } from '../../../../base/text/text-layout.ts';
import { questions } from '../../../../custody/questions.ts';
import type { LineageReport, SubjectReport } from '../../evaluate/model/report.ts';
import { exposureLines, origins, verdictText } from '../report/text.ts';
import { answersText } from './subject.ts';

const HEAD = ['NAME IN COMMANDS', 'CAN OBTAIN THE KEY', 'CAN USE THE KEY', 'SEES DATA IN TRANSIT'];

export const formatMoney = (usd: number): string => `$${usd.toFixed(2)}`;

/**
 * Returns the answers for the people and organizations that the short report omits, and a table with a row
 * for each actor and a column for each question.
 */
export const questionsText = ({ rows, answers }: SubjectReport, width: number): readonly string[] => [
  ...answersText(
    answers.filter(({ isMain }) => !isMain),
    width,
  ),
  '',
  ...textTable(
    [
      HEAD,
      ...rows.map(({ actor, cells }) => [actor.id, ...questions.map((each) => verdictText(each, cells))]),
    ],
    width,
  ),
  ...rows.flatMap(({ actor, hint }) =>
    hint === undefined ? [] : wrapText(`${actor.id} ${hint}`, width, '  '),
  ),
  '',
];

/** Returns the lines that show a subject's names, lineage and cost. */
export function historyText(subject: SubjectReport, width: number): readonly string[] {
  const { name, aliases, cost, handedOut, lineage } = subject;
  const more = (line: string) => wrapText(line, width, '  ');
  return [
    ...more([name, ...aliases].map(printable).join(', ')),
    ...lineage.flatMap((material) => lineageText(material, exposureLines(subject, material.material), width)),
    ...(handedOut === undefined ? [] : more(`ciphertexts handed out: ${handedOut.ciphertexts}`)),
    ...cost.flatMap(({ what, usd, how }) => more(`${formatMoney(usd)} on AWS: ${what} (${how})`)),
    '',
  ];
}

function lineageText(lineage: LineageReport, exposed: readonly string[], width: number): readonly string[] {
  const { material, events, inBackups, outlivedByBackup, sameAs, objects } = lineage;
  const past = events.map(({ event, time }) => `${event} ${time}`).join(', ');
  const lines = [
    `material ${material}${past === '' ? '' : `: ${past}`}`,
    ...origins(lineage),
    ...exposed.map((those) => `could have taken a copy: ${those}`),
    ...(inBackups.length === 0
      ? []
      : [`in backups: ${inBackups.join(', ')}${outlivedByBackup ? ', ALTHOUGH IT IS DESTROYED' : ''}`]),
    ...(sameAs.length === 0 ? [] : [`the same material: ${sameAs.join(', ')}`]),
    ...(objects === undefined ? [] : [`objects stored under it: ${objects}`]),
  ];
  return lines.flatMap((line) => wrapText(line, width, '  '));
}
