/** Reads the PostgreSQL database from outside its nodes, as CLI commands do, without changing it. */
import type { Row, TableName } from '../contract.ts';
import type { PostgresAddress } from './address.ts';
import { Database } from './database.ts';
import { MissingTableError } from './failures.ts';

const ROWS =
  'SELECT tbl AS "table", id, version::float8, content, mac FROM lockholm.stored_row WHERE tbl = $1';

/** Returns a table's rows without checking their MACs. A database without a schema has none. */
export async function readUnverifiedPostgresTable(
  address: PostgresAddress,
  table: TableName,
): Promise<readonly Row[]> {
  const database = new Database(address);
  try {
    return await database.query<Row>(ROWS, [table]);
  } catch (error) {
    if (error instanceof MissingTableError) return [];
    throw error;
  } finally {
    await database.close();
  }
}
