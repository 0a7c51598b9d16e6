/** Lets nodes take turns at work that several of them would otherwise do twice. */
import { setTimeout as delay } from 'node:timers/promises';
import { TaskQueue } from '../../core/task-queue.ts';
import { ignoreConflict } from './conflict.ts';
import type { FrontRows } from './rows-contract.ts';
import { settingTable } from './table.ts';

const lockTable = settingTable.as<{ readonly node: string }>();

const POLL_MS = 100;
const RENEW_MS = 2000;
/** A waiting node takes the lock if its row stays the same for this long, so clocks need not agree. */
const ABANDONED_MS = 20_000;

/** Runs `work` while this node has the row `id` of table `setting`. A node that freezes loses the row, and is not fenced. */
export async function withRowLock(
  rows: FrontRows,
  id: string,
  node: string,
  work: () => Promise<void>,
): Promise<void> {
  await acquire(rows, id, node);
  const writes = new TaskQueue();
  // If a write fails, the lock expires.
  const write = (isDone: boolean) =>
    writes
      .run(async () => {
        const row = await rows.get(lockTable, id);
        if (row?.value.node !== node) return;
        await rows.commit(isDone ? lockTable.delete(row) : lockTable.update(row, row.value));
      })
      .catch(() => undefined);
  const renewal = setInterval(() => write(false), RENEW_MS);
  try {
    await work();
  } finally {
    clearInterval(renewal);
    await write(true);
  }
}

async function acquire(rows: FrontRows, id: string, node: string): Promise<void> {
  let seen = { mac: '', since: 0 };
  for (; ; await delay(POLL_MS)) {
    await rows.refresh();
    const row = await rows.get(lockTable, id);
    if (row?.value.node === node) return;
    if (row !== undefined && row.mac !== seen.mac) seen = { mac: row.mac, since: performance.now() };
    if (row === undefined || performance.now() - seen.since > ABANDONED_MS)
      await rows.commit(lockTable.upsert(id, row, { node })).catch(ignoreConflict);
  }
}
