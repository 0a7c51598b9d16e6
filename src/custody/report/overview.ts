/** The overview of a report: all subjects against the main actors, the declared parties and their laws. */
import { ANYBODY } from '../collect/names.ts';
import { partyWords, UNDECLARED_AUTHORITY } from './party-names.ts';
import { type Ability, readAccessOf } from './read-access.ts';
import type { Report, SubjectReport } from './report.ts';
import { shortWords } from './verdict-words.ts';
import { ASSUMES, arrangementWords, mainActors } from './words.ts';

export const COST_HEAD = 'a month on AWS';

export interface OverviewRow {
  readonly subjects: readonly SubjectReport[];
  readonly arrangement: string;
  /** In the order of the columns; absent where the subject has no such actor. */
  readonly answers: readonly ({ readonly ability: Ability; readonly words: string } | undefined)[];
  readonly cost: string;
}

export interface Overview {
  /** The actors, by names that `custody ask` accepts. */
  readonly columns: readonly string[];
  readonly rows: readonly OverviewRow[];
}

/** Returns one row for each set of subjects with the same arrangement and answers. */
export function overviewOf(subjects: readonly SubjectReport[]): Overview {
  const groups = [...new Map(subjects.map((subject) => [subject.group, subject])).values()];
  const named = groups
    .flatMap(({ rows }) => rows.map(({ actor }) => actor))
    .filter(({ id, kind }) => id === ANYBODY || (id !== kind && id !== UNDECLARED_AUTHORITY))
    .toSorted((a, b) => Number(a.kind === 'authority') - Number(b.kind === 'authority'));
  const main = mainActors.filter((id) =>
    groups.some(({ rows }) => rows.some(({ actor }) => actor.id === id)),
  );
  const actors = [...new Set([...main, ...named.map(({ id }) => id)])];
  const outsiders = new Set(named.flatMap(({ id, kind }) => (kind === 'other-account' ? id : [])));
  const answers = new Map(
    groups.map((subject) => [subject.group, actors.map((id) => answerOf(subject, id, outsiders.has(id)))]),
  );
  const shared = (subject: SubjectReport) => ({
    arrangement: arrangementWords(subject),
    answers: answers.get(subject.group) ?? [],
  });
  const alike = Map.groupBy(subjects, (subject) => JSON.stringify(shared(subject)));
  const rows = [...alike.values()].flatMap((same) =>
    same.slice(0, 1).map((first) => ({ subjects: same, ...shared(first), cost: monthlyCost(same) })),
  );
  return { columns: actors.map(partyWords), rows };
}

/** Returns the assumptions about single subjects that the overview's answers rest on. */
export const assumptionNotes = (subjects: readonly SubjectReport[]): readonly string[] => [
  ...new Set(subjects.flatMap(({ notes }) => notes.filter((note) => note.startsWith(ASSUMES)))),
];

/** An outsider without a row has what any account or anybody has. */
function answerOf({ rows }: SubjectReport, id: string, isOutsider: boolean): OverviewRow['answers'][number] {
  const names = isOutsider ? [id, ...(id.startsWith('account ') ? ['any account'] : []), ANYBODY] : [id];
  const [cells] = names.flatMap((name) => rows.find(({ actor }) => actor.id === name)?.cells ?? []);
  if (cells === undefined && isOutsider) return { ability: 'no', words: 'no' };
  const access = cells && readAccessOf(cells);
  return access && { ability: access.ability, words: shortWords(access) };
}

/** A key or HSM that several subjects use counts once. */
function monthlyCost(subjects: readonly SubjectReport[]): string {
  const items = new Map(subjects.flatMap(({ monthlyUsd }) => Object.entries(monthlyUsd)));
  return `$${items
    .values()
    .reduce((sum, usd) => sum + usd, 0)
    .toFixed(2)}`;
}

export const costSentence = (subjects: readonly SubjectReport[]): string =>
  `On AWS these keys and HSMs would cost ${monthlyCost(subjects)} a month, without requests and storage.`;

/** Groups subjects that differ only in name and history, so that 10,000 keys need only a few sections. */
export const groupAlike = (subjects: readonly SubjectReport[]): readonly (readonly SubjectReport[])[] => [
  ...Map.groupBy(subjects, ({ group, kind, arrangements, state, notes, paths }) =>
    JSON.stringify([group, kind, arrangements, state, notes, paths]),
  ).values(),
];

/** Replaces an alias that several accounts or Regions have with its ARN, so that each printed name is unambiguous. */
export function withDistinctAliases(report: Report): Report {
  const uses = Map.groupBy(
    report.subjects.flatMap(({ aliases }) => aliases),
    (alias) => alias,
  );
  const subjects = report.subjects.map((subject) => {
    const place = subject.name.slice(0, subject.name.lastIndexOf(':') + 1);
    return {
      ...subject,
      aliases: subject.aliases.map((alias) => (uses.get(alias)?.length === 1 ? alias : place + alias)),
    };
  });
  return { ...report, subjects };
}
