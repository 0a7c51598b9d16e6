/**
 * Remembers the last commit that a node has seen, so that its loss is detected, and records a loss in the database, so
 * that all nodes refuse it. Format: docs/formats/store-postgres.md, "Lost commits".
 */
import { closeSync, constants, openSync, readFileSync, writeSync } from 'node:fs';
import { StoreError, type TableName } from '../contract.ts';
import type { PostgresAddress } from './address.ts';
import { Database } from './database.ts';

/** Identifies a group of commits. */
export interface CommitMark {
  readonly position: string;
  readonly mark: string;
}

/** Identifies a database, and counts the losses that its operator has accepted. */
interface History {
  readonly id: string;
  readonly accepted: number;
}

export interface CommitWatchOptions {
  /** The file in which the last commit outlasts the process. */
  readonly file?: string;
  /** The mark of a lost commit that the operator accepts. That is refused if the custodians' table has a row. */
  readonly acceptLoss?: { readonly mark: string; readonly custodians: TableName } | undefined;
}

const LINE = /^([0-9a-f-]{36}) (\d{10}) (\d{18}) ([0-9a-f-]{36})\n$/;
const NAMED = /lacks commit ([0-9a-f-]{36}), which this node/;

const ACCEPT = `UPDATE lockholm.head SET lost = '{}', accepted = accepted + 1, unrecorded = unrecorded || lost
  WHERE $1::uuid = ANY (lost) AND NOT EXISTS (SELECT FROM lockholm.stored_row WHERE tbl = $2)`;
const STILL_LOST = 'SELECT FROM lockholm.head WHERE $1::uuid = ANY (lost)';
const NEEDS_CUSTODIANS =
  'has custodians, so --accept-lost-commit is refused: the loss may bring back revoked rights. ' +
  'Run lockholm backup restore, with --in-place to keep this database, and have them approve the promotion ' +
  '(docs/operate/several-nodes.md). Nothing was changed';
/** A node that slept through an acceptance reports a loss that the operator already knows. */
const RECORD = `UPDATE lockholm.head SET lost = lost || $3::uuid
  WHERE id = $1 AND accepted <= $2 AND $3 <> ALL (lost) AND NOT EXISTS (SELECT FROM lockholm.commit_mark WHERE mark = $3)`;

const LACKS = `SELECT NOT EXISTS (SELECT FROM lockholm.commit_mark WHERE mark = $2) AS lacks
  FROM lockholm.head WHERE lockholm.require_primary() AND $1 >= pruned`;

export class CommitWatch {
  /** Resolves like `Database.failed`, but only after a loss was recorded. */
  readonly failed: Promise<StoreError>;
  readonly #database: Database;
  readonly #history: History;
  #seen: CommitMark | undefined;
  #file: number | undefined;
  #recording: Promise<void> | undefined;

  private constructor(
    database: Database,
    address: PostgresAddress,
    history: History,
    file: string | undefined,
  ) {
    this.#database = database;
    this.#history = history;
    if (file !== undefined) this.#load(file);
    this.failed = database.failed.then(async (error) => {
      if (error.code === 'corrupt') this.#recording = this.#record(address, error);
      await this.#recording;
      return error;
    });
  }

  /** Rejects with StoreError, or if the file cannot be opened. */
  static async open(database: Database, address: PostgresAddress, { file, acceptLoss }: CommitWatchOptions) {
    if (acceptLoss) {
      await database.query(ACCEPT, [acceptLoss.mark, acceptLoss.custodians]);
      if ((await database.query(STILL_LOST, [acceptLoss.mark])).length > 0)
        throw new StoreError('corrupt', `database ${database.name} ${NEEDS_CUSTODIANS}`);
    }
    const [history = { id: '', accepted: 0 }] = await database.query<History>(
      'SELECT id, accepted FROM lockholm.head WHERE lockholm.require_primary()',
    );
    return new CommitWatch(database, address, history, file);
  }

  /** The last commit that this node has seen. The database must never lose it. */
  get seen(): CommitMark | undefined {
    return this.#seen;
  }

  /** The last commit that this node has seen, as a line of fixed length. */
  get lastLine(): string {
    const { id, accepted } = this.#history;
    const { position = '', mark = '' } = this.#seen ?? {};
    return `${id} ${String(accepted).padStart(10, '0')} ${position.padStart(18, '0')} ${mark}\n`;
  }

  /** Whether the database lacks the commit in some node's `lastLine`; undefined if it is too old. Rejects with StoreError. */
  async lacks(line: string): Promise<boolean | undefined> {
    const seen = this.#parse(line);
    if (seen === undefined) return false;
    return (await this.#database.query<{ lacks: boolean }>(LACKS, [seen.position, seen.mark]))[0]?.lacks;
  }

  see<T extends CommitMark>(found: T): T {
    if (this.#seen !== undefined && BigInt(found.position) <= BigInt(this.#seen.position)) return found;
    this.#seen = found;
    this.#save();
    return found;
  }

  async close(): Promise<void> {
    await this.#recording;
    if (this.#file !== undefined) closeSync(this.#file);
    this.#file = undefined;
  }

  #load(path: string): void {
    this.#file = openSync(path, constants.O_RDWR | constants.O_CREAT, 0o600);
    this.#seen = this.#parse(readFileSync(this.#file, 'latin1'));
  }

  /** Ignores a line that is damaged, belongs to another database, or is older than the last accepted loss. */
  #parse(line: string): CommitMark | undefined {
    const [, id, accepted, position = '', mark = ''] = LINE.exec(line) ?? [];
    const applies = id === this.#history.id && Number(accepted) >= this.#history.accepted;
    return applies ? { position: String(BigInt(position)), mark } : undefined;
  }

  /** The line has a fixed length and is not synced, so this costs one system call. */
  #save(): void {
    if (this.#file === undefined) return;
    try {
      writeSync(this.#file, this.lastLine, 0);
    } catch {
      // A node must keep serving if its own disk fails.
    }
  }

  /** The failed pool refuses all statements, so this uses another. If it fails, the next start finds the loss again. */
  async #record(address: PostgresAddress, { message }: StoreError): Promise<void> {
    if (this.#seen === undefined) return;
    // The operator accepts the commit that the error names. A repeated statement names an older one than `seen`.
    const named = NAMED.exec(message)?.[1] ?? this.#seen.mark;
    const { id, accepted } = this.#history;
    try {
      await using closing = new AsyncDisposableStack();
      const database = closing.adopt(new Database(address), (open) => open.close());
      await database.query(RECORD, [id, accepted, named]);
    } catch {
      // The node stops with the error that reports the loss.
    }
  }
}
