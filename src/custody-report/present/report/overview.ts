/**
 * Builds the overview of the custody report: a table with a row for each "subject" (a key, bucket, volume or
 * cluster), and a column for each main party, such as the provider or a government. The HTML and terminal
 * reports share it.
 */

import { partyGroupValues } from '@lockholm/base/aws/shapes/lockholm';
import { quoteForShell } from '@lockholm/base/text/printable';
import { labeledAssumptions } from '@lockholm/custody-rules/assumption-list';
import { compareLevels, groupByAnswers, isSafe, worstLevel } from '@lockholm/custody-rules/levels';
import { capitalize, namesOf } from '@lockholm/custody-rules/party-names';
import { type RatedParty, type Report, type SubjectReport, toApiRating } from '../../evaluate/results.ts';
import { arrangementText, shortName } from './text.ts';

export interface OverviewRow {
  readonly first: SubjectReport;
  /** A line for each encryption option, which names the subjects that use it. */
  readonly arrangements: readonly string[];
  /** The answers in the order of the columns. An item is undefined if the subject has no such party. */
  readonly answers: readonly (RatedParty | undefined)[];
}

export interface Overview {
  /** The display names of the parties, which `custody ask` also accepts. */
  readonly columns: readonly string[];
  readonly rows: readonly OverviewRow[];
}

/** Returns one row for each set of subjects with the same answers. */
export function overviewOf(subjects: readonly SubjectReport[]): Overview {
  const groups = [...new Map(subjects.map((subject) => [subject.group, subject])).values()];
  const main = groups
    .flatMap(({ answers }) => answers.filter(({ isMain }) => isMain))
    .sort((a, b) => partyGroupValues.indexOf(a.group) - partyGroupValues.indexOf(b.group));
  const columns = new Map(main.map(({ actor, name }) => [actor, name]));
  const answersOf = (subject: SubjectReport) =>
    [...columns.keys()].map((id) => subject.answers.find(({ actor }) => actor === id));
  const alike = groupByAnswers(subjects, (subject) =>
    answersOf(subject).map((each) => each && toApiRating(each)),
  );
  const rows = alike.flatMap((same) =>
    same.slice(0, 1).map((first) => ({
      first,
      arrangements: [...Map.groupBy(same, arrangementText)].map(
        ([arrangement, those]) => `${capitalize(arrangement)}: ${namesOf(those.map(shortName))}`,
      ),
      answers: answersOf(first),
    })),
  );
  return { columns: [...columns.values()], rows };
}

/**
 * Returns the answers that are shown by default: the main parties, and each external principal that may have
 * access.
 */
export const shownAnswers = ({ answers }: SubjectReport): readonly RatedParty[] =>
  answers.filter(({ isMain, group, level }) => isMain || (group === 'external-principals' && level !== 'no'));

/** Describes in one line who can read a subject, with the worst answer first. */
export function summaryText({ answers }: SubjectReport): string {
  const open = answers
    .filter(({ isMain, level }) => isMain && level !== 'no')
    .toSorted((a, b) => compareLevels(a.level, b.level));
  const groups = [...Map.groupBy(open, ({ answer }) => answer)].map(
    ([answer, same]) =>
      `${answer}: ${same.map(({ name }) => name.replace(COMMON_START, lowerCase)).join(', ')}.`,
  );
  return `Can others read it without your cooperation? ${groups.join(' ') || 'No.'}`;
}

/**
 * The first words of names that are not proper names. They are capitalised in tables, but not within a
 * sentence.
 */
const COMMON_START = /^(?:A|An|Any|The|Attacker|Stolen|External)\b/;
const lowerCase = (text: string): string => text.toLowerCase();

/**
 * Returns the main party with the worst answer, by a name that `custody ask` accepts, or undefined if none of
 * the main parties may have access.
 */
export function worstParty({ answers }: SubjectReport): string | undefined {
  const main = answers.filter(({ isMain }) => isMain);
  const worst = worstLevel(main.map(({ level }) => level));
  const party = isSafe(worst) ? undefined : main.find(({ level }) => level === worst);
  return party?.group === 'government' ? party.name : party?.actor;
}

/** Returns a hint with the command that explains the worst answer, if any answer is unsafe. */
export function askHint(subject: SubjectReport): readonly string[] {
  const who = worstParty(subject);
  return who === undefined
    ? []
    : [
        `For the access path and the next step: lockholm custody ask ${[who, subject.name].map(quoteForShell).join(' ')}`,
      ];
}

/** Returns the assumptions about individual subjects on which the overview's answers depend. */
export const assumptionNotes = (subjects: readonly SubjectReport[]): readonly string[] => [
  ...new Set(subjects.flatMap(({ assumptions }) => assumptions)),
];

/** Like `assumptionNotes`, but says which subjects each assumption concerns. */
export const labeledAssumptionNotes = (subjects: readonly SubjectReport[]): readonly string[] =>
  labeledAssumptions(
    subjects.map((subject) => [shortName(subject), subject.assumptions]),
    namesOf,
  );

/** Returns the notes of a subject that are not assumptions. */
export const otherNotes = ({ notes, assumptions }: SubjectReport): readonly string[] =>
  notes.filter((note) => !assumptions.includes(note));

/** Groups subjects that differ only in name and history, so that 10,000 keys need only a few sections. */
export const groupIdentical = (subjects: readonly SubjectReport[]): readonly (readonly SubjectReport[])[] => [
  ...Map.groupBy(subjects, ({ group, kind, arrangements, state, unusable, notes, paths }) =>
    JSON.stringify([group, kind, arrangements, state, unusable, notes, paths]),
  ).values(),
];

/**
 * Replaces an alias that several accounts or Regions have with its ARN, so that each printed name is
 * unambiguous. Keys without an alias whose abbreviated IDs are equal, such as replicas, get their ARN as one.
 */
export function withDistinctAliases(report: Report): Report {
  const uses = Map.groupBy(
    report.subjects.flatMap((subject) => (subject.aliases.length > 0 ? subject.aliases : shortName(subject))),
    (name) => name,
  );
  const isUnique = (name: string) => uses.get(name)?.length === 1;
  const subjects = report.subjects.map((subject) => {
    const { name, aliases } = subject;
    if (aliases.length === 0) return isUnique(shortName(subject)) ? subject : { ...subject, aliases: [name] };
    const place = name.slice(0, name.lastIndexOf(':') + 1);
    return { ...subject, aliases: aliases.map((alias) => (isUnique(alias) ? alias : place + alias)) };
  });
  return { ...report, subjects };
}
