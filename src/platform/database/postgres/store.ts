/** A store in PostgreSQL, for several nodes. Format: docs/formats/store-postgres.md. */
import { randomUUID } from 'node:crypto';
import { checkChange, checkId, checkLimit, checkPosition, checkPrefix, checkTable } from '../check.ts';
import {
  type AccountUsage,
  type ChangeEntry,
  KEEP_CHANGES,
  type Row,
  type RowRef,
  type ScanOptions,
  type Store,
  type StoreChange,
  StoreError,
  type TableName,
} from '../contract.ts';
import { accountRange, usageSql } from '../ledger-sql.ts';
import { prefixEnd } from '../prefix.ts';
import { newestSchema } from '../sqlite/migrate.ts';
import type { PostgresAddress } from './address.ts';
import { CommitQueue, type Outcome } from './commits.ts';
import { openCut, type PostgresCut } from './cut.ts';
import { Database, type Queryable } from './database.ts';
import { type CommitMark, Gate, readGateHead } from './gate.ts';
import { ensureSchema, readSchema } from './migrate.ts';

interface Head extends CommitMark {
  readonly pruned: string;
  readonly schema: number;
}

interface NoRow {
  readonly version: null;
}

const ROWS = 'SELECT tbl AS "table", id, version::float8, content, mac FROM lockholm.stored_row';
const ROW_WITH_HEAD = `SELECT position, mark, version::float8, content, mac FROM lockholm.checked_head($1, $2, $3)
  LEFT JOIN lockholm.stored_row ON tbl = $4 AND stored_row.id = $5`;
const ON_PRIMARY = 'lockholm.require_primary()';
const IN_PREFIX = `${ON_PRIMARY} AND tbl = $1 AND id >= $2 AND ($3::text IS NULL OR id < $3)`;
/** The join yields one row without an entry if nothing has changed, and no row if the position is out of reach. */
const CHANGES = `
  SELECT c.position, c.tbl AS "table", c.id, c.version::float8 FROM lockholm.head h
  LEFT JOIN lockholm.change c ON c.position > $1 AND c.position <= coalesce(
    (SELECT position FROM lockholm.change WHERE position > $1 ORDER BY position, n LIMIT 1 OFFSET $2),
    9223372036854775807)
  WHERE ${ON_PRIMARY} AND $1 BETWEEN h.pruned AND h.position ORDER BY c.position, c.n`;

export interface PostgresOptions {
  readonly keepChanges?: number;
  /** If the database has an older schema, this is awaited, and then the schema is read again. */
  readonly whileOlder?: () => Promise<void>;
}

/** Connects, and creates the tables in a new database. Rejects with StoreError `newer-schema`, `corrupt` or `unavailable`. */
export async function openPostgresStore(
  address: PostgresAddress,
  { keepChanges = KEEP_CHANGES, whileOlder }: PostgresOptions = {},
): Promise<PostgresStore> {
  const database = new Database(address);
  try {
    await ensureSchema(database);
    while (whileOlder !== undefined && (await readSchema(database)) < newestSchema()) await whileOlder();
    const [schema, needed] = [await readSchema(database), newestSchema()];
    if (schema !== needed)
      throw new StoreError(
        'newer-schema',
        `database ${database.name}: it has schema ${schema}, and this node needs schema ${needed}. Run the release that the other nodes run`,
      );
    const head = await readGateHead(database);
    return new PostgresStore(database, new Gate(address, database, head), keepChanges);
  } catch (error) {
    await database.close();
    throw error;
  }
}

export class PostgresStore implements Store {
  /** The pool, for the tables that are not rows. Closing the store closes it. */
  readonly database: Database;
  /** Resolves if the database has another schema. The node must then stop. */
  readonly failed: Promise<StoreError>;
  readonly gate: Gate;
  readonly #schema = newestSchema();
  readonly #keepChanges: number;
  readonly #commits = new CommitQueue((changes) => this.#commitGroup(changes));

  constructor(database: Database, gate: Gate, keepChanges: number) {
    this.failed = database.failed;
    this.gate = gate;
    this.database = database;
    this.#keepChanges = keepChanges;
  }

  /** The row may stay in a cache, so the node must notice the loss of its commit. It is therefore read with the head. */
  async get(table: TableName, id: string): Promise<Row | undefined> {
    checkTable(table);
    checkId(id);
    const values = [...this.#expectedHead(), table, id];
    const found = only(await this.database.query<CommitMark & (Row | NoRow)>(ROW_WITH_HEAD, values));
    this.gate.see(found);
    if (found.version === null) return undefined;
    return { table, id, version: found.version, content: found.content, mac: found.mac };
  }

  async getTogether(refs: readonly RowRef[]) {
    for (const { table, id } of refs) {
      checkTable(table);
      checkId(id);
    }
    return this.database.query<Row>(
      `${ROWS} JOIN unnest($1::text[], $2::text[]) WITH ORDINALITY AS wanted (tbl, id, n) USING (tbl, id)
       WHERE ${ON_PRIMARY} ORDER BY n`,
      [refs.map(({ table }) => table), refs.map(({ id }) => id)],
    );
  }

  async scan(table: TableName, prefix: string, { after = '', limit }: ScanOptions) {
    checkTable(table);
    checkPrefix(prefix);
    checkPrefix(after);
    checkLimit(limit);
    const values = [table, prefix, prefixEnd(prefix), after, limit];
    return this.database.query<Row>(`${ROWS} WHERE ${IN_PREFIX} AND id > $4 ORDER BY id LIMIT $5`, values);
  }

  async count(table: TableName, prefix: string) {
    checkTable(table);
    checkPrefix(prefix);
    const sql = `SELECT count(*) FROM lockholm.stored_row WHERE ${IN_PREFIX}`;
    return Number(
      only(await this.database.query<{ count: string }>(sql, [table, prefix, prefixEnd(prefix)])).count,
    );
  }

  usage(account?: string) {
    return this.database.query<AccountUsage>(usageSql('lockholm.ledger', ON_PRIMARY), accountRange(account));
  }

  async commit(change: StoreChange) {
    checkChange(change);
    return this.#commits.commit(change);
  }

  async changes(position: string, limit: number) {
    checkPosition(position);
    checkLimit(limit);
    const found = await this.database.query<ChangeEntry | { id: null }>(CHANGES, [position, limit - 1]);
    if (found.length === 0)
      throw new StoreError('pruned', `the change feed does not reach position ${position}`);
    return found.filter((entry) => entry.id !== null);
  }

  /** Like a commit, this also checks the schema, and that the database is the primary and has lost nothing. */
  async position() {
    return (await this.#readHead(this.database)).position;
  }

  /** Deleted rows stay in PostgreSQL's write-ahead log, its replicas and its backups. */
  async erase() {
    return 'pending' as const;
  }

  cut(): Promise<PostgresCut> {
    return this.#commits.between(async () => {
      // A statement that fails ends its transaction.
      const transaction = await this.database.begin('REPEATABLE READ READ ONLY');
      return openCut(transaction, await this.#readHead(transaction));
    });
  }

  /** Whether the database has standbys, and commits wait for none of them. */
  async isReplicationAsynchronous(): Promise<boolean> {
    const sql = "SELECT FROM pg_stat_replication WHERE current_setting('synchronous_standby_names') = ''";
    return (await this.database.query(sql)).length > 0;
  }

  /** Reads the database's clock, in milliseconds since the epoch. */
  async now(): Promise<number> {
    const sql = 'SELECT floor(extract(epoch FROM clock_timestamp()) * 1000)::float8 AS now';
    return only(await this.database.query<{ now: number }>(sql, [])).now;
  }

  close(): Promise<void> {
    return this.#commits.between(() => this.database.close());
  }

  async #readHead(database: Queryable): Promise<Head> {
    const sql = 'SELECT position, mark, pruned, schema FROM lockholm.checked_head($1, $2, $3)';
    return this.gate.see(only(await database.query<Head>(sql, this.#expectedHead())));
  }

  /** If the answer is lost, the pool sends the statement again, and the database finds the group by its mark. */
  async #commitGroup(changes: string): Promise<readonly Outcome[]> {
    const mark = randomUUID();
    const found = await this.database.query<CommitMark & { outcomes: Outcome[] }>(
      'SELECT * FROM lockholm.commit_group($1, $2, $3, $4, $5, $6) WHERE lockholm.require_opening($7)',
      () => [...this.#expectedHead(), mark, changes, this.#keepChanges, this.gate.opening],
    );
    return this.gate.see(only(found)).outcomes;
  }

  #expectedHead(): readonly unknown[] {
    const { seen } = this.gate;
    return [this.#schema, seen?.position, seen?.mark];
  }
}

function only<T>([row]: readonly T[]): T {
  if (row === undefined) throw new StoreError('unavailable', 'the database returned no row');
  return row;
}
