/**
 * Converts the custody report to and from its compact JSON form (schemas/custody-report.json). Keys and
 * buckets ("subjects") that differ only in names, times and history form a group. The facts (the input of the
 * report's rules) and the answers of a group are stored once, which keeps a report on 10,000 similar keys
 * small.
 */

import {
  type Exposure,
  type Group,
  type LineageReport,
  type Report,
  type SharedMember,
  type SubjectReport,
  withExposures,
} from '../evaluate/results.ts';

/** The people and companies that could have copied a material during the same period. */
interface PackedExposure extends Omit<Exposure, 'party'> {
  readonly parties: readonly string[];
}
/** A run of consecutive `backups`, which are in the order of their creation. */
type Run = readonly [first: string, last: string];

interface PackedLineage extends Omit<LineageReport, 'inBackups'> {
  readonly inBackups: readonly Run[];
}
interface PackedSubject extends Omit<SubjectReport, SharedMember | 'rows' | 'exposed' | 'lineage'> {
  readonly exposed: readonly PackedExposure[];
  readonly lineage: readonly PackedLineage[];
}
export interface PackedReport extends Omit<Report, 'subjects'> {
  readonly groups: Readonly<Record<string, Group>>;
  readonly subjects: readonly PackedSubject[];
}

/** Stores the facts and rows of each group once, and compresses lists of backups to ranges. */
export function packReport({ subjects, ...report }: Report): PackedReport {
  const groups = new Map<string, Group>();
  for (const { group, evaluated, facts, factsInUse, answers, rows } of subjects)
    if (!groups.has(group))
      groups.set(group, {
        evaluated,
        facts,
        ...(factsInUse && { factsInUse }),
        answers,
        rows: rows.map(({ exposed: _, ...row }) => row),
      });
  const order = new Map(report.backups.map(({ id }, index) => [id, index]));
  return {
    ...report,
    groups: Object.fromEntries(groups),
    subjects: subjects.map((each) => packed(each, order)),
  };
}

function packed(subject: SubjectReport, order: ReadonlyMap<string, number>): PackedSubject {
  const {
    rows: _rows,
    facts: _facts,
    factsInUse: _inUse,
    answers: _answers,
    evaluated: _evaluation,
    exposed,
    lineage,
    ...own
  } = subject;
  const together = Map.groupBy(exposed, ({ party: _, ...when }) => JSON.stringify(when));
  return {
    ...own,
    exposed: [...together.values()].flatMap((alike) => {
      const { party: _, ...when } = alike[0] ?? { party: '', material: '' };
      return [{ ...when, parties: alike.map(({ party }) => party) }];
    }),
    lineage: lineage.map((each) => ({ ...each, inBackups: runsOf(each.inBackups, order) })),
  };
}

function runsOf(ids: readonly string[], order: ReadonlyMap<string, number>): readonly Run[] {
  const place = (id: string): number => order.get(id) ?? -1;
  const runs: Run[] = [];
  for (const id of ids.toSorted((a, b) => place(a) - place(b))) {
    const last = runs.at(-1);
    if (last !== undefined && place(last[1]) + 1 === place(id)) runs[runs.length - 1] = [last[0], id];
    else runs.push([id, id]);
  }
  return runs;
}

/** Reverses `packReport`. Throws TypeError if a subject's group is missing. */
export function unpackReport({ groups: packedGroups, subjects, ...report }: PackedReport): Report {
  const groups = new Map(Object.entries(packedGroups));
  const ids = report.backups.map(({ id }) => id);
  const places = new Map(ids.map((id, index) => [id, index]));
  const inRun = ([first, last]: Run) => ids.slice(places.get(first), (places.get(last) ?? -1) + 1);
  return {
    ...report,
    subjects: subjects.map(({ exposed: spans, lineage, ...own }) => {
      const group = groups.get(own.group);
      if (group === undefined) throw new TypeError(`the report has no group ${own.group}`);
      const exposed = spans.flatMap(({ parties, ...when }) => parties.map((party) => ({ ...when, party })));
      return {
        ...own,
        ...group,
        rows: withExposures(group.rows, exposed),
        exposed,
        lineage: lineage.map((each) => ({ ...each, inBackups: each.inBackups.flatMap(inRun) })),
      };
    }),
  };
}
