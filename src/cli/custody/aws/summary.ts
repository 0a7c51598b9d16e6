/** The report on AWS accounts in at most 40 lines, whatever they contain. A baseline adds up to 12. */

import { findingKinds, findingRows } from '../../../custody/aws/judge/findings.ts';
import { type AwsReport, countProtections, type ProtectionCount } from '../../../custody/aws/judge/report.ts';
import { changesTitle, changeText, costText, MOVES_TITLE } from '../../../custody/aws/render/plan.ts';
import {
  answerReason,
  answerWords,
  count,
  findingText,
  groupGaps,
  nextStep,
  notAwsNotes,
  QUESTION,
  scopeText,
  selectionNotes,
  some,
} from '../../../custody/aws/render/words.ts';
import { levelWords, worstLevel } from '../../../custody/levels.ts';
import { paragraph, textTable, wrapText } from '../../text-layout.ts';

const MOST_LINES = 40;
const MOST_MOVES = 3;
const MOST_CHANGES = 5;
/** The width of the table without its last column. */
const FIRST_COLUMNS = 56;
const NARROWEST = 80;
const WIDEST = 120;

/** `page` is the file to which the whole report was written. */
export function awsSummary(report: AwsReport, columns: number, page?: string): readonly string[] {
  const width = Math.min(Math.max(columns, NARROWEST), WIDEST);
  const head = [
    ...notAwsNotes(report),
    ...(report.isDemo ? [] : [scopeText(report)]),
    ...selectionNotes(report).flatMap((note) => clamp(wrapText(note, width - 2), 2)),
    QUESTION,
    ...paragraph(`${answerWords(report)}. ${answerReason(report)}`, width),
    ...protectionLines(report, width),
    '',
  ];
  const foot = [
    ...moveLines(report, width),
    '',
    ...clamp(wrapText(`Next: ${nextStep(report)}`, width), 2),
    ...clamp(wrapText(gapsText(report), width - 2), 3),
    `For evidence, remedies, prices and sources, ${page ? `open ${page}` : 'add --html FILE'}.`,
  ];
  return [
    ...head,
    ...findingLines(report, width, MOST_LINES - head.length - foot.length),
    ...foot,
    ...changeLines(report, width),
  ];
}

function moveLines({ plan }: AwsReport, width: number): readonly string[] {
  if (plan.moves.length === 0) return [];
  const first = plan.moves
    .slice(0, MOST_MOVES)
    .flatMap(({ kind, name, step }, index) =>
      clamp(wrapText(`${index + 1}. ${kind} ${name}: ${step}`, width - 2), 2),
    );
  const after = levelWords(worstLevel(plan.moves.map(({ becomes }) => becomes)));
  const title = `${MOVES_TITLE}. ${costText(plan)} The answer for moved data is then "${after}".`;
  return ['', ...wrapText(title, width), ...first];
}

function changeLines({ baseline }: AwsReport, width: number): readonly string[] {
  if (baseline === undefined) return [];
  const first = baseline.changes
    .slice(0, MOST_CHANGES)
    .flatMap((change) => clamp(wrapText(changeText(change), width - 2, '  '), 2));
  return ['', `${changesTitle(baseline)}.`, ...first];
}

const clamp = (lines: readonly string[], most: number): readonly string[] =>
  lines.length <= most ? lines : [...lines.slice(0, most - 1), `${lines[most - 1]} …`];

function protectionLines(report: AwsReport, width: number): readonly string[] {
  const stated = (counts: ProtectionCount['ifStatementsHold']) => {
    const text = counts
      .map(([level, n]) => `${counts.length > 1 ? `${n} ` : ''}${levelWords(level)}`)
      .join('; ');
    return text.length <= width - FIRST_COLUMNS ? text : 'Depends on the service';
  };
  const rows = countProtections(report).map((row) => [
    row.name,
    String(row.resources),
    levelWords(row.possible),
    stated(row.ifStatementsHold),
  ]);
  const head = ['Protection', 'Resources', 'Technically possible', "If AWS's statements hold"];
  return rows.length === 0 ? [] : ['', ...textTable([head, ...rows], width + 2, 0)];
}

/** Each kind has at least one line. The spare lines go to the most important kinds. */
function findingLines({ findings, mayHide }: AwsReport, width: number, lines: number): readonly string[] {
  const byKind = Map.groupBy(findings, ({ kind }) => kind);
  const texts = [...byKind].map(
    ([kind, all]) =>
      `${findingRows[kind].title} (${all.length})${all.length > 1 ? ', such as' : ''}: ${all.slice(0, 1).map((first) => findingText(first, 2))}`,
  );
  for (const [words, isHidden] of [
    ['None found', false],
    ['None found, but gaps could hide', true],
  ] as const) {
    const kinds = findingKinds.filter((kind) => !byKind.has(kind) && mayHide.includes(kind) === isHidden);
    if (kinds.length > 0)
      texts.push(
        `${words}: ${kinds.map((kind) => findingRows[kind].title.replace(/^./, (first) => first.toLowerCase())).join('; ')}.`,
      );
  }
  let spare = lines - texts.length;
  return texts.flatMap((text) => {
    const shown = clamp(wrapText(text, width - 2), 1 + Math.min(spare, 3));
    spare -= shown.length - 1;
    return shown;
  });
}

/** It counts causes, because one missing permission can affect thousands of resources. */
function gapsText({ gaps }: AwsReport): string {
  const causes = groupGaps(gaps);
  const [reason, affected] = causes[0] ?? [];
  const always = 'Not examined: single objects, other services, and some ways of sharing.';
  if (affected === undefined) return always;
  const regions = some([...new Set(affected.map(({ region }) => region))], 2);
  return `${count(causes.length, 'gap')}${causes.length > 1 ? ', such as' : ','} in ${regions}: ${reason}. ${always}`;
}
