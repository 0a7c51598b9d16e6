/** Changes a database that no node is using, for a restore. */
import { type Row, type StoreCut, StoreError, type TableName } from '../contract.ts';
import { isAlive, type NodeRecord, nodeTable } from '../nodes.ts';
import { decodeRow } from '../row-content.ts';
import type { Database, Queryable } from './database.ts';

const LOCK_HEAD = 'SELECT lockholm.require_durability() FROM lockholm.head FOR UPDATE';
const INSERT_ROWS =
  'INSERT INTO lockholm.stored_row SELECT * FROM unnest($1::text[], $2::text[], $3::bigint[], $4::bytea[], $5::bytea[])';
const COLUMNS = ['table', 'id', 'version', 'content', 'mac'] as const;

async function hasData(database: Queryable): Promise<boolean> {
  const sql = '(SELECT FROM lockholm.stored_row LIMIT 1) UNION ALL SELECT FROM lockholm.log_head';
  return (await database.query(sql)).length > 0;
}

/** Rejects with StoreError `conflict` if a server has ever used the database. */
export async function requireEmpty(database: Queryable, name: string): Promise<void> {
  if (await hasData(database))
    throw new StoreError(
      'conflict',
      `database ${name} is not empty: a backup is restored into a new database. Nothing was changed`,
    );
}

/** Returns the last restore, if there was one. */
export async function lastRestore(database: Queryable) {
  const sql = 'SELECT id, is_complete AS "isComplete" FROM lockholm.restore';
  return (await database.query<{ readonly id: string; readonly isComplete: boolean }>(sql))[0];
}

export const completeRestore = (database: Queryable, id: string) =>
  database.query('UPDATE lockholm.restore SET is_complete = true WHERE id = $1', [id]);

const recordRestore = (database: Queryable, id: string) =>
  database.query(
    'INSERT INTO lockholm.restore VALUES (true, $1, false) ON CONFLICT (only_row) DO UPDATE SET id = $1, is_complete = false',
    [id],
  );

/** Copies all rows of a cut into an empty database, atomically. The change feed begins at the cut's position. */
export const loadRows = (database: Database, cut: StoreCut, restore: string): Promise<void> =>
  database.transaction(async (transaction) => {
    await transaction.query(LOCK_HEAD);
    await requireEmpty(transaction, database.name);
    for (let page = await cut.next(); page.length > 0; page = await cut.next())
      await transaction.query(
        INSERT_ROWS,
        COLUMNS.map((name) => page.map((row) => row[name])),
      );
    await transaction.query('UPDATE lockholm.head SET position = $1, pruned = $1', [cut.position]);
    await recordRestore(transaction, restore);
  });

/** Marks a database as restored, and empties some tables. Rejects with StoreError if it is empty or a node runs. */
export const markRestored = (
  database: Database,
  restore: string,
  emptied: readonly TableName[],
): Promise<void> =>
  database.transaction(async (transaction) => {
    await transaction.query(LOCK_HEAD);
    const refuse = (why: string) =>
      new StoreError('conflict', `database ${database.name} ${why}. Nothing was changed`);
    if (!(await hasData(transaction))) throw refuse('is empty: leave out --in-place to fill it');
    const nodes = await transaction.query<Row & { readonly now: number }>(
      `SELECT tbl AS "table", id, version::float8, content, mac, (extract(epoch FROM clock_timestamp()) * 1000)::float8 AS now
       FROM lockholm.stored_row WHERE tbl = $1`,
      [nodeTable.name],
    );
    if (nodes.some((row) => isAlive(decodeRow<NodeRecord>(row).value, row.now)))
      throw refuse('has running nodes: stop them all, and wait ten seconds');
    await transaction.query('DELETE FROM lockholm.stored_row WHERE tbl = ANY ($1)', [emptied]);
    // A node that is only frozen has seen a mark that is now gone, so it stops.
    await transaction.query('DELETE FROM lockholm.commit_mark');
    await transaction.query(
      `WITH head AS (UPDATE lockholm.head SET mark = gen_random_uuid(), lost = '{}', accepted = accepted + 1
         RETURNING mark, position)
       INSERT INTO lockholm.commit_mark SELECT mark, position, '[]' FROM head`,
    );
    await recordRestore(transaction, restore);
  });
