/**
 * The leader's background work on the audit log. It assigns indexes to new events, updates the views (data
 * derived from the events), and removes expired entries.
 */
import type { Clock } from '../../../base/clock.ts';
import type { MaybePromise } from '../../../base/scheduling/maybe-promise.ts';
import { repeatSerially } from '../../../base/scheduling/repeat.ts';
import type { LeaderWork } from '../database/leader.ts';
import type { Follower } from './follower/follower.ts';
import type { BlockJournal } from './journal/journal.ts';

export interface LeaderWorkParts {
  readonly journal: BlockJournal;
  readonly clock: Clock;
  readonly follower: Follower;
  /** Returns undefined while nothing may be removed. */
  readonly retentionDays: () => MaybePromise<number | undefined>;
  readonly needed?: () => number;
  /** Retention removes the entries before `first` only once this has resolved. */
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
    const store = async () => {
      await follower.save();
      const needed = Math.min(follower.savedIndex, parts.needed?.() ?? Infinity);
      // Read the time first. `retentionDays` checks that the clock is trusted, and that check would not cover
      // a later reading.
      const now = parts.clock.now();
      const days = await parts.retentionDays();
      if (days === undefined) return;
      await confirm();
      await journal.expire(days, needed, async (first) => parts.announceExpiry?.(first, days), now);
    };
    // Numbering has its own loop, because updating the views can take a long time.
    const numbering = repeatSerially(parts, signal, journal.catchUp);
    const deriving = repeatSerially(parts, signal, async (tick) => {
      await follower.follow(signal);
      if (tick % STORE_EVERY !== STORE_EVERY - 1 && segment === journal.lastSegment) return;
      if (segment !== journal.lastSegment) follower.checkPages();
      segment = journal.lastSegment;
      await store();
    });
    return () => Promise.all([numbering, deriving]);
  };
