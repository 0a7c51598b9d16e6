/**
 * Lists the audit log entries that record changes to declarations, which are the operator's statements about
 * the setup for the custody report. The report compares the database with this list, because a row can be
 * deleted without a trace, but an audit log entry cannot.
 */
import type { Reducer } from '../follower/fold.ts';

export const DECLARATIONS_CHANGED = 'DeclarationsChanged';

export interface DeclarationsEntry {
  /** Absent for entries that were gone from the journal before they were listed. */
  readonly id?: string;
  /** Milliseconds since the epoch. */
  readonly time: number;
}

/**
 * The reducer of those entries. In the empty topic, it maps each entry's id to its time. The empty name has
 * the time of the last gap.
 */
export const declarationTimes: Reducer<number> = {
  name: 'declarations',
  apply(_, { id, type, name, time }, put) {
    if (name === DECLARATIONS_CHANGED && type === 'LockholmEvent') put('', id, time);
  },
  gap: (time, put) => put('', '', time),
  merge: Math.max,
};

/** Returns the entries, oldest first. */
export const declarationsEntriesIn = (times: ReadonlyMap<string, number>): readonly DeclarationsEntry[] =>
  [...times].map(([id, time]) => (id === '' ? { time } : { id, time })).sort((a, b) => a.time - b.time);
