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
import type { LedgerEntry, Row, Store, TableName } from './contract.ts';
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

const isLastCount = ({ table, id }: Row): boolean => table === countTable.name && id === LAST;

/**
 * Whether a row is the record of a finished recount. If so, the ledger in the same snapshot covers all rows.
 */
export function provesCompleteLedger(row: Row): boolean {
  if (!isLastCount(row)) return false;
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

/** An amount that a recount adds to the ledger or to a tally. */
type Correction = LedgerEntry | TallyEntry;

/** Selects the ledger entries whose rows stay counted even if they are missing. */
type StaysCounted = (entry: LedgerEntry) => boolean;
const keepAllCounts: StaysCounted = () => true;
const keepNoCounts: StaysCounted = () => false;

type TablesByName = ReadonlyMap<TableName, Table<object>>;

/** The sums over the rows, minus the stored sums. A negative row count means that rows are missing. */
interface Differences {
  readonly ledger: EntrySums;
  readonly tallies: TallySums;
}

/** The result of counting the rows in one read snapshot. */
interface SnapshotCount extends Differences {
  /** The number of the last commit in the snapshot. */
  readonly position: string;
  /** The snapshot's version of the row in `countTable`. */
  readonly lastCount: Stored<LastCount> | undefined;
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
    if ((await lastRecount(parts.store)) === undefined) await recountOnce(parts, isInBucket);
  });

/** Like `recount`, but missing objects, uploads and parts stay counted. */
export async function recountKeepingObjects(parts: RecountParts): Promise<void> {
  await retryConflicts(() => recountOnce(parts, isInBucket));
}

/** Like `recount`, but missing rows stay counted, because only the operator may accept their loss. */
export async function repairTallies(parts: RecountParts): Promise<void> {
  await retryConflicts(() => recountOnce(parts, keepAllCounts));
}

/** Counts the rows, and returns the entries that it added to correct the ledger and the tallies. */
export const recount = (parts: RecountParts): Promise<readonly Correction[]> =>
  retryConflicts(() => recountOnce(parts, keepNoCounts));

/**
 * Runs one recount, and returns the corrections that it has committed. If a table lacks rows and
 * `staysCounted` selects it, its entries in the ledger are left unchanged. The missing rows are tallied as
 * unreadable, so that custody answers and DeleteBucket do not overlook them.
 */
async function recountOnce(parts: RecountParts, staysCounted: StaysCounted): Promise<readonly Correction[]> {
  await ensureCountRow(parts);
  await markDamagedAsIncomplete(parts);
  const tables: TablesByName = new Map(parts.tables.allTables.map((table) => [table.name, table]));
  const count = await countSnapshot(parts, tables);
  const differences = count.ledger.entries;
  if (differences.some(({ rowCount }) => rowCount < 0)) await parts.store.verify();

  const { applied, withheld } = splitDifferences(differences, staysCounted);
  tallyMissingRows(count.tallies, withheld, tables);
  const tallies = count.tallies.entries;
  const record = countTable.upsert(LAST, count.lastCount, { position: count.position, hasTallies: true });
  await parts.rows.commit({ ...record, entries: applied, tallies });
  return [...applied, ...tallies];
}

/**
 * Creates the row in `countTable` if it is missing. Without the row, the final commit could not detect a roll
 * forward after the snapshot.
 */
async function ensureCountRow({ store, rows }: RecountParts): Promise<void> {
  if ((await store.get(countTable.name, LAST)) === undefined)
    await rows.commit(countTable.insert(LAST, { position: await store.position() }));
}

/** Counts all rows of a new read snapshot, and subtracts the sums that are stored in the same snapshot. */
async function countSnapshot(
  { store, rows, progress }: RecountParts,
  tables: TablesByName,
): Promise<SnapshotCount> {
  const differences: Differences = { ledger: new EntrySums(), tallies: new TallySums() };
  let lastCount: Stored<LastCount> | undefined;
  let rowsRead = 0;
  const snapshot = await store.readSnapshot();
  try {
    for (const entry of await snapshot.ledger()) differences.ledger.add(entry, -1);
    for (const tally of await snapshot.tallies()) differences.tallies.subtractStored(tally);
    for (let page = await snapshot.next(); page.length > 0; page = await snapshot.next()) {
      const tallied = page.filter(({ table }) => hasTallies(tables.get(table)));
      const damaged = new Set(await rows.findDamaged(tallied));
      for (const row of page) {
        if (isLastCount(row)) lastCount = decodeRow(row);
        addStored(row, tables.get(row.table), damaged.has(row), differences);
      }
      rowsRead += page.length;
      progress?.(rowsRead);
    }
  } finally {
    await snapshot.close();
  }
  return { ...differences, position: snapshot.position, lastCount };
}

/** Separates the differences to apply to the ledger from those of tables whose missing rows stay counted. */
function splitDifferences(
  differences: readonly LedgerEntry[],
  staysCounted: StaysCounted,
): Record<'applied' | 'withheld', readonly LedgerEntry[]> {
  const byTable = [...Map.groupBy(differences, ({ table }) => table).values()];
  // A damaged id can move a row to another bucket, so only the sum over a table shows that rows are missing.
  const isWithheld = (ofTable: readonly LedgerEntry[]) =>
    sumRowCounts(ofTable) < 0 && ofTable.some(staysCounted);
  return {
    applied: byTable.filter((ofTable) => !isWithheld(ofTable)).flat(),
    withheld: byTable.filter(isWithheld).flat(),
  };
}

/** Tallies the missing rows that stay counted as unreadable rows of their buckets. */
function tallyMissingRows(tallies: TallySums, withheld: readonly LedgerEntry[], tables: TablesByName): void {
  for (const { table, bucket, rowCount } of withheld.filter(isInBucket))
    if (rowCount < 0 && hasTallies(tables.get(table))) tallies.addMissing(bucket, -rowCount);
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
  { ledger, tallies }: Differences,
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
  if (entry !== undefined) ledger.add(entry);
}
