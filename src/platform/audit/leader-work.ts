/** The leader's work for the journal: numbering, the derived rows, the sessions of dead nodes, and retention. */
import { repeatSerially } from '../../core/repeat.ts';
import type { LeaderWork } from '../database/leader.ts';
import type { SharedDeclarationEntries } from './declaration-entries.ts';
import type { BlockJournal } from './journal/journal.ts';
import type { OpenSession } from './views/counters.ts';
import { type SharedViewsParts, ViewsWriter } from './views/shared-views.ts';

export interface LeaderWorkParts {
  readonly journal: BlockJournal;
  readonly views: () => SharedViewsParts;
  readonly declarations: SharedDeclarationEntries;
  readonly liveNodes: () => Promise<ReadonlySet<string>>;
  readonly closeSession: (session: string) => Promise<void>;
  readonly recordMissing: (missingEntries: number) => Promise<void>;
  /** Returns undefined while nothing may be removed. */
  readonly retentionDays: () => number | undefined;
  readonly needed?: () => number;
  readonly report: (error: Error) => void;
  readonly tickMs: number;
}

/** These count ticks, which are seconds. A starting node opens its sessions shortly before it has a row. */
const DEAD_AFTER = 10;
const STORE_EVERY = 60;

export const journalWork =
  (parts: LeaderWorkParts): LeaderWork =>
  ({ signal, confirm }) => {
    const { journal, declarations } = parts;
    const writer = new ViewsWriter(parts.views(), signal);
    let segment = journal.lastSegment;
    let suspects = new Set<string>();
    const closeDeadSessions = async (open: readonly OpenSession[]) => {
      const live = await parts.liveNodes();
      const orphans = new Set(open.filter(({ node = '' }) => !live.has(node)).map(({ session }) => session));
      for (const session of orphans.intersection(suspects)) await parts.closeSession(session);
      suspects = orphans.difference(suspects);
    };
    const store = async () => {
      const needed = Math.min(await writer.write(), await declarations.store(), parts.needed?.() ?? Infinity);
      const days = parts.retentionDays();
      if (days === undefined) return;
      await confirm();
      await journal.expire(days, needed);
    };
    // Numbering has a loop of its own, because rebuilding the rows can take long.
    const numbering = repeatSerially(parts, signal, journal.catchUp);
    const deriving = repeatSerially(parts, signal, async (tick) => {
      const missingEntries = await writer.advance();
      if (missingEntries > 0) await parts.recordMissing(missingEntries);
      if (tick % DEAD_AFTER === 0) await closeDeadSessions(writer.openSessions);
      if (tick % STORE_EVERY !== STORE_EVERY - 1 && segment === journal.lastSegment) return;
      segment = journal.lastSegment;
      await store();
    });
    return () => Promise.all([numbering, deriving]);
  };
