/**
 * Lists the journal entries that record changes to declarations. The custody report compares the database
 * with this list, because a row can be deleted without a trace, but a journal entry cannot.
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
 * The names of the empty topic are the ids of the entries, and the empty name is a gap. Each has its time.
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
