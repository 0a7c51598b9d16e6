/**
 * Lists the audit log entries that record changes to declarations, which are the operator's statements about
 * the setup for the custody report. The report compares the database with this list, because a database row
 * can be deleted without a trace, but an audit log entry cannot.
 */
import type { Reducer } from '../follower/fold.ts';

export const DECLARATIONS_CHANGED = 'DeclarationsChanged';

export interface DeclarationsEntry {
  /**
   * The event's id. It is absent if the item stands for entries that were lost before they could be listed.
   */
  readonly id?: string;
  /** Milliseconds since the epoch. */
  readonly time: number;
}

/**
 * Collects those entries from the log. Values are stored with `put(topic, name, value)`, and the topic is
 * always empty. Each entry's id maps to its time. The empty name maps to the time of the last gap (lost
 * entries).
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
