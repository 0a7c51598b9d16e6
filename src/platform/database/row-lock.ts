/**
 * A lock between the nodes of a cluster, stored as a database row. It keeps several nodes from doing the same
 * work at once.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { ignoreConflict } from './conflict.ts';
import { whileHolding } from './leader.ts';
import { liveNodes } from './nodes.ts';
import type { ApiProcessRows } from './rows-contract.ts';
import { settingTable } from './table.ts';

const lockTable = settingTable.as<{ readonly node: string }>();

const POLL_MS = 100;

/**
 * Runs `work` while this node holds the lock, which is the row `id` of table `setting`. The node MUST be
 * sending heartbeats. If they stop, another node takes the row, and the commits of `work` reject with
 * StoreError `unavailable`.
 */
export async function withRowLock(
  rows: ApiProcessRows,
  id: string,
  node: string,
  work: () => Promise<void>,
): Promise<void> {
  const lock = await acquire(rows, id, node);
  const state = { table: lockTable.name, id, version: lock.version, mac: lock.mac };
  try {
    await whileHolding(state, `this node was silent for too long, and another has taken ${id}`, work);
  } finally {
    await rows.commit(lockTable.delete(lock)).catch(ignoreConflict);
  }
}

async function acquire(rows: ApiProcessRows, id: string, node: string) {
  for (;;) {
    await rows.refresh();
    const row = await rows.get(lockTable, id);
    if (row?.value.node === node) return row;
    if (row !== undefined && (await liveNodes(rows)).some((live) => live.id === row.value.node))
      await delay(POLL_MS);
    else await rows.commit(lockTable.upsert(id, row, { node })).catch(ignoreConflict);
  }
}
