/** The summary of the report on AWS accounts. It shows one example of each finding. */

import { type Level, levels } from '@lockholm/custody-rules/levels';
import { findingKinds, findingRows } from '../evaluate/findings.ts';
import type { AwsReport } from '../evaluate/report.ts';
import { describeKeys, keyCaveats } from './keys.ts';
import {
  answerReason,
  answerText,
  changesTitle,
  changeText,
  count,
  findingText,
  groupGaps,
  migrationText,
  nextStep,
  notAwsNotes,
  QUESTION,
  scopeText,
  selectionNotes,
  some,
} from './text.ts';

const MOST_CHANGES = 3;
const MOST_KEYS_PER_OPTION = 10;

/**
 * Some paragraphs, a list with a title, or a table whose first row is its header. The texts are neither
 * wrapped nor escaped.
 */
export type SummarySection =
  | { readonly paragraphs: readonly string[] }
  | { readonly table: readonly (readonly string[])[] }
  | { readonly title: string; readonly items: readonly string[] };

/** Returns the sections of the summary. `page` is the file to which the whole report was written. */
export function summarySections(report: AwsReport, page?: string): readonly SummarySection[] {
  const whereToFindMore = page ? `open ${page}` : 'add --html FILE';
  return [
    { paragraphs: [...notAwsNotes(report), scopeText(report), ...selectionNotes(report)] },
    { paragraphs: [QUESTION, `${answerText(report)}. ${answerReason(report)}`] },
    ...(report.resources.length > 0 ? [{ paragraphs: [statedText(report)] }] : []),
    ...keySections(report),
    { title: 'Findings', items: findingTexts(report) },
    ...changesOrMigration(report),
    { paragraphs: [`Next: ${nextStep(report)}`] },
    { paragraphs: [gapsText(report)] },
    { paragraphs: [`For the evidence, your options and what was not examined, ${whereToFindMore}.`] },
  ];
}

/** Returns the table of keys, with a row for each encryption option in use, and its caveats. */
function keySections(report: AwsReport): readonly SummarySection[] {
  const keys = describeKeys(report).filter(({ isDeleted }) => !isDeleted);
  if (keys.length === 0) return [];
  const rows = [...Map.groupBy(keys, ({ option }) => option).values()].flatMap((same) => {
    const names = some(
      same.map(({ name }) => name),
      MOST_KEYS_PER_OPTION,
    );
    return same.slice(0, 1).map(({ option, obtain, use }) => [names, option, obtain, use]);
  });
  const caveats = keyCaveats(keys.map(({ protection }) => protection));
  return [
    { paragraphs: ['What can AWS technically do with each key?'] },
    { table: [['KEY', 'TYPE', 'OBTAIN IT', 'USE IT'], ...rows] },
    ...(caveats.length > 0 ? [{ paragraphs: [...caveats, report.limit] }] : []),
  ];
}

/** Lists the changes since an earlier report (the baseline) if there is one, and else offers a migration. */
function changesOrMigration(report: AwsReport): readonly SummarySection[] {
  const { baseline } = report;
  if (baseline) {
    const changes = baseline.changes.slice(0, MOST_CHANGES);
    return [{ title: `${changesTitle(baseline)}.`, items: changes.map(changeText) }];
  }
  const migration = migrationText(report);
  return migration ? [{ paragraphs: [migration] }] : [];
}

const statedAccess: Readonly<Record<Exclude<Level, 'not-known'>, string>> = {
  permanently: 'permanent access',
  'until-revoked': 'revocable access',

  'only-through': 'access only through you',
  no: 'no access',
};

/**
 * Returns a sentence that counts the resources by AWS's level of access, assuming that AWS's statements about
 * its own staff are true.
 */
function statedText({ resources }: AwsReport): string {
  const at = (level: Level) => resources.filter(({ ifStatementsHold }) => ifStatementsHold === level).length;
  const known = levels.flatMap((level) =>
    level === 'not-known' || at(level) === 0
      ? []
      : `${statedAccess[level]} to ${count(at(level), 'resource')}`,
  );
  const unknown =
    at('not-known') > 0 ? [`the answer is not known for ${count(at('not-known'), 'resource')}`] : [];
  const access = known.length > 0 ? [`AWS has ${new Intl.ListFormat('en').format(known)}`] : [];
  return (
    'AWS says that its staff have no access to KMS, Lambda, EKS or Nitro. Suppose that this is true, and that ' +
    `AWS does not change its software. Then ${[...access, ...unknown].join('; ')}.`
  );
}

/**
 * Returns a text for each kind of finding that occurs, the most important first, and then lists the kinds
 * that do not occur.
 */
function findingTexts({ findings, mayHide }: AwsReport): readonly string[] {
  const byKind = Map.groupBy(findings, ({ kind }) => kind);
  const texts = [...byKind].map(
    ([kind, all]) =>
      `${findingRows[kind].title} (${all.length})${all.length > 1 ? ', for example' : ''}: ${all.slice(0, 1).map((first) => findingText(first, 1))}`,
  );
  for (const [words, isHidden] of [
    ['None found', false],
    ['Not known, because not everything could be examined', true],
  ] as const) {
    const kinds = findingKinds.filter((kind) => !byKind.has(kind) && mayHide.includes(kind) === isHidden);
    if (kinds.length > 0)
      texts.push(
        `${words}: ${kinds.map((kind) => findingRows[kind].title.replace(/^./, (first) => first.toLowerCase())).join('; ')}.`,
      );
  }
  return texts;
}

/**
 * Describes what could not be examined. It counts causes, because one missing permission can affect many
 * resources.
 */
function gapsText({ gaps }: AwsReport): string {
  const causes = groupGaps(gaps);
  const [reason, affected] = causes[0] ?? [];
  if (affected === undefined)
    return 'Not examined: individual objects, other services, and some forms of sharing.';
  const regions = some([...new Set(affected.map(({ region }) => region))], 2);
  return `This report is incomplete. It has ${count(causes.length, 'gap')}${causes.length > 1 ? ', for example' : ','} in ${regions}: ${reason}.`;
}
