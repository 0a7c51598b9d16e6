/**
 * A hand-over stops all nodes from serving, and writes a last recovery point that lacks nothing. Another
 * server can then continue from that point without losing a change.
 *
 * The state is one database row, which is in no backup. It therefore survives restarts with any settings, but
 * the successor does not inherit it. The stages are:
 *
 * - `draining`: each node refuses calls, even those that have run but are not answered yet, and adds its name
 *   to the row. When all have done so, the leader disconnects the clients of volumes and local HSMs, and
 *   completes the backup.
 * - `failed`: draining has failed or was cancelled, and the server serves again. No last point was written.
 * - `closing`: the leader writes the last point.
 * - `done`: the repository is no longer written.
 * - `resuming`: the leader writes another point, and then deletes the row. From then on, a copy that was
 *   restored from the last point cannot be promoted to production. If a copy was promoted already, the new
 *   point fails, and this server stops.
 *
 * This file has the state that calls depend on. run-hand-overs.ts does the work.
 */

import { ServiceError } from '@lockholm/base/errors';
import { coalesceRuns } from '@lockholm/base/scheduling/coalesce-runs';
import type { PipelineCall } from '@lockholm/platform/api/call';
import { retryConflicts } from '@lockholm/platform/database/conflict';
import type { ApiProcessRows, Stored } from '@lockholm/platform/database/rows-contract';
import { HAND_OVER_ROW, type HandOverRecord, handOverTable } from '../nodes/records.ts';

/**
 * The operator calls that work during a hand-over. Their audit events are in no backup, so they must not
 * change or reveal any tenant's data.
 */
const ALLOWED_WHILE_PAUSED = ['GetStatus', 'BeginHandOver', 'DescribeHandOver', 'CancelHandOver'];

/** This node's view of the hand-over row. */
export class HandOver {
  readonly #rows: ApiProcessRows;
  readonly #listeners = new Set<() => void>();
  #record: HandOverRecord | undefined;

  private constructor(rows: ApiProcessRows) {
    this.#rows = rows;
  }

  static async open(rows: ApiProcessRows): Promise<HandOver> {
    const handOver = new HandOver(rows);
    rows.watch(handOverTable, (changes) =>
      changes === 'unknown' || changes.some(({ id }) => id === HAND_OVER_ROW) ? handOver.load() : undefined,
    );
    await handOver.load();
    return handOver;
  }

  /** The row as of the last load. */
  get record(): HandOverRecord | undefined {
    return this.#record;
  }

  /** Whether calls are refused. */
  get isPaused(): boolean {
    return this.#record !== undefined && this.#record.stage !== 'failed';
  }

  /** Whether no more recovery points may be written, except for the last one of the hand-over. */
  get isClosed(): boolean {
    return this.#record?.stage === 'closing' || this.#record?.stage === 'done';
  }

  /** Throws a server error, which SDKs retry, if the call must not run or be answered. */
  check({ caller, operation, bound }: PipelineCall): undefined {
    if (!this.isPaused || (caller.type === 'Operator' && ALLOWED_WHILE_PAUSED.includes(operation))) return;
    const advice =
      caller.type === 'Operator'
        ? 'To use it again: lockholm backup hand-over --cancel'
        : 'Retry the request, or ask its operator for the new endpoint.';
    throw new ServiceError(
      bound.faults.unavailable,
      `This server is handed over to another. ${advice}`,
      'server',
    );
  }

  /**
   * Reloads the row. A single server is not notified of changed rows, so it MUST call this after each commit
   * of the row.
   */
  readonly load = coalesceRuns(async () => {
    this.#record = (await this.read())?.value;
    for (const listener of this.#listeners) listener();
  });

  /**
   * Calls `listener` after each load, before any call sees the new state. Returns a function that removes it.
   */
  onLoad(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  async read(): Promise<Stored<HandOverRecord> | undefined> {
    return (await this.#rows.getTogether([[handOverTable, HAND_OVER_ROW]]))[0];
  }

  /** Changes or deletes the row. Does nothing if the row now has another stage or hand-over than `seen`. */
  async update(
    seen: HandOverRecord,
    change: (current: HandOverRecord) => Partial<HandOverRecord> | 'delete',
  ): Promise<void> {
    await retryConflicts(async () => {
      const stored = await this.read();
      if (stored?.value.deadline !== seen.deadline || stored.value.stage !== seen.stage) return;
      const changed = change(stored.value);
      await this.#rows.commit(
        changed === 'delete'
          ? handOverTable.delete(stored)
          : handOverTable.update(stored, { ...stored.value, ...changed }),
      );
    });
    await this.load();
  }
}
