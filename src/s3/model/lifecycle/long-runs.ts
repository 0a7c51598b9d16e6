/**
 * A bucket's S3 lifecycle rules are applied in one run each day. This file records the runs that scanned many
 * database rows, so that a server restart does not repeat them on the same day.
 */

import { ignoreConflict } from '@lockholm/platform/database/conflict';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { scanSkippingDamage } from '@lockholm/platform/database/scan-all';
import { defineTable, untypedTable } from '@lockholm/platform/database/table';

/**
 * Only runs that scan at least this many rows are recorded. A shorter run is as cheap to repeat as to record.
 */
export const LONG_RUN_ROWS = 1000;

/**
 * The last long run of each bucket, by bucket name. `day` counts days since the epoch. `state` identifies the
 * version of the bucket's row and the day.
 */
export const longRunTable = defineTable<{ readonly day: number; readonly state: string }>({
  ...untypedTable('lifecycle-run'),
  sinceSchema: 16,
  backup: 'never',
  onReset: 'clear',
});

/** Returns the `state` of each bucket's run on `day`, and deletes the records of other days. */
export async function readLongRuns(rows: Rows, day: number): Promise<ReadonlyMap<string, string>> {
  const states = new Map<string, string>();
  for await (const row of scanSkippingDamage(rows, longRunTable, ''))
    if (row.value.day === day) states.set(row.id, row.value.state);
    else await rows.commit(longRunTable.delete(row)).catch(ignoreConflict);
  return states;
}

export async function recordLongRun(rows: Rows, bucket: string, day: number, state: string): Promise<void> {
  const earlier = await rows.get(longRunTable, bucket);
  await rows.commit(longRunTable.upsert(bucket, earlier, { day, state })).catch(ignoreConflict);
}
