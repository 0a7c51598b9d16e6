/**
 * Tracks the expected state of every *deciding row*, which is a database row that authorization depends on.
 * Each change to such a row is committed together with an audit log entry that records its new state (a hash
 * of the row). The states in memory are built by reading those entries. Before fresh-rows.ts compares a row
 * that may have changed, it reads the latest entries. Below, *journal* means the audit log's storage, and a
 * row's *key* is its table and id as one string.
 */

import { isLostEntry } from '@lockholm/audit-verifier/log/entry';
import type { Clock } from '@lockholm/base/clock';
import type { Log } from '@lockholm/base/log';
import { coalesceRuns } from '@lockholm/base/scheduling/coalesce-runs';
import { asParty, SERVER_PARTY } from '@lockholm/base/scheduling/party';
import { yieldIfDue } from '@lockholm/base/scheduling/time-slice';
import type { JsonObject } from '@lockholm/base/text/json';
import { ignoreConflict } from '../../database/conflict.ts';
import type { CommitResult, RowRef, Store, StoreChange, TableName } from '../../database/contract.ts';
import type { RowAuthenticator, TableChanges } from '../../database/rows-contract.ts';
import type { EncodedEvent, EventFacts, JournalEntry, ServerJournal } from '../contract.ts';
import { type EventAccount, lockholmEvent } from '../lockholm-event.ts';
import {
  authenticChanges,
  type ClaimedChange,
  claimIn,
  isRowsChanged,
  ROWS_CHANGED,
  type RowEntry,
  type RowsChanged,
  splitChange,
} from './entries.ts';
import { SavedStates } from './snapshot.ts';
import { ABSENT, keyOf, StateMap } from './state-map.ts';

export interface RowLogParts {
  readonly store: Store;
  readonly journal: ServerJournal;
  readonly encodeEvent: (facts: EventFacts) => EncodedEvent;
  /**
   * The account under which the entries are logged. No tenant may read its log, because the entries name the
   * rows of all accounts.
   */
  readonly home: EventAccount;
  readonly clock: Clock;
  readonly log: Pick<Log, 'info' | 'warn' | 'error'>;
}

/**
 * The states that rows have had since a read began, except their current ones. Each update adds one map, with
 * the states that it has replaced, by key. All reads share that map: a rotation replaces thousands of states
 * during a hundred reads, and a copy for each read would block the event loop.
 */
export type EarlierStates = ReadonlyMap<string, readonly string[]>[];

/**
 * The states are saved as a snapshot when either limit is reached. Startup can replay this much in a fraction
 * of a second.
 */
const SAVE_AFTER = { entries: 50_000, changes: 10_000 };

/** How many changes from the journal are authenticated together. */
const VERIFIED_AT_ONCE = 200;
/** How many states are computed before other work may run. */
const ROWS_PER_STEP = 32;
/** The number of rows with unread changes at which `isFarBehind` becomes true. */
const FAR_BEHIND = 500;
/** In place of a row's id, this stands for every row of the table. */
const WHOLE_TABLE = '';

/** Whether a damaged block of the journal fails a read, or is skipped and makes the states incomplete. */
type OnDamage = 'fail' | 'skip';

/**
 * Identifies an audit log entry that changes a cryptographic key or a permission, by its event id. Its index
 * is `from` or later.
 */
export interface Decision {
  readonly from: number;
  readonly event: string;
}

/**
 * The row of the table `setting` that lists the periods for which the audit log has lost events. A change to
 * it is not a `Decision`, because otherwise a second failover would put the server in recovery mode.
 */
export const GAPS_ROW = 'gaps';
const isDecision = (rows: readonly RowEntry[]): boolean =>
  rows.some(([table, id]) => table !== 'setting' || id !== GAPS_ROW);

/** Converts a row's new state to a change feed entry. Its version shows only whether the row exists. */
const asFeedEntry = ([table, id, state]: RowEntry) => ({
  table,
  id,
  position: '0',
  version: state === ABSENT ? 0 : 1,
});

/**
 * Writes changes of deciding rows to the journal, reads them back into `states`, and saves snapshots of those
 * states.
 */
export class RowLog {
  states = new StateMap();
  /** Whether an entry after the snapshot is forged, erased, damaged, lost or expired. */
  isIncomplete = false;
  /** Retention MUST keep the entries from this index on. */
  savedIndex = 0;
  /**
   * One list for each database read in progress. It collects the states that are replaced during that read.
   */
  readonly reads = new Set<EarlierStates>();
  /** Called with the changes that were read from the journal, once `states` has them. */
  onChange: ((changes: TableChanges) => void) | undefined;
  readonly #parts: RowLogParts;
  readonly #authenticator: RowAuthenticator;
  readonly #snapshots: SavedStates;
  /** `states` reflects the entries before this index. */
  #nextIndex = 0;
  /** How many changes of rows have been applied since the last snapshot was saved. */
  #unsavedChanges = 0;
  /** The journal's `lastSegmentDay` when all pages of the snapshot were last read. */
  #checkedDay = 0;
  #lastReadDecision: Decision | undefined;
  /** This node's latest decision, until it is read from the journal. */
  #lastCommittedDecision: Decision | undefined;
  /** The event ids of the decisions that this node is committing, and has not read from the journal yet. */
  readonly #unreadDecisions = new Set<string>();
  /**
   * The keys of the rows that commits or the change feed have named since the journal was last read. An id
   * may be `WHOLE_TABLE`. Each mention stores a new object, so that a mention during a read is not cleared by
   * that read.
   */
  readonly #behind = new Map<string, object>();

  constructor(parts: RowLogParts, authenticator: RowAuthenticator) {
    this.#parts = parts;
    this.#authenticator = authenticator;
    this.#snapshots = new SavedStates(parts.store, authenticator);
  }

  /**
   * Loads the snapshot, and applies the later entries. Startup skips a damaged block, which makes the states
   * incomplete. After startup, a damaged block instead fails the reads that need it.
   */
  async load({ onDamage }: { readonly onDamage: OnDamage }): Promise<void> {
    const { journal } = this.#parts;
    const { index, states } = await this.#snapshots.load();
    await journal.catchUp();
    this.states = states;
    this.#lastCommittedDecision = undefined;
    this.onChange?.('unknown');
    this.isIncomplete = index < journal.first;
    this.savedIndex = index;
    this.#checkedDay = journal.lastSegmentDay;
    this.#nextIndex = Math.min(index, journal.size);
    await this.#readJournal(onDamage);
    // The journal was truncated and will reuse these indexes, so replace the snapshot.
    if (index > journal.size) await this.#saveSnapshot().catch(ignoreConflict);
  }

  /** The last decision that this node has committed or read. It is the same object until there is another. */
  get lastDecision(): Decision | undefined {
    return this.#lastCommittedDecision ?? this.#lastReadDecision;
  }

  /**
   * Whether a commit or the change feed (the database's list of changed rows) has named a row since the
   * journal was read.
   */
  get hasUnread(): boolean {
    return this.#behind.size > 0;
  }

  /** Whether so many changes are unread that applying them all at once would soon delay calls. */
  get isFarBehind(): boolean {
    return this.#behind.size >= FAR_BEHIND;
  }

  /** Notes that a row may have changed, or without an id, any row of the table. */
  markBehind(table: TableName, id = WHOLE_TABLE): void {
    this.#behind.set(keyOf({ table, id }), {});
  }

  isBehind({ table, id }: RowRef): boolean {
    return this.#behind.has(keyOf({ table, id })) || this.#behind.has(keyOf({ table, id: WHOLE_TABLE }));
  }

  /**
   * Returns whether any row whose id begins with `prefix`, and whose key is not before `first`, may have
   * changed.
   */
  isRangeBehind(table: TableName, prefix: string, first: string): boolean {
    const start = keyOf({ table, id: prefix });
    return (
      this.isBehind({ table, id: WHOLE_TABLE }) ||
      this.#behind.keys().some((key) => key >= first && key.startsWith(start))
    );
  }

  /** Resolves when `states` reflects each commit that the store has shown so far. */
  catchUp(): Promise<void> {
    return this.#follow();
  }

  /** Commits a change together with the entry that gives `rows` their new states. */
  async commit(change: StoreChange, rows: readonly RowEntry[]): Promise<CommitResult> {
    const parts = await splitChange(this.#authenticator, { rows });
    const copies = [...(change.copies ?? []), ...parts.map((facts) => this.#event(ROWS_CHANGED, facts))];
    const decision = { from: this.#parts.journal.size, event: copies.at(-1)?.id ?? '' };
    if (isDecision(rows)) this.#unreadDecisions.add(decision.event);
    try {
      const result = await this.#parts.store.commit({ ...change, copies });
      // If the entry was read during the commit, a later decision may have been read too.
      if (this.#unreadDecisions.has(decision.event)) this.#lastCommittedDecision = decision;
      return result;
    } finally {
      this.#unreadDecisions.delete(decision.event);
      // Mark the rows as outdated. Otherwise a row that an attacker rolls back immediately would still match
      // the states in memory.
      for (const [table, id] of rows) this.markBehind(table, id);
    }
  }

  get hasUnsavedChanges(): boolean {
    return this.#unsavedChanges > 0;
  }

  /** Whether the next start would be slow, or retention is waiting for a snapshot. */
  get isSaveDue(): boolean {
    const { size, lastSegment } = this.#parts.journal;
    const isLong = size - this.savedIndex >= SAVE_AFTER.entries || this.#unsavedChanges >= SAVE_AFTER.changes;
    return isLong || this.savedIndex < lastSegment;
  }

  /** Reads the latest entries, and saves a snapshot of the states unless they are incomplete. */
  readonly save = coalesceRuns(async () => {
    await this.catchUp();
    await this.#saveSnapshot();
  });

  /** Appends an event that belongs to no commit. */
  record(name: string, facts: JsonObject): Promise<void> {
    return this.#parts.journal.append(this.#event(name, facts));
  }

  async #saveSnapshot(): Promise<void> {
    let index = this.savedIndex;
    let savedChanges = 0;
    // Check every page once a day. After retention has removed entries, a damaged page would put the next
    // start in recovery mode.
    const day = this.#parts.journal.lastSegmentDay;
    const checksPages = day !== this.#checkedDay;
    // The states can advance while the stored snapshot is read, so they are captured only after that.
    const captureStates = () => {
      // Save nothing, because a snapshot would make the incomplete states look complete.
      if (this.isIncomplete) return undefined;
      index = this.#nextIndex;
      savedChanges = this.#unsavedChanges;
      return { index, states: this.states };
    };
    await this.#snapshots.save(captureStates, checksPages);
    this.#checkedDay = day;
    this.#unsavedChanges -= savedChanges;
    this.savedIndex = index;
  }

  /** Applies the new entries, and clears the marks in `#behind` that were set before it began. */
  readonly #follow = coalesceRuns(async () => {
    const { journal } = this.#parts;
    const behind = [...this.#behind];
    await journal.catchUp();
    const hasNextExpired = this.#nextIndex < journal.first;
    if (hasNextExpired) await this.load({ onDamage: 'fail' });
    else await this.#readJournal('fail');
    for (const [key, mention] of behind) if (this.#behind.get(key) === mention) this.#behind.delete(key);
  });

  /** Reads the entries from `#nextIndex` on, and applies their authentic changes to `states` all at once. */
  async #readJournal(onDamage: OnDamage): Promise<void> {
    const { journal } = this.#parts;
    const sizeAtStart = journal.size;
    const onGap = onDamage === 'skip' ? this.#markIncomplete : undefined;
    const unverified: ClaimedChange[] = [];
    const verified: RowsChanged[] = [];
    let next = this.#nextIndex;
    for await (const entry of journal.read(next, 'own', onGap)) {
      next = entry.index + 1;
      const claim = this.#readEntry(entry);
      if (claim !== undefined) unverified.push(claim);
      if (unverified.length >= VERIFIED_AT_ONCE) await this.#verifyClaims(unverified, verified);
    }
    await this.#verifyClaims(unverified, verified);

    const rows = verified.flatMap((change) => change.rows);
    if (rows.length > 0) {
      const applyUpdate = await this.#prepareUpdate(rows);
      applyUpdate();
    }
    // The index advances in the same synchronous step as the states, because a snapshot stores both.
    this.#nextIndex = Math.max(next, sizeAtStart);
    if (verified.length > 0) this.onChange?.(rows.map(asFeedEntry));
  }

  /** Returns the change of rows that an entry claims, if any. Notes if the entry is lost or is a decision. */
  #readEntry(entry: JournalEntry): ClaimedChange | undefined {
    if (isLostEntry(entry)) this.#markIncomplete();
    if (!isRowsChanged(entry)) return undefined;
    const claim = claimIn(entry);
    if (Array.isArray(claim.rows) && isDecision(claim.rows)) this.#noteDecision(entry);
    return claim;
  }

  /** Empties `claims`, and appends the authentic ones to `verified`. Others make the states incomplete. */
  async #verifyClaims(claims: ClaimedChange[], verified: RowsChanged[]): Promise<void> {
    const authentic = await authenticChanges(this.#authenticator, claims);
    if (authentic.length < claims.length) this.#markIncomplete();
    verified.push(...authentic);
    claims.length = 0;
  }

  readonly #markIncomplete = (): void => {
    this.isIncomplete = true;
  };

  /**
   * Records a decision that was read from the journal. This node's own commit remains the last decision until
   * it is read, because the entries before it are older.
   */
  #noteDecision({ index, id }: JournalEntry): void {
    this.#lastReadDecision = { from: index, event: id };
    this.#unreadDecisions.delete(id);
    if (this.#lastCommittedDecision?.event === id) this.#lastCommittedDecision = undefined;
  }

  /**
   * Computes the new states in steps, on a copy. The returned function applies them atomically, so that no
   * read or snapshot sees a partial update.
   */
  async #prepareUpdate(rows: readonly RowEntry[]): Promise<() => void> {
    const next = this.states.copy();
    const replaced = new Map<string, string[]>();
    for (const [at, [table, id, state]] of rows.entries()) {
      const key = keyOf({ table, id });
      replaced.getOrInsert(key, []).push(next.get(key));
      next.set(key, state);
      // All tenants wait for these states, so yield as the server, and not in the queue of the tenant that
      // triggered the work.
      if ((at + 1) % ROWS_PER_STEP === 0) await asParty(SERVER_PARTY, yieldIfDue);
    }
    return () => {
      for (const earlier of this.reads) earlier.push(replaced);
      this.states.adopt(next);
      this.#unsavedChanges += rows.length;
    };
  }

  #event(name: string, facts: JsonObject): EncodedEvent {
    const { encodeEvent, home, clock } = this.#parts;
    return encodeEvent(lockholmEvent(name, home, clock.now(), facts));
  }
}
