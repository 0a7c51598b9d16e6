/**
 * Updates the tallies (named counts of the rows in each S3 bucket) in SQLite. A tally that reaches zero is
 * deleted, but only while the bucket's `COMPLETE` tally shows that all its rows are counted, or if all its
 * tallies are zero (../tally-contract.ts).
 *
 * Each tally also has a `peak`, the highest value of the rows that it counts. `peak_check` is its complement,
 * which reveals damage.
 */

import type { DatabaseSync } from 'node:sqlite';
import { COMPLETE, type TallyEntry } from '../tally-contract.ts';

const IS_COMPLETE = `EXISTS (SELECT 1 FROM tally WHERE bucket = ?1 AND name = '${COMPLETE}' AND count > 0)`;
const IS_EMPTY = 'NOT EXISTS (SELECT 1 FROM tally WHERE bucket = ?1 AND count <> 0)';

/**
 * Merges the entries for the same tally. Uploads to a bucket mostly change the same two tallies, so a group
 * of commits then writes each only once.
 */
function sumByName(entries: readonly TallyEntry[]): readonly TallyEntry[] {
  const groups = Map.groupBy(entries, ({ bucket, name }) => `${bucket}/${name}`);
  return Array.from(groups.values(), (same) =>
    same.reduce((sum, { bucket, name, count, peak }) => ({
      bucket,
      name,
      count: sum.count + count,
      peak: Math.max(sum.peak, peak),
    })),
  );
}

/** Returns a function that adds the entries of a group of commits to the tallies, in its transaction. */
export function prepareTallyWrites(db: DatabaseSync): (entries: readonly TallyEntry[]) => void {
  const add = db.prepare(
    `INSERT INTO tally VALUES (?1, ?2, ?3, ?4, -1 - ?4) ON CONFLICT DO UPDATE SET count = count + excluded.count,
       peak = max(peak, excluded.peak), peak_check = min(peak_check, excluded.peak_check)
     RETURNING count`,
  );
  const drop = db.prepare(`DELETE FROM tally WHERE bucket = ?1 AND name = ?2 AND ${IS_COMPLETE}`);
  const dropAll = db.prepare(
    `DELETE FROM tally WHERE bucket = ?1 AND count = 0 AND (${IS_COMPLETE} OR ${IS_EMPTY})`,
  );
  return (all) => {
    const entries = sumByName(all);
    const emptied: TallyEntry[] = [];
    for (const entry of entries)
      if (add.get(entry.bucket, entry.name, entry.count, entry.peak)?.count === 0) emptied.push(entry);
    for (const { bucket, name } of emptied) drop.run(bucket, name);
    for (const { bucket, name } of entries) if (name === COMPLETE) dropAll.run(bucket);
  };
}
