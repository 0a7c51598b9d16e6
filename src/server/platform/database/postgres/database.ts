/**
 * The pool of connections to PostgreSQL. Nothing may depend on session state, such as `SET`, `LISTEN` or
 * session locks, because PgBouncer gives each transaction another connection.
 *
 * Frequent statements are prepared, which saves parsing and planning them. A pooler that does not follow
 * prepared statements makes the database refuse one as unknown or as a duplicate, before it runs. The pool
 * then sends it again as text, and prepares no more. A name is derived from its text, so another client's
 * statement of that name is the same.
 */
import { hash } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import pg from 'pg';
import { TrustMaterial } from '../../../../base/files/trust/material.ts';
import { DATABASE_WAIT_MS, StoreError } from '../contract.ts';
import { describeAddress, type PostgresAddress, tlsOptions, trustSourcesOf } from './address.ts';
import { diagnose } from './failures.ts';

const CONNECTIONS = 10;
const RETRY_MS = 100;
const TRANSACTION_STATEMENT_MS = 60_000;

export interface Prepared {
  readonly name: string;
  readonly text: string;
}

/**
 * Names a statement after the first function that it calls. Its plan MUST NOT depend on the size of a table.
 */
export const prepare = (text: string): Prepared => ({
  name: `${/lockholm\.\w{1,30}/.exec(text)} ${hash('sha256', text).slice(0, 16)}`,
  text,
});

export interface Queryable {
  /**
   * Returns the statement's rows, with `bigint` as a string and `bytea` as a Buffer. Rejects with StoreError.
   */
  query<T>(sql: string, values?: readonly unknown[]): Promise<T[]>;
}

export interface Transaction extends Queryable {
  /** Rejects with `unavailable` if the outcome is unknown. */
  commit(): Promise<void>;
  /** Does nothing if the transaction has ended. Never rejects. */
  rollback(): Promise<void>;
}

export class Database implements Queryable {
  /** The URL without its password. */
  readonly name: string;
  /** Resolves if the database has another schema. Every later statement fails with this error. */
  readonly failed: Promise<StoreError>;
  /** Called when the gate refuses a statement. Statements wait until it resolves. It MUST NOT reject. */
  onGated: (() => Promise<void>) | undefined;
  #checking: Promise<void> | undefined;
  readonly #fail: (error: StoreError) => void;
  readonly #pool: pg.Pool;
  readonly #trust: readonly TrustMaterial<unknown>[];
  readonly #busy = new Set<pg.PoolClient>();
  #failure: StoreError | undefined;
  #closing: Promise<void> | undefined;
  #mayPrepare = true;

  /** Connects on first use. Throws if a certificate's file cannot be read. */
  constructor(address: PostgresAddress) {
    const { host, port, database, user, password } = address;
    this.name = describeAddress(address);
    ({ promise: this.failed, resolve: this.#fail } = Promise.withResolvers<StoreError>());
    const sources = trustSourcesOf(address);
    const ca = sources.ca && new TrustMaterial(sources.ca);
    const client = sources.client && new TrustMaterial(sources.client);
    this.#trust = [ca, client].filter((each) => each !== undefined);
    const ssl = () => tlsOptions(address, ca?.current, client?.current);
    // In this case `ssl` throws, and no caller gets an object to close.
    if (this.#trust.some(({ rejection }) => rejection !== undefined))
      for (const each of this.#trust) each.close();
    this.#pool = new pg.Pool({
      host,
      port,
      database,
      user,
      password,
      ssl: ssl(),
      application_name: 'lockholm',
      max: CONNECTIONS,
      connectionTimeoutMillis: DATABASE_WAIT_MS,
      keepAlive: true,
      keepAliveInitialDelayMillis: 10_000,
    });
    // The pool reads its options for each new connection.
    for (const each of this.#trust) each.follow(() => Object.assign(this.#pool.options, { ssl: ssl() }));
    // A broken connection fails its statement and leaves the pool. Without listeners it would also end the
    // process.
    this.#pool.on('error', ignore).on('connect', (client) => client.on('error', ignore));
  }

  /**
   * Runs one statement in a transaction of its own. If the connection fails, the statement is sent again
   * until `waitMs` have passed, so it MUST be safe to run twice. If `values` is a function, it is called for
   * each attempt.
   */
  query<T>(
    sql: string | Prepared,
    values: readonly unknown[] | (() => readonly unknown[]) = [],
    waitMs = DATABASE_WAIT_MS,
  ): Promise<T[]> {
    return this.#retry(waitMs, async (client, remainingMs) => {
      const statement = typeof sql === 'string' || this.#mayPrepare ? sql : sql.text;
      const rows = await send<T>(
        client,
        statement,
        typeof values === 'function' ? values() : values,
        remainingMs,
      );
      this.#release(client, false);
      return rows;
    });
  }

  /**
   * Begins a transaction, which the caller MUST end. Its statements are not retried. A node can freeze
   * between them, so do not take locks that calls need.
   */
  begin(mode: 'READ COMMITTED' | 'REPEATABLE READ READ ONLY' = 'READ COMMITTED'): Promise<Transaction> {
    return this.#retry(DATABASE_WAIT_MS, async (client, remainingMs) => {
      await send(client, `BEGIN ISOLATION LEVEL ${mode}`, [], remainingMs);
      return this.#transactionOn(client);
    });
  }

  /** Runs `work` in a transaction, and commits unless it rejects. See `begin`. */
  async transaction<T>(work: (transaction: Queryable) => Promise<T>): Promise<T> {
    const transaction = await this.begin();
    try {
      const result = await work(transaction);
      await transaction.commit();
      return result;
    } finally {
      await transaction.rollback();
    }
  }

  /** Fails the statements in progress. */
  close(): Promise<void> {
    this.#failure ??= new StoreError('unavailable', 'the store is closed');
    for (const client of this.#busy) this.#release(client, true);
    for (const each of this.#trust) each.close();
    this.#closing ??= this.#pool.end();
    return this.#closing;
  }

  #transactionOn(client: pg.PoolClient): Transaction {
    let isOpen = true;
    const end = (destroy: boolean) => {
      if (isOpen) this.#release(client, destroy);
      isOpen = false;
    };
    const query = async <T>(sql: string, values: readonly unknown[] = []) => {
      if (!isOpen) throw new StoreError('unavailable', 'the transaction has ended');
      try {
        return await send<T>(client, sql, values, TRANSACTION_STATEMENT_MS);
      } catch (cause) {
        end(true);
        throw this.#diagnose(cause).error;
      }
    };
    const finish = (sql: string) => query(sql).then(() => end(false));
    return { query, commit: () => finish('COMMIT'), rollback: () => finish('ROLLBACK').catch(ignore) };
  }

  /** `attempt` keeps the connection if it succeeds. After a failure the connection is closed. */
  async #retry<T>(waitMs: number, attempt: (client: pg.PoolClient, ms: number) => Promise<T>): Promise<T> {
    const deadline = performance.now() + waitMs;
    const remaining = () => Math.ceil(deadline - performance.now());
    for (let isInDoubt = false; ; ) {
      if (this.#checking) await this.#waitForCheck(this.#checking, remaining());
      if (this.#failure) throw this.#failure;
      let client: pg.PoolClient | undefined;
      try {
        client = await this.#pool.connect();
        this.#busy.add(client);
        if (this.#failure) throw this.#failure;
        return await attempt(client, Math.max(remaining(), RETRY_MS));
      } catch (cause) {
        if (client) this.#release(client, true);
        const { error, kind } = this.#diagnose(cause);
        // An earlier attempt may have been applied, so `full` would promise too much.
        if (isInDoubt && error.code === 'full') throw new StoreError('unavailable', error.message);
        if (kind === 'unprepared' && remaining() > 0) continue;
        if (kind === 'gated' && this.#checking && remaining() > 0) continue;
        if (kind !== 'transient' || remaining() < 2 * RETRY_MS) throw error;
        isInDoubt ||= client !== undefined;
      }
      await delay(RETRY_MS);
    }
  }

  async #waitForCheck(checking: Promise<void>, ms: number): Promise<void> {
    const late = Promise.withResolvers<never>();
    const message = `database ${this.name}: this node is checking that it has lost nothing`;
    using _ = setTimeout(() => late.reject(new StoreError('unavailable', message)), Math.max(ms, 1));
    await Promise.race([checking, late.promise]);
  }

  #diagnose(cause: unknown): ReturnType<typeof diagnose> {
    if (this.#failure) return { error: this.#failure, kind: 'fatal' };
    const found = diagnose(cause, this.name);
    if (found.kind === 'unprepared') this.#mayPrepare = false;
    if (found.kind === 'gated')
      this.#checking ??= this.onGated?.().finally(() => {
        this.#checking = undefined;
      });
    if (found.kind === 'fatal') {
      this.#failure = found.error;
      this.#fail(found.error);
    }
    return found;
  }

  #release(client: pg.PoolClient, destroy: boolean): void {
    if (this.#busy.delete(client)) client.release(destroy);
  }
}

function send<T>(
  client: pg.PoolClient,
  sql: string | Prepared,
  values: readonly unknown[],
  ms: number,
): Promise<T[]> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new Error('it did not answer in time')), ms);
    const statement = typeof sql === 'string' ? { text: sql } : sql;
    client.query({ ...statement, values: values as unknown[] }, (error, result) => {
      clearTimeout(timer);
      if (error) reject(error);
      else resolve(result.rows as T[]);
    });
  });
}

const ignore = (): void => undefined;
