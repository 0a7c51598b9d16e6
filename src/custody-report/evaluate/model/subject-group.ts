/**
 * The results that equivalent subjects (keys, buckets, volumes or clusters) share. Such subjects differ only
 * in names, times and history, so they are evaluated and stored once.
 */

import type { Exposure, RowReport, SubjectReport } from './report.ts';

/** The part of an actor's detailed results (its "row") that all subjects of a group share. */
type SharedRow = Omit<RowReport, 'exposed'>;

export type SharedMember = 'evaluated' | 'facts' | 'factsInUse' | 'answers';

export interface Group extends Pick<SubjectReport, SharedMember> {
  readonly rows: readonly SharedRow[];
}

/** Adds to each actor's row the periods in which its parties could have copied the material. */
export const withExposures = (
  rows: readonly SharedRow[],
  exposed: readonly Exposure[],
): readonly RowReport[] =>
  rows.map((row) => ({ ...row, exposed: exposed.filter(({ party }) => row.actor.parties.includes(party)) }));
