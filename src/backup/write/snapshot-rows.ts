/**
 * Writes the database rows of a backup snapshot, and verifies that none is missing.
 *
 * A snapshot replaces the recovery points before it: a restore starts from it, and pruning deletes all
 * content that it does not name. One scan is not enough evidence for that, because a damaged index or page
 * hides rows without an error. So three independent checks must pass:
 *
 * 1. The database's structure is intact. This is checked after the scan, to cover damage during the scan.
 * 2. No table has fewer rows than the usage ledger (the totals of what each account stores) counts in the
 *    same read snapshot (a consistent view of the database). This also finds rows that vanished from an
 *    intact database, for example after a `REINDEX` by hand. This check skips the tables that authorization
 *    depends on.
 * 3. The rows that authorization depends on agree with the audit log. This reads the current rows instead of
 *    the read snapshot. If a row was rolled back in between, the next recovery point has it.
 */

import { sumRowCounts } from '@lockholm/platform/database/charges';
import { ignoreCorruption, type LedgerEntry, type Row } from '@lockholm/platform/database/contract';
import { isInBucket, provesCompleteLedger } from '@lockholm/platform/database/recount';
import type { ArchiveWriter } from '../repository/archive.ts';
import { type BackupSource, findTable, type Instant, writeRows } from './source.ts';

/**
 * Returns whether all checks have passed. If the first fails, `Store.damage` has the cause. Rejects with
 * StoreError `corrupt` if the scan cannot finish.
 */
export async function writeSnapshotRows(
  archive: ArchiveWriter,
  source: BackupSource,
  { readSnapshot, unnumbered }: Instant,
): Promise<boolean> {
  const found = new Map<string, number>();
  // Whether the ledger is known to count all tables. Otherwise only its entries for buckets are compared.
  let hasLedger = false;
  async function next(): Promise<readonly Row[]> {
    const page = await readSnapshot.next();
    for (const { table } of page) found.set(table, (found.get(table) ?? 0) + 1);
    hasLedger ||= page.some(provesCompleteLedger);
    return page;
  }
  await writeRows(archive, source, { readSnapshot: { next }, unnumbered }, undefined);
  await source.store.verify().catch(ignoreCorruption);
  if (source.store.damage() !== undefined) return false;
  const ledger = await readSnapshot.ledger();
  if (!hasCountedRows(found, hasLedger ? ledger : ledger.filter(isInBucket), source)) return false;
  await source.compareRows();
  return !source.hasRefusedRows();
}

/**
 * Whether no table has fewer rows than the ledger counts. The ledger omits the rows that no account pays for,
 * so a table may have more rows than it counts.
 */
function hasCountedRows(
  found: ReadonlyMap<string, number>,
  ledger: readonly LedgerEntry[],
  source: BackupSource,
) {
  for (const [table, entries] of Map.groupBy(ledger, (entry) => entry.table)) {
    const counted = sumRowCounts(entries);
    const { isDeciding, backup } = findTable(source, table) ?? {};
    // `isDeciding` marks the tables that authorization depends on.
    if (isDeciding === false && backup !== 'never' && (found.get(table) ?? 0) < counted) return false;
  }
  return true;
}
