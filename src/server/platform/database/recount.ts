/**
 * Recomputes the ledger (usage by account) and the tallies (row counts by bucket) from all database rows,
 * while other calls and nodes keep committing.
 *
 * These sums become wrong when rows change without a commit: in a migration, a restore, or an edit from
 * outside. A recount reads the rows and the sums from one read snapshot, and commits the difference. Later
 * commits add their own entries, so the difference stays correct. It must be added only once, so the same
 * commit replaces the snapshot's version of the row in `countTable`. Rolling the database forward from its
 * backup deletes that row, so a running recount starts over.
 *
 * The row counts are also the evidence that no row is missing (deletion-guard.ts). So a recount lowers no
 * count unless the database's structure is intact. Only `recount`, which the operator requests, lowers the
 * count of objects, uploads or parts, because that lets the server delete the content of the missing rows.
 */

import { EntrySums, entryOf, entryOfDamaged, sumRowCounts } from './charges.ts';
import { retryConflicts } from './conflict.ts';
import type { LedgerEntry, Row, Store } from './contract.ts';
import { decodeRow } from './row-content.ts';
import type { ApiProcessRows, Stored } from './rows-contract.ts';
import { defineTable, type Table, type Tables, untypedTable } from './table.ts';
import { checkTallies, TallySums } from './tallies.ts';
import { COMPLETE, type TallyEntry } from './tally-contract.ts';

interface LastCount {
  /** The number of the last commit in the recount's read snapshot. */
  readonly position: string;
  /** Set once a recount has computed the tallies. It is absent until the first recount has ended. */
  readonly hasTallies?: true;
}

/** One row about the last recount. Every restore leaves it out, so the next start counts again. */
export const countTable = defineTable<LastCount>({
  ...untypedTable('ledger-count'),
  sinceSchema: 16,
  backup: 'never',
});
const LAST = 'last';

/**
 * Whether a row is the record of a finished recount. If so, the ledger in the same snapshot covers all rows.
 */
export function provesCompleteLedger(row: Row): boolean {
  if (row.table !== countTable.name || row.id !== LAST) return false;
  try {
    return decodeRow<LastCount>(row).value.hasTallies === true;
  } catch {
    return false;
  }
}

export interface RecountParts {
  readonly store: Pick<Store, 'readSnapshot' | 'get' | 'position' | 'verify'>;
  readonly rows: Pick<ApiProcessRows, 'commit' | 'findDamaged'>;
  readonly tables: Pick<Tables, 'allTables'>;
  /** Called after each page with the number of rows so far. It can throw to abort the recount. */
  readonly progress?: (rows: number) => void;
}

/**
 * Returns a value that changes with each recount, or undefined if the rows have not been counted since the
 * store was migrated or restored.
 */
export async function lastRecount(store: Pick<Store, 'get'>): Promise<string | undefined> {
  const row = await store.get(countTable.name, LAST);
  const last = row && decodeRow<LastCount>(row);
  return last?.value.hasTallies && last.mac;
}

/**
 * Whether a ledger entry counts the objects, uploads or parts of a bucket. A restore or a roll forward resets
 * those counts, so even before a recount they are too high only if rows are missing.
 */
export const isInBucket = ({ account }: LedgerEntry): boolean => account === '';

/** Runs `recountKeepingObjects` if there has been no recount since the store was migrated or restored. */
export const countIfNew = (parts: RecountParts): Promise<void> =>
  retryConflicts(async () => {
    if ((await lastRecount(parts.store)) === undefined) await correct(parts, isInBucket);
  });

/** Like `recount`, but missing objects, uploads and parts stay counted. */
export async function recountKeepingObjects(parts: RecountParts): Promise<void> {
  await retryConflicts(() => correct(parts, isInBucket));
}

/** Like `recount`, but missing rows stay counted, because only the operator may accept their loss. */
export async function repairTallies(parts: RecountParts): Promise<void> {
  await retryConflicts(() => correct(parts, () => true));
}

/** Counts the rows, and returns the entries that it added to correct the ledger and the tallies. */
export const recount = (parts: RecountParts): Promise<readonly (LedgerEntry | TallyEntry)[]> =>
  retryConflicts(() => correct(parts, () => false));

/**
 * Runs one recount, and returns the corrections that it has committed. If a table lacks rows and
 * `staysCounted` selects it, its entries in the ledger are left unchanged. The missing rows are tallied as
 * unreadable, so that custody answers and DeleteBucket do not overlook them.
 */
async function correct(
  parts: RecountParts,
  staysCounted: (entry: LedgerEntry) => boolean,
): Promise<readonly (LedgerEntry | TallyEntry)[]> {
  const { store, rows, tables, progress } = parts;
  // Make sure that the row exists. Otherwise the final commit could not detect a roll forward after the
  // snapshot.
  if ((await store.get(countTable.name, LAST)) === undefined)
    await rows.commit(countTable.insert(LAST, { position: await store.position() }));
  await markDamagedAsIncomplete(parts);
  const byName = new Map(tables.allTables.map((table) => [table.name, table]));
  const difference = new EntrySums();
  const tallySums = new TallySums();
  let last: Stored<LastCount> | undefined;
  let counted = 0;
  const readSnapshot = await store.readSnapshot();
  try {
    for (const entry of await readSnapshot.ledger()) difference.add(entry, -1);
    for (const tally of await readSnapshot.tallies()) tallySums.subtractStored(tally);
    for (let page = await readSnapshot.next(); page.length > 0; page = await readSnapshot.next()) {
      const tallied = page.filter(({ table }) => hasTallies(byName.get(table)));
      const damaged = new Set(await rows.findDamaged(tallied));
      for (const row of page) {
        if (row.table === countTable.name && row.id === LAST) last = decodeRow(row);
        addStored(row, byName.get(row.table), damaged.has(row), difference, tallySums);
      }
      counted += page.length;
      progress?.(counted);
    }
  } finally {
    await readSnapshot.close();
  }
  if (difference.entries.some(({ rowCount }) => rowCount < 0)) await store.verify();
  // A damaged id can move a row to another bucket, so only the sum over a table shows that rows are missing.
  const { applied = [], withheld = [] } = Object.groupBy(
    Map.groupBy(difference.entries, ({ table }) => table).values(),
    (ofTable) => (sumRowCounts(ofTable) < 0 && ofTable.some(staysCounted) ? 'withheld' : 'applied'),
  );
  for (const { table, bucket, rowCount } of withheld.flat().filter(isInBucket))
    if (rowCount < 0 && hasTallies(byName.get(table))) tallySums.addMissing(bucket, -rowCount);
  const entries = applied.flat();
  const { entries: tallies } = tallySums;
  const record = countTable.upsert(LAST, last, { position: readSnapshot.position, hasTallies: true });
  await rows.commit({ ...record, entries, tallies });
  return [...entries, ...tallies];
}

/**
 * Marks the buckets whose tallies are damaged as incomplete, because the store drops no tally of an
 * incomplete bucket. Otherwise a count that is too low could reach zero during the recount. The store would
 * then drop the tally with its peak (its highest recorded value), which may belong to a row that is newer
 * than the snapshot.
 */
async function markDamagedAsIncomplete({ store, rows }: RecountParts): Promise<void> {
  const readSnapshot = await store.readSnapshot();
  const stored = await readSnapshot.tallies().finally(() => readSnapshot.close());
  const tallies = [...Map.groupBy(stored, ({ bucket }) => bucket).values()]
    .filter((ofBucket) => checkTallies(ofBucket) === undefined)
    .flatMap((ofBucket) => ofBucket.filter(({ name, count }) => name === COMPLETE && count > 0))
    .map(({ bucket, name, count }) => ({ bucket, name, count: -count, peak: 0 }));
  if (tallies.length > 0) await rows.commit({ tallies });
}

const hasTallies = (table: Table<object> | undefined): boolean =>
  table !== undefined && table.charges !== 'none' && table.charges.tallies !== undefined;

/**
 * Adds one row to the sums. The custody report relies on the tallies, so they count a damaged row as one with
 * unknown content. The ledger does not affect access, so it omits a row only if no entry can be computed for
 * it.
 */
function addStored(
  { id, content }: Row,
  table: Table<object> | undefined,
  isDamaged: boolean,
  entries: EntrySums,
  tallies: TallySums,
): void {
  if (table === undefined || table.charges === 'none') return;
  let entry: LedgerEntry | undefined;
  try {
    const value: object = JSON.parse(Buffer.from(content).toString());
    entry = entryOf(table.name, table.charges, id, value);
    tallies.addRow(table.charges, { id, value: isDamaged ? {} : value });
  } catch {
    entry = entryOfDamaged(table.name, table.charges, id);
    tallies.addRow(table.charges, { id, value: {} });
  }
  if (entry !== undefined) entries.add(entry);
}
