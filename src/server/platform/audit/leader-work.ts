/** The leader's work for the journal: numbering, the views, the sessions of dead nodes, and retention. */
import type { Clock } from '../../../base/clock.ts';
import type { MaybePromise } from '../../../base/scheduling/maybe-promise.ts';
import { repeatSerially } from '../../../base/scheduling/repeat.ts';
import type { LeaderWork } from '../database/leader.ts';
import type { Follower } from './follower/follower.ts';
import type { BlockJournal } from './journal/journal.ts';
import type { Views } from './views/views.ts';

export interface LeaderWorkParts {
  readonly journal: BlockJournal;
  readonly clock: Clock;
  readonly follower: Follower;
  readonly views: Pick<Views, 'openSessions'>;
  readonly liveNodes: () => Promise<ReadonlySet<string>>;
  readonly closeSession: (session: string) => Promise<void>;
  /** Returns undefined while nothing may be removed. */
  readonly retentionDays: () => MaybePromise<number | undefined>;
  readonly needed?: () => number;
  /** Retention removes the entries before `first` only once this has resolved. */
  readonly announceExpiry?: (first: number, days: number) => Promise<void>;
  readonly report: (error: Error) => void;
  readonly tickMs: number;
}

/** These count ticks, which are seconds. A starting node opens its sessions shortly before it has a row. */
const DEAD_AFTER = 10;
const STORE_EVERY = 60;

export const journalWork =
  (parts: LeaderWorkParts): LeaderWork =>
  ({ signal, confirm }) => {
    const { journal, follower, views } = parts;
    let segment = journal.lastSegment;
    let suspects = new Set<string>();
    const closeDeadSessions = async () => {
      const open = await views.openSessions();
      const live = await parts.liveNodes();
      const orphans = new Set([...open].filter(([, node]) => !live.has(node)).map(([session]) => session));
      for (const session of orphans.intersection(suspects)) await parts.closeSession(session);
      suspects = orphans.difference(suspects);
    };
    const store = async () => {
      await follower.save();
      const needed = Math.min(follower.savedIndex, parts.needed?.() ?? Infinity);
      // `retentionDays` checks the clock, which says nothing about a later reading.
      const now = parts.clock.now();
      const days = await parts.retentionDays();
      if (days === undefined) return;
      await confirm();
      await journal.expire(days, needed, async (first) => parts.announceExpiry?.(first, days), now);
    };
    // Numbering has a loop of its own, because rebuilding the rows can take long.
    const numbering = repeatSerially(parts, signal, journal.catchUp);
    const deriving = repeatSerially(parts, signal, async (tick) => {
      await follower.follow(signal);
      if (tick % DEAD_AFTER === 0) await closeDeadSessions();
      if (tick % STORE_EVERY !== STORE_EVERY - 1 && segment === journal.lastSegment) return;
      if (segment !== journal.lastSegment) follower.checkPages();
      segment = journal.lastSegment;
      await store();
    });
    return () => Promise.all([numbering, deriving]);
  };
