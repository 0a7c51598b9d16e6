/**
 * The gate keeps all nodes away from a database that may have lost commits:
 * docs/internals/formats/store-postgres.md, "The gate".
 *
 * After a failover, a node that has seen none of the lost commits would write on, and the lost ones could
 * then never be put back. So the head records the start of the database's server, and every statement fails
 * while that differs. A node then enters the gate: it locks the head, and opens the gate for its own
 * transaction only. There it compares, and may repair. The result is atomic, so a kill or a second failover
 * leaves the gate closed and nothing changed.
 */
import { type Row, StoreError, type TableName } from '../contract.ts';
import type { PostgresAddress } from './address.ts';
import { Database, type Queryable } from './database.ts';

/** Identifies a group of commits. */
export interface CommitMark {
  readonly position: string;
  readonly mark: string;
}

/** The last commit that a node or a host has seen. */
export interface SeenCommit extends CommitMark {
  /** The id of the database, and how many losses it had accepted. */
  readonly id: string;
  readonly accepted: number;
}

/**
 * A time from which the journal may lack events. Gaps are counted from 1, and times are milliseconds since
 * the epoch.
 */
export interface PendingGap {
  readonly number: number;
  readonly from: number;
  readonly to: number;
  readonly isRolledForward: boolean;
  /**
   * The hash of a point that the repository continues after, although the database lacks some of its events.
   */
  readonly leaves?: string | undefined;
}

export interface GateHead extends SeenCommit {
  readonly isOpen: boolean;
  readonly pruned: string;
  readonly schema: number;
  /** Counts the times that the gate has opened. */
  readonly opening: number;
  /** A gap that no node has journalled yet. It is not verified. */
  readonly gap: (PendingGap & { readonly mac: string }) | null;
}

/** A transaction for which the gate is open. `head` is from before that. */
export interface InsideGate extends Queryable {
  readonly head: GateHead;
}

const HEAD = `SELECT lockholm.is_open(head) AS "isOpen", id, accepted, position, mark, pruned, schema, opening, gap
  FROM lockholm.head`;
const OPEN =
  'UPDATE lockholm.head SET opened_on = pg_postmaster_start_time(), opened_as = current_database()';
const LACKS = `SELECT NOT EXISTS (SELECT FROM lockholm.commit_mark WHERE mark = $2) AS lacks
  FROM lockholm.head WHERE lockholm.require_primary() AND $1 >= pruned`;
const LINE = /^([0-9a-f-]{36}) (\d{10}) (\d{18}) ([0-9a-f-]{36})\n$/;

export async function readGateHead(database: Queryable, lock = ''): Promise<GateHead> {
  const [head] = await database.query<GateHead>(`${HEAD} ${lock}`);
  if (head === undefined) throw new StoreError('corrupt', 'the table lockholm.head is empty');
  return head;
}

/** Closes the gate for all nodes. Inside the gate, this keeps it closed when the transaction commits. */
export const closeGate = (database: Queryable) => database.query('UPDATE lockholm.head SET opened_on = NULL');

/** Returns undefined if the commit is too old to tell. One from before an accepted loss is not missed. */
export async function lacksCommit(
  database: Queryable,
  { id, accepted }: Pick<SeenCommit, 'id' | 'accepted'>,
  seen: SeenCommit,
): Promise<boolean | undefined> {
  if (seen.id !== id || seen.accepted < accepted) return false;
  return (await database.query<{ lacks: boolean }>(LACKS, [seen.position, seen.mark]))[0]?.lacks;
}

/** Returns the first rows of a table, or the one with this id. They are not verified. */
export const readRows = (database: Queryable, table: TableName, id?: string): Promise<Row[]> =>
  database.query<Row>(
    `SELECT tbl AS "table", id, version::float8, content, mac FROM lockholm.stored_row
     WHERE tbl = $1 AND ($2::text IS NULL OR id = $2) LIMIT 1000`,
    [table, id],
  );

/** One node's side of the gate. */
export class Gate {
  /** The last commit that this node has seen. It cannot continue if the database loses it. */
  #seen: CommitMark | undefined;
  #passed: GateHead;
  readonly #address: PostgresAddress;
  readonly #database: Database;

  constructor(address: PostgresAddress, database: Database, head: GateHead) {
    [this.#address, this.#database, this.#passed] = [address, database, head];
  }

  /** The last opening that this node has checked. */
  get opening(): number {
    return this.#passed.opening;
  }

  get seen(): SeenCommit | undefined {
    const { id, accepted } = this.#passed;
    return this.#seen && { id, accepted, ...this.#seen };
  }

  see<T extends CommitMark>(found: T): T {
    const { position, mark } = found;
    if (this.#seen === undefined || BigInt(position) > BigInt(this.#seen.position))
      this.#seen = { position, mark };
    return found;
  }

  /** Lets this node write again, after it has compared the database that has this head. */
  pass(head: GateHead): void {
    this.#passed = head;
  }

  /** Returns a pool whose statements do not wait for the check of this node. The caller MUST close it. */
  connect(): Database {
    return new Database(this.#address);
  }

  /** The last commit that this node has seen, as a line for the hosts of HSMs and volumes. */
  get lastLine(): string {
    const { id = '', accepted = 0, position = '', mark = '' } = this.seen ?? {};
    return `${id} ${String(accepted).padStart(10, '0')} ${position.padStart(18, '0')} ${mark}\n`;
  }

  /**
   * Whether the database lacks the commit in some node's `lastLine`; undefined if it is too old. Rejects with
   * StoreError.
   */
  async lacks(line: string): Promise<boolean | undefined> {
    const [, id = '', accepted, position = '', mark = ''] = LINE.exec(line) ?? [];
    return lacksCommit(this.#database, this.#passed, { id, accepted: Number(accepted), position, mark });
  }
}

/**
 * Runs `work` on one state of the database, without a lock. Resolves with undefined instead if the gate is
 * closed.
 */
export async function inspectIfOpen<T>(database: Database, work: (inside: InsideGate) => Promise<T>) {
  const { query, rollback } = await database.begin('REPEATABLE READ READ ONLY');
  await using _ = { [Symbol.asyncDispose]: rollback };
  const head = await readGateHead({ query });
  return head.isOpen ? await work({ query, head }) : undefined;
}

/** Runs `work` inside the gate, which is open afterwards unless `work` rejects or calls `closeGate`. */
export const enterGate = <T>(database: Database, work: (inside: InsideGate) => Promise<T>): Promise<T> =>
  database.transaction(async ({ query }) => {
    await query('SELECT lockholm.require_durability()');
    const head = await readGateHead({ query }, 'FOR UPDATE');
    await query(OPEN);
    return work({ query, head });
  });
