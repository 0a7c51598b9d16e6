/**
 * The background work on the audit log, which runs on a single server or on the leader of a cluster. It
 * assigns indexes to new events, updates the views (data derived from the events), and removes expired
 * entries.
 */
import type { Clock } from '@lockholm/base/clock';
import type { MaybePromise } from '@lockholm/base/scheduling/maybe-promise';
import { repeatSerially } from '@lockholm/base/scheduling/repeat';
import type { LeaderWork } from '../database/leader.ts';
import type { Follower } from './follower/follower.ts';
import type { BlockJournal } from './journal/journal.ts';

export interface LeaderWorkParts {
  readonly journal: BlockJournal;
  readonly clock: Clock;
  /** Keeps the views up to date. */
  readonly follower: Follower;
  /** Returns the retention period in days, or undefined while nothing may be removed. */
  readonly retentionDays: () => MaybePromise<number | undefined>;
  /** Returns the index from which the backup or the Merkle tree still needs the entries. */
  readonly needed?: () => number;
  /** Records that the entries before `first` expire. They are removed only once the promise has resolved. */
  readonly announceExpiry?: (first: number, days: number) => Promise<void>;
  readonly report: (error: Error) => void;
  readonly tickMs: number;
}

/** The ticks between two rounds of saving the views and applying retention. A tick is a second by default. */
const STORE_EVERY = 60;

export const journalWork =
  (parts: LeaderWorkParts): LeaderWork =>
  ({ signal, confirm }) => {
    const { journal, follower } = parts;
    let segment = journal.lastSegment;
    let day = journal.lastSegmentDay;
    const store = async () => {
      await follower.save();
      const needed = Math.min(follower.savedIndex, parts.needed?.() ?? Infinity);
      // Read the time first. `retentionDays` checks that the clock is trusted, and that check would not cover
      // a later reading.
      const now = parts.clock.now();
      const days = await parts.retentionDays();
      if (days === undefined) return;
      // Confirm that this node is still the leader before anything is deleted.
      await confirm();
      await journal.expire(days, needed, async (first) => parts.announceExpiry?.(first, days), now);
    };
    // The assignment of indexes (numbering) has its own loop, because updating the views can take a long
    // time.
    const numbering = repeatSerially(parts, signal, journal.catchUp);
    const deriving = repeatSerially(parts, signal, async (tick) => {
      await follower.follow(signal);
      // Save periodically, and also whenever the log has begun a new segment (its unit of expiry).
      if (tick % STORE_EVERY !== STORE_EVERY - 1 && segment === journal.lastSegment) return;
      if (day !== journal.lastSegmentDay) follower.checkPages();
      day = journal.lastSegmentDay;
      segment = journal.lastSegment;
      await store();
    });
    return () => Promise.all([numbering, deriving]);
  };
