/**
 * Provides locks on database rows within this process. Changes to the same row wait for each other, so that a
 * call that had a conflict can retry without competition. Waiting tenants are served round-robin. Conflicts
 * with other nodes are detected at commit.
 */
import { RoundRobin } from '@lockholm/base/scheduling/fair-queue';
import { currentParty } from '@lockholm/base/scheduling/party';
import type { RowRef, TableName } from '../database/contract.ts';
import type { RowsChange } from '../database/rows-contract.ts';
import { tooManyChanges } from './errors.ts';

/** Rows that one call holds, until it releases them all. */
export type HeldRows = Set<string>;

/** A set of row locks. A caller MUST `release` its rows, even if `take` rejects. */
export class RowQueues {
  /** The rows that are locked, with their waiting callers once there are any. */
  readonly #queues = new Map<string, RoundRobin<() => void> | undefined>();
  readonly #limit: number;

  /** `limit` is the maximum number of one tenant's calls that may wait for one row. */
  constructor(limit: number) {
    this.#limit = limit;
  }

  /**
   * Locks the rows of a change and adds them to `held`. Resolves with true if it had to wait, in which case
   * earlier reads may be stale. Rejects with ThrottlingException if a queue is full; some rows may then
   * remain locked.
   */
  async take(held: HeldRows, change: RowsChange): Promise<boolean> {
    const wanted = rowsOf(change);
    if (wanted.every((row) => held.has(row) || !this.#queues.has(row))) {
      for (const row of wanted) this.#hold(held, row);
      return false;
    }
    // Lock rows in sorted order, so that no two calls wait for each other (deadlock).
    const all = [...new Set([...held, ...wanted])].sort();
    this.release(held);
    for (const row of all) {
      if (this.#queues.has(row)) await this.#wait(row);
      this.#hold(held, row);
    }
    return true;
  }

  release(held: HeldRows): void {
    for (const row of held) {
      const next = this.#queues.get(row)?.take();
      if (next === undefined) this.#queues.delete(row);
      else next();
    }
    held.clear();
  }

  #hold(held: HeldRows, row: string): void {
    held.add(row);
    if (!this.#queues.has(row)) this.#queues.set(row, undefined);
  }

  /** Waits until the current holder passes the row on, without releasing it in between. */
  #wait(row: string): Promise<void> {
    const party = currentParty();
    const queue = this.#queues.get(row) ?? new RoundRobin<() => void>();
    if (queue.sizeOf(party) >= this.#limit) throw tooManyChanges();
    this.#queues.set(row, queue);
    return new Promise((resolve) => queue.add(party, resolve));
  }
}

/**
 * Whether a row is locked. The rows of S3 object versions are not, because the versions that a change writes
 * depend on the existing versions. Every change to an object includes its row in the table `object`, so that
 * lock serialises them.
 */
const isQueued = ({ table }: RowRef): boolean => table !== 'object-version';

/**
 * The tables whose rows stay unlocked if a change only requires them to be unchanged. Many concurrent writes
 * depend on one such row: objects on their bucket, parts on their multipart upload, and blocks on their EBS
 * snapshot. A lock would serialise these writes, with one disk sync for each.
 */
const SHARED_CONDITIONS: ReadonlySet<TableName> = new Set(['bucket', 'upload', 'snapshot']);

function rowsOf({ put = [], delete: gone = [], expect = [] }: RowsChange): readonly string[] {
  const expected = expect.filter(({ table }) => !SHARED_CONDITIONS.has(table));
  return [...put, ...gone, ...expected].filter(isQueued).map(({ table, id }: RowRef) => `${table}/${id}`);
}
