/**
 * Tracks the expected state of every *deciding row*, which is a database row that authorization depends on.
 * Each change to such a row is committed together with an audit log entry that records its new state (a hash
 * of the row). The states in memory are built by reading those entries. Before fresh-rows.ts compares a row
 * that may have changed, it reads the latest entries. Below, *journal* means the audit log's storage, and a
 * row's *key* is its table and id as one string.
 */

import type { Clock } from '../../../../base/clock.ts';
import type { Log } from '../../../../base/log.ts';
import { coalesceRuns } from '../../../../base/scheduling/coalesce-runs.ts';
import { asParty, SERVER_PARTY } from '../../../../base/scheduling/party.ts';
import { yieldIfDue } from '../../../../base/scheduling/time-slice.ts';
import type { JsonObject } from '../../../../base/text/json.ts';
import { isLostEntry } from '../../../../verify/log/entry.ts';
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
import { ABSENT, type KeyAndState, keyOf, StateMap } from './state-map.ts';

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

/** The states that rows have had since a read began, by key, except their current ones. */
export type EarlierStates = Map<string, string[]>;

/**
 * The states are saved as a snapshot when either limit is reached. Startup can replay this much in a fraction
 * of a second.
 */
const SAVE_AFTER = { entries: 50_000, changes: 10_000 };

const VERIFIED_AT_ONCE = 200;
const ROWS_PER_STEP = 32;
const FAR_BEHIND = 500;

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
   * One map for each database read in progress. It collects the states that are replaced during that read.
   */
  readonly reads = new Set<EarlierStates>();
  /** Called with the changes that were read from the journal, once `states` has them. */
  onChange: ((changes: TableChanges) => void) | undefined;
  readonly #parts: RowLogParts;
  readonly #authenticator: RowAuthenticator;
  readonly #snapshots: SavedStates;
  #index = 0;
  #unsaved = 0;
  #lastRead: Decision | undefined;
  #lastCommitted: Decision | undefined;
  /** The entries of this node's commits that have not been read from the journal yet. */
  readonly #unread = new Set<string>();
  /**
   * The keys of the rows that commits or the change feed have named since the journal was last read. The
   * empty id means a whole table. Each mention stores a new object, so that a mention during a read is not
   * cleared by that read.
   */
  readonly #behind = new Map<string, object>();

  constructor(parts: RowLogParts, authenticator: RowAuthenticator) {
    this.#parts = parts;
    this.#authenticator = authenticator;
    this.#snapshots = new SavedStates(parts.store, authenticator);
  }

  /**
   * Loads the snapshot, and applies the later entries. At startup, a damaged block makes the states
   * incomplete. After startup, a damaged block instead fails the reads that need it.
   */
  async load(isStart = false): Promise<void> {
    const { journal } = this.#parts;
    const { index, states } = await this.#snapshots.load();
    await journal.catchUp();
    this.states = states;
    this.#lastCommitted = undefined;
    this.onChange?.('unknown');
    this.isIncomplete = index < journal.first;
    [this.savedIndex, this.#index] = [index, Math.min(index, journal.size)];
    await this.#readJournal(isStart);
    // The journal was truncated and will reuse these indexes, so replace the snapshot.
    if (index > journal.size) await this.#save().catch(ignoreConflict);
  }

  /** The last decision that this node has committed or read. It is the same object until there is another. */
  get lastDecision(): Decision | undefined {
    return this.#lastCommitted ?? this.#lastRead;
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
  markBehind(table: TableName, id = ''): void {
    this.#behind.set(keyOf({ table, id }), {});
  }

  isBehind({ table, id }: RowRef): boolean {
    return this.#behind.has(keyOf({ table, id })) || this.#behind.has(keyOf({ table, id: '' }));
  }

  /**
   * Returns whether any row whose id begins with `prefix`, and whose key is not before `first`, may have
   * changed.
   */
  isRangeBehind(table: TableName, prefix: string, first: string): boolean {
    const start = keyOf({ table, id: prefix });
    return (
      this.isBehind({ table, id: '' }) ||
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
    if (isDecision(rows)) this.#unread.add(decision.event);
    try {
      const result = await this.#parts.store.commit({ ...change, copies });
      if (this.#unread.has(decision.event)) this.#lastCommitted = decision;
      return result;
    } finally {
      this.#unread.delete(decision.event);
      // Mark the rows as outdated. Otherwise a row that an attacker rolls back immediately would still match
      // the states in memory.
      for (const [table, id] of rows) this.markBehind(table, id);
    }
  }

  get hasUnsavedChanges(): boolean {
    return this.#unsaved > 0;
  }

  /** Whether the next start would be slow, or retention is waiting for a snapshot. */
  get isSaveDue(): boolean {
    const { size, lastSegment } = this.#parts.journal;
    const isLong = size - this.savedIndex >= SAVE_AFTER.entries || this.#unsaved >= SAVE_AFTER.changes;
    return isLong || this.savedIndex < lastSegment;
  }

  readonly save = coalesceRuns(async () => {
    await this.catchUp();
    await this.#save();
  });

  /** Appends an event that belongs to no commit. */
  record(name: string, facts: JsonObject): Promise<void> {
    return this.#parts.journal.append(this.#event(name, facts));
  }

  async #save(): Promise<void> {
    let index = this.savedIndex;
    let changes = 0;
    // Check every page if retention is about to remove entries. Afterwards, a damaged page would put the next
    // start in recovery mode.
    const isChecked = this.savedIndex < this.#parts.journal.lastSegment;
    await this.#snapshots.save(() => {
      // Save nothing, because a snapshot would make the incomplete states look complete.
      if (this.isIncomplete) return undefined;
      [index, changes] = [this.#index, this.#unsaved];
      return { index, states: this.states };
    }, isChecked);
    this.#unsaved -= changes;
    this.savedIndex = index;
  }

  readonly #follow = coalesceRuns(async () => {
    const { journal } = this.#parts;
    const behind = [...this.#behind];
    await journal.catchUp();
    await (this.#index < journal.first ? this.load() : this.#readJournal());
    for (const [key, mention] of behind) if (this.#behind.get(key) === mention) this.#behind.delete(key);
  });

  async #readJournal(passesDamage = false): Promise<void> {
    const { journal } = this.#parts;
    const { size } = journal;
    const claims: ClaimedChange[] = [];
    const changes: RowsChanged[] = [];
    let next = this.#index;
    const verify = async () => {
      const authentic = await authenticChanges(this.#authenticator, claims);
      if (authentic.length < claims.length) this.isIncomplete = true;
      changes.push(...authentic);
      claims.length = 0;
    };
    const onGap = (): void => {
      this.isIncomplete = true;
    };
    for await (const entry of journal.read(next, 'own', passesDamage ? onGap : undefined)) {
      next = entry.index + 1;
      if (isLostEntry(entry)) this.isIncomplete = true;
      if (!isRowsChanged(entry)) continue;
      const claim = claimIn(entry);
      if (Array.isArray(claim.rows) && isDecision(claim.rows)) this.#noteRead(entry);
      if (claims.push(claim) >= VERIFIED_AT_ONCE) await verify();
    }
    await verify();
    const rows = changes.flatMap((change) => change.rows);
    const apply = rows.length > 0 ? await this.#prepare(rows) : undefined;
    apply?.();
    this.#index = Math.max(next, size);
    if (changes.length > 0) this.onChange?.(rows.map(asFeedEntry));
  }

  /**
   * Records a decision that was read from the journal. This node's own commit remains the last decision until
   * it is read, because the entries before it are older.
   */
  #noteRead({ index, id }: JournalEntry): void {
    this.#lastRead = { from: index, event: id };
    this.#unread.delete(id);
    if (this.#lastCommitted?.event === id) this.#lastCommitted = undefined;
  }

  /**
   * Computes the new states in steps, on a copy. The returned function applies them atomically, so that no
   * read or snapshot sees a partial update.
   */
  async #prepare(rows: readonly RowEntry[]): Promise<() => void> {
    const next = this.states.copy();
    const replaced: KeyAndState[] = [];
    for (const [table, id, state] of rows) {
      const key = keyOf({ table, id });
      replaced.push([key, next.get(key)]);
      next.set(key, state);
      // All tenants wait for these states, so yield as the server, and not in the queue of the tenant that
      // triggered the work.
      if (replaced.length % ROWS_PER_STEP === 0) await asParty(SERVER_PARTY, yieldIfDue);
    }
    return () => {
      for (const earlier of this.reads)
        for (const [key, state] of replaced) earlier.getOrInsert(key, []).push(state);
      this.states.adopt(next);
      this.#unsaved += rows.length;
    };
  }

  #event(name: string, facts: JsonObject): EncodedEvent {
    const { encodeEvent, home, clock } = this.#parts;
    return encodeEvent(lockholmEvent(name, home, clock.now(), facts));
  }
}
