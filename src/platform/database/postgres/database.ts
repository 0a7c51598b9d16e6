/**
 * The pool of connections to PostgreSQL. Nothing may depend on session state, such as `SET`, `LISTEN` or
 * session locks, because PgBouncer gives each transaction a different connection.
 *
 * Frequent statements are prepared, which saves parsing and planning them. Behind a pooler that does not
 * support prepared statements, the database refuses such a statement as unknown or as a duplicate, before
 * running it. The pool then resends the statement as text, and stops preparing statements. A statement's name
 * is derived from its text, so another client's statement with that name is identical.
 *
 * There are two timeouts. A single attempt ends after a few seconds, so that a dead connection is detected. A
 * statement is retried for `waitMs`, which on a serving node is long enough for a failover.
 */
import { hash } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { TrustMaterial } from '@lockholm/base/files/trust/material';
import { repeat } from '@lockholm/base/scheduling/repeat';
import pg from 'pg';
import { DATABASE_WAIT_MS, DatabaseDownError, StoreError } from '../contract.ts';
import { describeAddress, type PostgresAddress, tlsOptions, trustSourcesOf } from './address.ts';
import { diagnose, SilenceError } from './failures.ts';
import {
  beginSql,
  END_SILENT_BLOCKERS,
  STATEMENT_MS,
  TRANSACTION_STATEMENT_MS,
  type TransactionMode,
  withLimits,
} from './limits.ts';

const CONNECTIONS = 10;
const RETRY_MS = 100;
const CONNECT_MS = 4000;
/** A statement that has run for this long may be blocked by a session whose client has stopped responding. */
const BLOCKED_MS = 1000;
/**
 * After an attempt has timed out, a connection counts as dead if it has not answered for this long. The time
 * is slightly shorter than an attempt, because a timer can fire early by the clock of `performance.now`.
 */
const DEAD_MS = STATEMENT_MS - 50;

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

/** A connection pool that retries statements through outages and failovers. */
export class Database implements Queryable {
  /** The URL without its password. */
  readonly name: string;
  /**
   * Resolves if the database turns out to have a different schema. Every later statement fails with this
   * error.
   */
  readonly failed: Promise<StoreError>;
  /**
   * Called when a statement is refused because the database may have lost commits, as after a failover
   * (gate.ts). The callback checks for such a loss. Statements wait until the callback resolves. It MUST NOT
   * reject.
   */
  onGated: (() => Promise<void>) | undefined;
  /** For how many milliseconds a statement is retried. A change also applies to those in progress. */
  waitMs = DATABASE_WAIT_MS;
  /** The running call of `onGated`, if any. */
  #checking: Promise<void> | undefined;
  readonly #fail: (error: StoreError) => void;
  readonly #pool: pg.Pool;
  readonly #trust: readonly TrustMaterial<unknown>[];
  readonly #busy = new Set<pg.PoolClient>();
  /** When each connection last answered, by `performance.now`. Connections in a transaction are left out. */
  readonly #answeredAt = new Map<pg.PoolClient, number>();
  /** When each statement in progress was sent. */
  readonly #sentAt = new Map<pg.PoolClient, number>();
  readonly #stopUnblocking: () => void;
  #isUnblocking = false;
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
    // If a certificate was rejected, `ssl` throws below and the caller gets no object to close, so clean up
    // here.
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
      connectionTimeoutMillis: CONNECT_MS,
      keepAlive: true,
      keepAliveInitialDelayMillis: 10_000,
    });
    // The pool reads its options for each new connection.
    for (const each of this.#trust) each.follow(() => Object.assign(this.#pool.options, { ssl: ssl() }));
    // A broken connection fails its statement and leaves the pool. Without listeners it would also end the
    // process.
    this.#pool.on('error', ignore).on('connect', (client) => {
      this.#answeredAt.set(client, performance.now());
      client.on('error', ignore).on('end', () => this.#answeredAt.delete(client));
    });
    this.#stopUnblocking = repeat(BLOCKED_MS, () => this.#unblock());
  }

  /**
   * Runs one statement in a transaction of its own. If the connection fails, the statement is sent again
   * until `waitMs` have passed, so it MUST be safe to run twice. If `values` is a function, it is called for
   * each attempt.
   */
  query<T>(
    sql: string | Prepared,
    values: readonly unknown[] | (() => readonly unknown[]) = [],
    waitMs?: number,
  ): Promise<T[]> {
    return this.#retry(waitMs, async (client, ms) => {
      const statement = typeof sql === 'string' ? { text: sql } : this.#mayPrepare ? sql : { text: sql.text };
      const config = { ...statement, values: [...(typeof values === 'function' ? values() : values)] };
      const rows = await this.#send<T>(client, withLimits(config, this.#mayPrepare), ms);
      this.#release(client, false);
      return rows;
    });
  }

  /**
   * Begins a transaction, which the caller MUST end. Its statements are not retried. A node can freeze
   * between them and keep its locks for ten seconds, so do not take locks that API calls need.
   */
  begin(mode: TransactionMode = 'READ COMMITTED'): Promise<Transaction> {
    return this.#retry(undefined, async (client, ms) => {
      await this.#send(client, new pg.Query(beginSql(mode)), ms);
      this.#answeredAt.delete(client);
      return this.#transactionOn(client);
    });
  }

  /** Runs `work` in a transaction, and commits unless `work` rejects. The restrictions of `begin` apply. */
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

  /** Closes the pool. Statements in progress fail. */
  close(): Promise<void> {
    this.#failure ??= new StoreError('unavailable', 'the store is closed');
    this.#stopUnblocking();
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
        const statement = new pg.Query({ text: sql, values: [...values] });
        return await this.#send<T>(client, statement, TRANSACTION_STATEMENT_MS);
      } catch (cause) {
        end(true);
        throw this.#diagnose(cause).error;
      }
    };
    const finish = (sql: string) => query(sql).then(() => end(false));
    return { query, commit: () => finish('COMMIT'), rollback: () => finish('ROLLBACK').catch(ignore) };
  }

  /**
   * Runs `attempt` on a pooled connection, and retries transient failures. A successful attempt is
   * responsible for releasing its connection. After a failure, the connection is closed.
   */
  async #retry<T>(
    waitMs: number | undefined,
    attempt: (client: pg.PoolClient, ms: number) => Promise<T>,
  ): Promise<T> {
    const began = performance.now();
    const remaining = () => Math.ceil(began + (waitMs ?? this.waitMs) - performance.now());
    // Whether a failed attempt may have been applied.
    let isInDoubt = false;
    for (;;) {
      if (this.#checking) await this.#waitForCheck(this.#checking, remaining());
      if (this.#failure) throw this.#failure;
      let client: pg.PoolClient | undefined;
      try {
        client = await this.#pool.connect();
        this.#busy.add(client);
        if (this.#failure) throw this.#failure;
        return await attempt(client, Math.min(Math.max(remaining(), RETRY_MS), STATEMENT_MS));
      } catch (cause) {
        this.#closeFailedConnections(client, cause);
        if (this.#planRetry(cause, isInDoubt, remaining) === 'immediately') continue;
        isInDoubt ||= client !== undefined;
      }
      await delay(RETRY_MS);
    }
  }

  /** Closes the connection of a failed attempt. After a timeout, it also closes the other silent ones. */
  #closeFailedConnections(client: pg.PoolClient | undefined, cause: unknown): void {
    if (client) this.#release(client, true);
    if (cause instanceof SilenceError) this.#dropSilentConnections();
  }

  /**
   * Returns when to repeat a failed attempt. A statement that the database refused before running it is
   * repeated immediately. Throws StoreError if the failure is permanent, or if too little time remains.
   */
  #planRetry(cause: unknown, isInDoubt: boolean, remainingMs: () => number): 'immediately' | 'after-delay' {
    const { error, kind } = this.#diagnose(cause);
    // Report `unavailable` instead. `full` would imply that nothing was written, but an earlier attempt may
    // have been applied.
    if (isInDoubt && error.code === 'full') throw new StoreError('unavailable', error.message);
    if (kind === 'unprepared' && remainingMs() > 0) return 'immediately';
    if (kind === 'gated' && this.#checking && remainingMs() > 0) return 'immediately';
    if (kind !== 'transient' || remainingMs() < 2 * RETRY_MS) throw error;
    return 'after-delay';
  }

  async #waitForCheck(checking: Promise<void>, ms: number): Promise<void> {
    const late = Promise.withResolvers<never>();
    const message = `database ${this.name}: this node is checking that it has lost nothing`;
    using _ = setTimeout(() => late.reject(new DatabaseDownError('unavailable', message)), Math.max(ms, 1));
    await Promise.race([checking, late.promise]);
  }

  /**
   * Closes the connections that have not answered recently. If the database's machine has vanished, each of
   * them would waste another attempt.
   */
  #dropSilentConnections(): void {
    const since = performance.now() - DEAD_MS;
    for (const [client, at] of this.#answeredAt) if (at <= since) client.connection.stream.destroy();
  }

  /** If a statement has waited long, ends the sessions of unresponsive nodes that block it. */
  async #unblock(): Promise<void> {
    const since = performance.now() - BLOCKED_MS;
    if (this.#isUnblocking || !this.#sentAt.values().some((at) => at <= since)) return;
    this.#isUnblocking = true;
    await this.query(END_SILENT_BLOCKERS, [], STATEMENT_MS).catch(ignore);
    this.#isUnblocking = false;
  }

  #send<T>(client: pg.PoolClient, query: pg.Query, ms: number): Promise<T[]> {
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => reject(new SilenceError('it did not answer in time')), ms);
      this.#sentAt.set(client, performance.now());
      query.on('error', (error) => {
        clearTimeout(timer);
        reject(error);
      });
      query.on('end', (results) => {
        clearTimeout(timer);
        this.#sentAt.delete(client);
        // The driver returns a list if several statements have run.
        resolve(([results].flat().at(-1)?.rows ?? []) as T[]);
      });
      client.query(query);
    });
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
    if (!this.#busy.delete(client)) return;
    this.#sentAt.delete(client);
    if (destroy) this.#answeredAt.delete(client);
    else this.#answeredAt.set(client, performance.now());
    client.release(destroy);
  }
}

const ignore = (): void => undefined;
