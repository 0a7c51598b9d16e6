/**
 * Keeps a running node's history up to date. The history records what the node has seen in the database, so
 * that a rollback can be detected: audit-tree/history/history.ts.
 *
 * A change to a key or a permission is committed first, then backed up, and only then acknowledged. Under
 * load, a failover nearly always interrupts a change that is in no recovery point yet. Its caller gets an
 * error, so losing that change is acceptable. A change therefore enters the history as *decided* only after
 * the wait for the backup has ended, and the database is confirmed to still have the change.
 */
import { isDeepStrictEqual } from 'node:util';
import { listGaps } from '@lockholm/audit-tree/history/gaps';
import { eventAt, type History } from '@lockholm/audit-tree/history/history';
import type { HistoryFile } from '@lockholm/audit-tree/history/history-file';
import { ensureIdentity, getIdentity, KEPT_LOGS } from '@lockholm/audit-tree/identity';
import type { Clock } from '@lockholm/base/clock';
import { assertDefined } from '@lockholm/base/ids';
import { coalesceRuns } from '@lockholm/base/scheduling/coalesce-runs';
import type { Decision, RowLog } from '@lockholm/platform/audit/fresh-rows/row-log';
import type { BlockJournal } from '@lockholm/platform/audit/journal/journal';
import type { PostgresStore } from '@lockholm/platform/database/postgres';
import type { Rows } from '@lockholm/platform/database/rows-contract';

export interface NodeHistoryParts {
  readonly file: HistoryFile;
  readonly postgres: PostgresStore;
  /** The audit log. */
  readonly journal: BlockJournal;
  /** Follows the audit log's record of the rows that authorization depends on. */
  readonly rowLog: RowLog;
  readonly rows: Rows;
  readonly clock: Clock;
  /** Returns the names of the nodes that are running. */
  readonly liveNodes: () => readonly string[];
  /**
   * Resolves when the repository has every change to a key or a permission, or is known to be unavailable.
   */
  readonly backedUp: () => Promise<unknown>;
}

const KEPT_NODES = 128;

/** Tracks this node's history in memory, and saves it in the data folder. */
export class NodeHistory {
  readonly #parts: NodeHistoryParts;
  #history: History;
  #decided: Decision | undefined;
  /**
   * Whether the node has been unable to read a part of the audit log since startup. If so, the last change
   * that the node has read may be older than the decided one in its history, and must not replace it.
   * Otherwise an attacker with write access to the database could hide a revocation in a damaged block, and
   * roll it back once the history no longer has it.
   */
  #isHeld: boolean;

  private constructor(parts: NodeHistoryParts, history: History) {
    [this.#parts, this.#history] = [parts, history];
    this.#isHeld = parts.rowLog.isIncomplete;
  }

  /**
   * Starts a history that replaces that of the previous run. The previous history MUST already have been
   * compared with the database, and any lost events recorded.
   */
  static async begin(parts: NodeHistoryParts): Promise<NodeHistory> {
    const { file, postgres, journal, clock } = parts;
    const commit = assertDefined(postgres.gate.seen, 'commit');
    const last = file.content.history;
    const empty = { log: '', earlier: [], gaps: 0, logged: { size: 0, event: '' } };
    const start = { commit, answered: journal.answered, time: clock.now() };
    const begun = new NodeHistory(parts, { ...(last?.commit.id === commit.id ? last : empty), ...start });
    await begun.advance();
    return begun;
  }

  /** Returns the history as it is now, without asking the database. */
  get current(): History {
    const { postgres, journal, clock } = this.#parts;
    const [{ answered }, { seen: commit = this.#history.commit }] = [journal, postgres.gate];
    const hasMoved = !isDeepStrictEqual(answered, this.#history.answered);
    this.#history = { ...this.#history, commit, answered, ...(hasMoved && { time: clock.now() }) };
    return this.#history;
  }

  /** Whether `decide` has work to do. */
  get isUndecided(): boolean {
    return this.#parts.rowLog.lastDecision !== this.#decided;
  }

  /**
   * Records the latest change to a key or a permission as decided. It MUST resolve before that change is
   * acknowledged. Rejects with StoreError.
   */
  readonly decide = coalesceRuns(async () => {
    const { rowLog, postgres, backedUp } = this.#parts;
    this.#isHeld &&= rowLog.isIncomplete;
    if (this.#isHeld || !this.isUndecided) return;
    const decided = rowLog.lastDecision;
    await backedUp();
    // This query confirms that the database still has the change.
    await postgres.position();
    this.#history = { ...this.#history, decided };
    await this.save();
    this.#decided = decided;
  });

  /** Updates the history from the database, and saves it. Rejects with StoreError or JournalError. */
  async advance(): Promise<void> {
    const { rows, rowLog, journal, clock } = this.#parts;
    // Read other nodes' changes too: the node that made a change may be lost together with the database
    // server.
    if (rowLog.hasUnread) await rowLog.catchUp();
    const { log, earlier = [] } = (await getIdentity(rows)) ?? (await ensureIdentity(rows));
    const gaps = (await listGaps(rows)).at(-1)?.number ?? 0;
    const { size } = journal;
    const isSame = size === this.#history.logged.size && log === this.#history.log;
    const moved = isSame
      ? {}
      : { time: clock.now(), logged: { size, event: await eventAt(journal, size - 1) } };
    const before = this.#history;
    const logs = new Set([...before.earlier, ...earlier, before.log]).difference(new Set([log, '']));
    const decided = log === before.log ? before.decided : undefined;
    this.#history = { ...before, ...moved, log, earlier: [...logs].slice(-KEPT_LOGS), gaps, decided };
    await this.save();
  }

  /**
   * Writes the history to its file. It never rejects, because a node must keep serving if its own disk fails.
   */
  async save(): Promise<void> {
    const { file, liveNodes } = this.#parts;
    const live = liveNodes();
    const others = (file.content.nodes ?? []).filter((name) => !live.includes(name));
    const change = { history: this.current, nodes: [...others, ...live].slice(-KEPT_NODES) };
    if (!isDeepStrictEqual({ ...file.content, ...change }, file.content))
      await file.update(change).catch(() => undefined);
  }
}
