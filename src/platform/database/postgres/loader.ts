/**
 * Writes rows directly into a PostgreSQL database that no node is using, for a restore, or to roll the
 * database forward from the backup after it has lost commits.
 */
import { type ReadSnapshot, type Row, StoreError, type TableName } from '../contract.ts';
import { countTable } from '../recount.ts';
import type { Database, Queryable } from './database.ts';

const LOCK_HEAD = 'SELECT lockholm.require_durability() FROM lockholm.head FOR UPDATE';
const INSERT_ROWS =
  'INSERT INTO lockholm.stored_row SELECT * FROM unnest($1::text[], $2::text[], $3::bigint[], $4::bytea[], $5::bytea[])';
const COLUMNS = ['table', 'id', 'version', 'content', 'mac'] as const;

/** Whether a server has used the database, or a restore has filled it. The database MUST have the schema. */
export async function hasData(database: Queryable): Promise<boolean> {
  const sql = '(SELECT FROM lockholm.stored_row LIMIT 1) UNION ALL SELECT FROM lockholm.log_head';
  return (await database.query(sql)).length > 0;
}

/** Rejects with StoreError `conflict` if a server has ever used the database. */
export async function requireEmpty(database: Queryable, name: string): Promise<void> {
  if (await hasData(database))
    throw new StoreError(
      'conflict',
      `database ${name} is not empty: a backup is restored into a new database. Nothing was restored`,
    );
}

/** Returns the last restore, if there was one. */
export async function lastRestore(database: Queryable) {
  const sql = 'SELECT id, is_complete AS "isComplete" FROM lockholm.restore';
  return (await database.query<{ readonly id: string; readonly isComplete: boolean }>(sql))[0];
}

export const completeRestore = (database: Queryable, id: string) =>
  database.query('UPDATE lockholm.restore SET is_complete = true WHERE id = $1', [id]);

export const recordRestore = (database: Queryable, id: string) =>
  database.query(
    'INSERT INTO lockholm.restore VALUES (true, $1, false) ON CONFLICT (only_row) DO UPDATE SET id = $1, is_complete = false',
    [id],
  );

/**
 * Copies all rows of a read snapshot into an empty database, atomically. The change feed (the list of changed
 * rows) begins at the snapshot's position.
 */
export const loadRows = (database: Database, readSnapshot: ReadSnapshot, restore: string): Promise<void> =>
  database.transaction(async (transaction) => {
    await transaction.query(LOCK_HEAD);
    await requireEmpty(transaction, database.name);
    for (let page = await readSnapshot.next(); page.length > 0; page = await readSnapshot.next())
      await transaction.query(
        INSERT_ROWS,
        COLUMNS.map((name) => page.map((row) => row[name])),
      );
    await transaction.query('UPDATE lockholm.head SET position = $1, pruned = $1', [readSnapshot.position]);
    await recordRestore(transaction, restore);
  });

/**
 * Writes rows as they are. Version 0 deletes a row. No two rows may have the same table and id. It also
 * deletes all tallies (row counts by bucket), because they no longer match the rows.
 */
export const replaceRows = (database: Queryable, rows: readonly Row[]) =>
  database.query(
    `WITH given AS (SELECT * FROM unnest($1::text[], $2::text[], $3::bigint[], $4::bytea[], $5::bytea[])
         AS given (tbl, id, version, content, mac)),
       forgotten AS (DELETE FROM lockholm.tally),
       deleted AS (DELETE FROM lockholm.stored_row r USING given g
         WHERE g.version = 0 AND r.tbl = g.tbl COLLATE "C" AND r.id = g.id COLLATE "C")
     INSERT INTO lockholm.stored_row SELECT * FROM given WHERE version > 0
     ON CONFLICT (tbl, id) DO UPDATE SET version = excluded.version, content = excluded.content, mac = excluded.mac`,
    COLUMNS.map((name) => rows.map((row) => row[name])),
  );

/** Empties some tables and the change feed, and continues at `position`. */
export async function resetChangeFeed(database: Queryable, emptied: readonly TableName[], position: string) {
  await database.query('DELETE FROM lockholm.stored_row WHERE tbl = ANY ($1)', [emptied]);
  // Reset the buckets' row counts. The next startup counts the rows again, and would take an outdated count
  // of objects as evidence of lost rows.
  if (emptied.includes(countTable.name))
    await database.query("UPDATE lockholm.ledger SET row_count = 0 WHERE account = ''");
  await database.query('DELETE FROM lockholm.change');
  await database.query('DELETE FROM lockholm.commit_mark');
  await database.query(
    `WITH head AS (UPDATE lockholm.head SET mark = gen_random_uuid(), position = $1, pruned = $1 RETURNING mark, position)
     INSERT INTO lockholm.commit_mark SELECT mark, position, '[]' FROM head`,
    [position],
  );
}
