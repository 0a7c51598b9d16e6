/**
 * Rolls a high-availability cluster's database forward to the newest recovery point in its backup repository,
 * after a failover has lost commits. It runs in the transaction that holds the *gate*, which blocks other
 * nodes from the database (reconciler.ts).
 *
 * The database's state lies between two recovery points. The later recovery points contain every row that has
 * changed since the first of the two, and the rest of the audit log. Applying them therefore gives exactly
 * the state of the newest recovery point, unless the database has changes that they lack. That is checked
 * while they are applied. Every recovery point is authenticated, and is chained to the next by its hash.
 */
import { hash } from 'node:crypto';
import { eventAt } from '@lockholm/audit-tree/history/history';
import { bundlesInDatabase } from '@lockholm/audit-tree/tree/bundle-store';
import { entryTime } from '@lockholm/audit-verifier/log/entry';
import { BackupError, ignoreDamage } from '@lockholm/backup/errors';
import type { SealedSource } from '@lockholm/backup/readers';
import {
  type Archive,
  copyName,
  entriesOfRecord,
  hasPoint,
  openAuthentic,
  POSITION_LEAP,
  pointName,
  type RecoveryPoint,
  type Repository,
  readCopy,
  readRecords,
  rowOfRecord,
  unnumberedIn,
} from '@lockholm/backup/readers';
import { TILES_FOLDER } from '@lockholm/base/files/data-files';
import type { EncodedEvent } from '@lockholm/platform/audit/contract';
import { isRowsChanged } from '@lockholm/platform/audit/fresh-rows/entries';
import {
  type Extension,
  extendLog,
  type LogParts,
  type StoredHead,
} from '@lockholm/platform/audit/journal/head';
import type { LogSnapshot } from '@lockholm/platform/audit/journal/transfer';
import { type Bundle, bundleTable } from '@lockholm/platform/audit/tree-rows';
import { type Row, StoreError } from '@lockholm/platform/database/contract';
import type { InsideGate } from '@lockholm/platform/database/postgres/failover';
import { replaceRows } from '@lockholm/platform/database/postgres/failover';
import { decodeRow } from '@lockholm/platform/database/row-content';
import type { Tables } from '@lockholm/platform/database/table';

export interface RollParts {
  readonly inside: InsideGate;
  readonly repository: Repository;
  readonly path: string;
  /** The newest recovery point. The caller MUST have authenticated it. */
  readonly newest: Archive<RecoveryPoint>;
  readonly source: SealedSource;
  readonly tables: Tables;
  readonly log: LogParts;
  /** The audit log before the roll forward. */
  readonly journal: LogSnapshot;
}

/** The recovery points that the database lacks. `base` is the last one that it has. */
export interface MissedRecoveryPoints {
  readonly base: RecoveryPoint;
  readonly points: readonly Archive<RecoveryPoint>[];
}

const PAGE_ROWS = 500;

const cannot = (why: string): BackupError => new BackupError('behind', why);
/** The database has changes that the repository lacks, and also lacks some of its recovery points. */
export class DivergedError extends BackupError {
  constructor() {
    super('behind', 'the database has changes that the repository lacks');
  }
}

/** Returns the recovery points that the database lacks, oldest first. Rejects with BackupError. */
export async function findMissed(parts: RollParts): Promise<MissedRecoveryPoints> {
  const { inside, repository, newest, source, journal } = parts;
  const points: Archive<RecoveryPoint>[] = [];
  let point = newest;
  while (!(await hasPoint(repository, point, inside.head.position, journal))) {
    const { number, previous, hasChanges, schema, timeline } = point.summary;
    if (!hasChanges || schema !== inside.head.schema || timeline !== newest.summary.timeline)
      throw cannot(`${point.name} does not continue from this database`);
    points.push(point);
    point = await openAuthentic<RecoveryPoint>(repository, pointName(number - 1), source);
    if (point.hash !== previous) throw cannot(`${point.name} was replaced`);
    // Keep the transaction alive. PostgreSQL ends one that is idle for too long.
    await inside.query('SELECT');
  }
  return { base: point.summary, points: points.reverse() };
}

/**
 * Applies the recovery points, and returns the time of their last entry. If it rejects with BackupError, the
 * caller MUST NOT commit.
 */
export async function applyPoints(parts: RollParts, { base, points }: MissedRecoveryPoints): Promise<number> {
  // The rows that the database has changed since `base`. If the recovery points lack any of them, the two
  // have diverged.
  const unexplained = await changedSince(parts, base);
  const journal = new JournalTail(parts, base.journal.size);
  // Each recovery point has all events that had no index at its time, so only those of the last one count.
  let unnumbered: readonly EncodedEvent[] = [];
  for (const point of points) unnumbered = await applyPoint(parts, point, journal, unexplained);
  const areChangesPruned = BigInt(base.position) < BigInt(parts.inside.head.pruned);
  if (unexplained.size > 0 || areChangesPruned) throw new DivergedError();
  return journal.finish(unnumbered);
}

/**
 * Stores the rows and audit log entries of one recovery point, and removes those rows from `unexplained`.
 * Returns the recovery point's events that have no index yet.
 */
async function applyPoint(
  parts: RollParts,
  point: Archive<RecoveryPoint>,
  journal: JournalTail,
  unexplained: Set<string>,
): Promise<readonly EncodedEvent[]> {
  const page: Row[] = [];
  const unnumbered: EncodedEvent[] = [];
  for await (const [head, body] of readRecords(parts.repository, point)) {
    if (head[0] === 'row') {
      const [, table, id] = head;
      unexplained.delete(`${table} ${id}`);
      page.push(rowOfRecord(head, body));
      if (page.length === PAGE_ROWS) await putRows(parts, page.splice(0));
    }
    unnumbered.push(...unnumberedIn(head, body));
    for await (const { beginsSegment, events } of entriesOfRecord(head, body)) {
      if (beginsSegment) journal.beginSegment();
      await journal.add(events);
    }
  }
  await putRows(parts, page);
  if (journal.size !== point.summary.journal.size) throw cannot(`${point.name} lacks entries`);
  return unnumbered;
}

/**
 * Returns whether the database may continue without applying the recovery points. It must already have all
 * their changes to keys and permissions, and none of them may be another database's claim on the repository.
 * Rejects with BackupError.
 */
export async function canSkipPoints(
  { repository, journal }: RollParts,
  { base, points }: MissedRecoveryPoints,
): Promise<boolean> {
  if (points.some(({ summary }) => BigInt(summary.position) - BigInt(base.position) >= POSITION_LEAP))
    return false;
  const missing = new Set<string>();
  const note = (event: EncodedEvent) => isRowsChanged({ ...event, index: 0 }) && missing.add(event.id);
  for (const point of points) {
    for await (const [head, body] of readRecords(repository, point)) {
      unnumberedIn(head, body).forEach(note);
      for await (const { events } of entriesOfRecord(head, body)) events.forEach(note);
    }
  }
  for (const { id } of journal.unnumbered) missing.delete(id);
  for await (const { id } of journal.read(base.journal.size, 'own')) missing.delete(id);
  return missing.size === 0;
}

/** Returns the rows that belong in a backup, and have changed in the database after a recovery point. */
async function changedSince(
  { inside, tables }: RollParts,
  { position }: RecoveryPoint,
): Promise<Set<string>> {
  const names = tables.allTables.filter(({ backup }) => backup !== 'never').map(({ name }) => name);
  const sql =
    "SELECT DISTINCT tbl || ' ' || id AS key FROM lockholm.change WHERE position > $1 AND tbl = ANY ($2)";
  return new Set((await inside.query<{ key: string }>(sql, [position, names])).map(({ key }) => key));
}

/**
 * Stores rows, and the files of the audit log's Merkle tree (bundles) that they name. Objects and volumes
 * need no copy, because their content is not in the database.
 */
async function putRows({ inside, repository }: RollParts, rows: readonly Row[]): Promise<void> {
  await replaceRows(inside, rows);
  for (const row of rows.filter(({ table, version }) => table === bundleTable.name && version > 0)) {
    const { sha256 } = decodeRow<Bundle>(row).value;
    const chunks: Buffer[] = [];
    const name = copyName(`${TILES_FOLDER}/${sha256}`);
    // Skip a damaged bundle. The leader rebuilds it from the audit log.
    await readCopy(repository, name, (chunk) => chunks.push(chunk)).catch(ignoreDamage);
    const bytes = Buffer.concat(chunks);
    if (hash('sha256', bytes, 'hex') === sha256) await bundlesInDatabase(inside).write(sha256, bytes);
  }
}

/**
 * Compares the audit log entries of the recovery points with those that the database has, and appends the
 * others.
 */
class JournalTail {
  /** The index of the next entry of the recovery points. */
  size: number;
  readonly #parts: RollParts;
  #stored: StoredHead;
  #isNewSegment = false;
  /** The database's events that have no index yet, and have not appeared in any recovery point so far. */
  readonly #waiting: Map<string, EncodedEvent>;

  constructor(parts: RollParts, size: number) {
    [this.#parts, this.size, this.#stored] = [parts, size, parts.journal.stored];
    this.#waiting = new Map(parts.journal.unnumbered.map((event) => [event.id, event]));
  }

  /**
   * Begins a segment (a part of the log that expires as a whole) where the recovery points begin one, so that
   * retention continues where it was.
   */
  beginSegment(): void {
    this.#isNewSegment = this.size >= this.#parts.journal.size;
  }

  async add(events: readonly EncodedEvent[]): Promise<void> {
    const { journal } = this.#parts;
    const known = Math.min(events.length, Math.max(0, journal.size - this.size));
    const last = events[known - 1];
    if (last !== undefined && (await eventAt(journal, this.size + known - 1)) !== last.id)
      throw new DivergedError();
    this.size += events.length;
    for (const { id } of events) this.#waiting.delete(id);
    if (known < events.length) await this.#extend({ events: events.slice(known) });
  }

  /**
   * Appends the events that had no index yet, and deletes the batches in which they were waiting. Returns the
   * time of the newest recovery point's last entry.
   */
  async finish(unnumbered: readonly EncodedEvent[]): Promise<number> {
    const { size, taken, writers } = this.#parts.journal;
    if (size > this.size) throw new DivergedError();
    for (const { id } of unnumbered) this.#waiting.delete(id);
    // The database may have a call's event that the newest recovery point just missed, which is harmless. An
    // event that changes rows means that the two have diverged.
    const others = [...this.#waiting.values()];
    if (others.some((event) => isRowsChanged({ ...event, index: 0 }))) throw new DivergedError();
    const { lastTime } = this.#stored.head;
    const changes = writers.finish(this.size, lastTime, false);
    await this.#extend({ events: [...unnumbered, ...others], taken, changes });
    return lastTime;
  }

  async #extend(
    extension: Omit<Extension, 'now'> & { readonly events: readonly EncodedEvent[] },
  ): Promise<void> {
    const now = extension.events.reduce((latest, event) => Math.max(latest, entryTime(event)), 0);
    const isNewSegment = this.#isNewSegment;
    const extended = await extendLog(this.#parts.log, this.#stored, { ...extension, now, isNewSegment });
    if (extended === undefined)
      throw new StoreError('unavailable', 'another process is writing the audit log');
    [this.#stored, this.#isNewSegment] = [extended, false];
  }
}
