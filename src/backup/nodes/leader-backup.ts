/**
 * Runs the continuous backup on the leader of a high-availability cluster, for one term of leadership. It
 * publishes its progress in a database row, which the other nodes poll (shared-backup.ts).
 */

import { setTimeout as delay } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { messageOf } from '@lockholm/base/errors';
import { coalesceRuns } from '@lockholm/base/scheduling/coalesce-runs';
import type { Term } from '@lockholm/base/scheduling/term';
import { ignoreConflict, retryConflicts } from '@lockholm/platform/database/conflict';
import { joinChanges } from '@lockholm/platform/database/table';
import type { BackupWriterParts } from '../write/backlog.ts';
import { ContinuousBackup } from '../write/continuous.ts';
import { PROGRESS_ROW, PRUNE_ROW, progressTable, pruneTable, unsavedKeyTable } from './records.ts';

export interface SharedBackupParts extends BackupWriterParts {
  /**
   * Returns the ids of the database rows that list key material which is not backed up yet. All of these rows
   * have been committed.
   */
  readonly unsavedKeyRows: () => readonly string[];
}

/** How often the leader polls for commits, and how often a waiting node polls for progress. */
export const POLL_MS = 25;
/** The leader publishes at least this often, which shows that it is alive. */
const PUBLISH_MS = 5000;
const RETRY_MS = 1000;

/** Runs a `ContinuousBackup` on the leader, and serves the other nodes' requests to save and to prune. */
export class LeaderBackup {
  readonly continuous: ContinuousBackup;
  readonly #parts: SharedBackupParts;
  readonly #running: Promise<void>;
  /**
   * The position in the change feed (the list of changed rows, in commit order) that this node has caught up
   * with. Any later read snapshot includes it.
   */
  #seen = '0';
  /**
   * The position that the newest recovery point covers, and the rows of `unsavedKeyRows` that it makes
   * obsolete.
   */
  #saved: { readonly position: string; readonly keys: readonly string[] } | undefined;
  /** Whether the last attempt to write a recovery point failed for a reason other than an outage. */
  #hasGivenUp = false;
  /** Whether the repository has a recovery point that the database lacks. */
  #isBehind = false;
  #saving: Promise<void> | undefined;
  #pruning: Promise<void> | undefined;
  #hasPruneRequest = true;
  /** What was published last, and when, by `performance.now`. */
  #published: { readonly facts: object; readonly at: number } | undefined;

  /**
   * Starts the backup. MUST be called during the term. `isSaved` returns whether the published position
   * covers all changes to the `sync` tables, whose commits wait for the backup.
   */
  constructor(parts: SharedBackupParts, term: Term, isSaved: () => boolean) {
    this.#parts = parts;
    this.continuous = new ContinuousBackup({
      ...parts,
      term,
      beforeReadSnapshot: () => {
        const saved = { position: this.#seen, keys: parts.unsavedKeyRows() };
        return () => {
          [this.#saved, this.#hasGivenUp] = [saved, false];
          return this.#publish();
        };
      },
      behind: (error) => {
        this.#isBehind = true;
        void Promise.allSettled([this.#publish()]).then(() => parts.behind(error));
      },
    });
    this.#running = this.#run(term.signal, isSaved);
  }

  /** Stops the backup. The term's signal MUST have aborted. */
  async stop(): Promise<void> {
    await this.#running;
    await this.continuous.stop();
  }

  async #run(signal: AbortSignal, isSaved: () => boolean): Promise<void> {
    const { rows } = this.#parts;
    const unwatch = rows.watch(pruneTable, () => {
      this.#hasPruneRequest = true;
    });
    void this.continuous.start();
    while (!signal.aborted) {
      let pause = POLL_MS;
      try {
        this.#seen = await rows.refresh();
        // The term may have ended during a database outage. Publishing its state would make calls stop
        // waiting.
        if (signal.aborted) break;
        if (!isSaved()) this.#saving ??= this.#save();
        if (this.#hasPruneRequest) this.#pruning ??= this.#prune();
        await this.#publish();
      } catch {
        // Each node reports an outage of the database.
        pause = RETRY_MS;
      }
      await delay(pause, undefined, { signal }).catch(() => undefined);
    }
    unwatch();
  }

  async #save(): Promise<void> {
    // `isDown` already reports an outage. Setting this flag too would keep reporting it after it has ended.
    this.#hasGivenUp = !(await this.continuous.save()) && !this.continuous.isDown;
    this.#saving = undefined;
  }

  /** Answers a request to prune. If the outcome cannot be stored, the table's next change causes a retry. */
  async #prune(): Promise<void> {
    const { rows } = this.#parts;
    this.#hasPruneRequest = false;
    try {
      const [request] = await rows.getTogether([[pruneTable, PRUNE_ROW]]);
      if (request === undefined || request.value.outcome !== undefined) return;
      const outcome = await this.continuous.prune(request.value.allowsIncomplete).then(
        (oldest) => ({ oldest }),
        (error: unknown) => ({ problem: messageOf(error) }),
      );
      await rows.commit(pruneTable.update(request, { outcome })).catch(ignoreConflict);
    } catch (error) {
      this.#parts.log.warn('a request to prune the backup was not answered', { error });
    } finally {
      this.#pruning = undefined;
    }
  }

  readonly #publish = coalesceRuns(async () => {
    const { rows, path, source } = this.#parts;
    const saved = this.#saved;
    const { state, isDown } = this.continuous;
    const own = { path, state, isDown: isDown || this.#hasGivenUp, isBehind: this.#isBehind };
    const facts = { ...own, position: saved?.position };
    const last = this.#published;
    if (last && isDeepStrictEqual(last.facts, facts) && performance.now() - last.at < PUBLISH_MS) return;
    await retryConflicts(async () => {
      const [stored] = await rows.getTogether([[progressTable, PROGRESS_ROW]]);
      // Until a new leader has opened the repository, keep the state that its predecessor published.
      const known = stored?.value.path === path ? stored.value : undefined;
      const { problem: _, isWaiting: __, ...before } = known?.state ?? state;
      const { problem, isWaiting } = state;
      const positions = [saved?.position, known?.position].map((each) => BigInt(each ?? 0));
      const keys = saved?.keys.length
        ? await rows.getTogether(saved.keys.map((id) => [unsavedKeyTable, id] as const))
        : [];
      const progress = progressTable.upsert(PROGRESS_ROW, stored, {
        ...own,
        position: String(positions.reduce((a, b) => (a > b ? a : b))),
        state:
          state.id === undefined
            ? { ...before, ...(problem && { problem }), ...(isWaiting && { isWaiting }) }
            : state,
        time: source.clock.now(),
      });
      await rows.commit(joinChanges(progress, keys.map(unsavedKeyTable.delete)));
    });
    this.#published = { facts, at: performance.now() };
  });
}
