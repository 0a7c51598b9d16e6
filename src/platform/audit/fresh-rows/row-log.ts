/**
 * Commits each change of a deciding row with an entry in the journal, and knows the states that those entries give.
 * A single server applies its own commits, and reads the journal only at its start. Nodes follow their shared journal.
 */
import type { Clock } from '../../../core/clock.ts';
import type { JsonObject } from '../../../core/json.ts';
import type { Log } from '../../../core/log.ts';
import type { MaybePromise } from '../../../core/maybe-promise.ts';
import { coalesceRuns } from '../../database/coalesce-runs.ts';
import { ignoreConflict, isConflict } from '../../database/conflict.ts';
import type { CommitResult, Store, StoreChange, TableName } from '../../database/contract.ts';
import type { RowAuthenticator, TableChanges } from '../../database/rows-contract.ts';
import type { EncodedEvent, EventFacts, ServerJournal } from '../contract.ts';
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
import { Snapshots } from './snapshot.ts';
import { ABSENT, keyOf, StateMap, stateOf } from './state-map.ts';

export interface RowLogParts {
  readonly store: Store;
  readonly journal: ServerJournal;
  readonly encodeEvent: (facts: EventFacts) => EncodedEvent;
  readonly journalled: (eventId: string) => void;
  /** No tenant may read this account's log, because the entries name the rows of all accounts. */
  readonly home: EventAccount;
  readonly clock: Clock;
  readonly log: Pick<Log, 'info' | 'warn' | 'error'>;
}

/** The states that rows have had since a read began, by key, except their current ones. */
export type EarlierStates = Map<string, string[]>;

/** A start reads this many entries, or applies this many changes, in a fraction of a second. */
const SAVE_AFTER = { entries: 50_000, changes: 10_000 };

const VERIFIED_AT_ONCE = 200;

const entryKey = ([table, id]: RowEntry): string => keyOf({ table, id });

const asFeedEntry = ([table, id, state]: RowEntry) => ({
  table,
  id,
  position: '0',
  version: state === ABSENT ? 0 : 1,
});

export class RowLog {
  states = new StateMap();
  /** Whether an entry after the snapshot is forged, erased or expired. */
  isIncomplete = false;
  /** Retention MUST keep the entries from this index on. */
  savedIndex = 0;
  readonly reads = new Set<EarlierStates>();
  /** Called with the changes that were read from the journal, once `states` has them. */
  onChange: ((changes: TableChanges) => void) | undefined;
  readonly #parts: RowLogParts;
  readonly #authenticator: RowAuthenticator;
  readonly #snapshots: Snapshots;
  #index = 0;
  #sequence = 0;
  #unsaved = 0;
  /** A single server's commits wait for this. */
  #pause: Promise<void> | undefined;
  /** The tables that the change feed has named since the journal was read. Each mention has an object of its own. */
  readonly #behind = new Map<TableName, object>();
  /** A single server's commits in progress, by key. They never reject. */
  readonly #committing = new Map<string, Promise<unknown>>();
  /** Its commits whose outcome is unknown. */
  readonly #unknown = new Set<RowsChanged>();
  #appending: Promise<unknown> = Promise.resolve();

  constructor(parts: RowLogParts, authenticator: RowAuthenticator) {
    this.#parts = parts;
    this.#authenticator = authenticator;
    this.#snapshots = new Snapshots(parts.store, authenticator);
  }

  /** The outbox MUST have been replayed. */
  async load(isRestored = false): Promise<void> {
    const { journal } = this.#parts;
    const snapshot = await this.#snapshots.load();
    const { index = 0, sequence = 0, pages = [] } = snapshot ?? {};
    await journal.catchUp();
    this.states = new StateMap(pages);
    this.onChange?.('unknown');
    this.isIncomplete = index < journal.first;
    [this.savedIndex, this.#index, this.#sequence] = [index, Math.min(index, journal.size), sequence];
    await this.#readJournal(isRestored);
    // A truncated journal will use these indexes again, and only a restore may read the entries of nodes from files.
    if (index > journal.size || (isRestored && !journal.isShared)) await this.#save().catch(ignoreConflict);
  }

  /** Notes that another node may have changed a table. */
  markBehind(table: TableName): void {
    this.#behind.set(table, {});
  }

  isBehind(table: TableName): boolean {
    return this.#behind.has(table);
  }

  /** Resolves when `states` reflects each commit of these rows that the store has shown so far. */
  async catchUp(keys: Iterable<string> = []): Promise<void> {
    if (this.#parts.journal.isShared) return this.#follow();
    await Promise.all([...keys].map((key) => this.#committing.get(key)));
    await this.#resolveUnknown();
  }

  /** Commits a change together with the entry that gives `rows` their new states. */
  async commit(change: StoreChange, rows: readonly RowEntry[]): Promise<CommitResult> {
    if (this.#parts.journal.isShared) return this.#commitWith(change, await this.#encode({ rows }));
    const keys = rows.map(entryKey);
    // Commits of one row take turns, so that their sequence numbers are in the order of the commits.
    while (this.#pause || this.#unknown.size > 0 || keys.some((key) => this.#committing.has(key)))
      await (this.#pause ?? this.catchUp(keys));
    const turn = Promise.withResolvers<void>();
    for (const key of keys) this.#committing.set(key, turn.promise);
    try {
      return await this.#commitSingle(change, { rows });
    } finally {
      for (const key of keys) this.#committing.delete(key);
      turn.resolve();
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

  /** Resolves when the entries of all finished commits have been appended, or have failed. */
  async flush(): Promise<void> {
    await this.#appending;
  }

  /** Journals an event that belongs to no commit. */
  record(name: string, facts: JsonObject): Promise<void> {
    return this.#parts.journal.append(this.#event(name, facts));
  }

  async #save(): Promise<void> {
    // A snapshot would make the incomplete states look complete.
    if (this.isIncomplete) return;
    const { journal } = this.#parts;
    // The pages are copied at once, so commits need not wait until they are stored.
    const begin = () => {
      const index = journal.isShared ? this.#index : journal.size;
      const stored = this.#snapshots.save({ index, sequence: this.#sequence }, this.states.pages);
      return { index, changes: this.#unsaved, stored };
    };
    const { index, changes, stored } = journal.isShared ? begin() : await this.#paused(begin);
    await stored;
    this.#unsaved -= changes;
    this.savedIndex = index;
  }

  /** Runs `work` on a single server while no commit is in progress. */
  async #paused<T>(work: () => MaybePromise<T>): Promise<T> {
    while (this.#pause) await this.#pause;
    const pause = Promise.withResolvers<void>();
    this.#pause = pause.promise;
    try {
      await this.catchUp(this.#committing.keys());
      return await work();
    } finally {
      this.#pause = undefined;
      pause.resolve();
    }
  }

  async #commitSingle(change: StoreChange, entry: RowsChanged): Promise<CommitResult> {
    const events = await this.#encode({ ...entry, sequence: ++this.#sequence });
    const result = await this.#commitWith(change, events).catch((error: unknown) => {
      if (!isConflict(error)) this.#unknown.add(entry);
      throw error;
    });
    this.#apply(entry);
    this.#append(events);
    return result;
  }

  readonly #follow = coalesceRuns(async () => {
    const { journal } = this.#parts;
    const behind = [...this.#behind];
    await journal.catchUp();
    await (this.#index < journal.first ? this.load() : this.#readJournal());
    for (const [table, mention] of behind)
      if (this.#behind.get(table) === mention) this.#behind.delete(table);
  });

  async #readJournal(isRestored = false): Promise<void> {
    const { journal } = this.#parts;
    const { size } = journal;
    const claims: ClaimedChange[] = [];
    const changes: (RowsChanged & { readonly sequence: number })[] = [];
    let [next, highest] = [this.#index, this.#sequence];
    const verify = async () => {
      // Nothing would show that an entry without a number was appended to the files a second time.
      const usable = claims.filter(
        ({ sequence }) => sequence !== undefined || journal.isShared || isRestored,
      );
      const authentic = await authenticChanges(this.#authenticator, usable);
      if (authentic.length < claims.length) this.isIncomplete = true;
      for (const { sequence = highest + 1, ...change } of authentic) {
        highest = Math.max(highest, sequence);
        if (sequence > this.#sequence) changes.push({ ...change, sequence });
      }
      claims.length = 0;
    };
    for await (const entry of journal.read(next, 'own')) {
      next = entry.index + 1;
      if (isRowsChanged(entry) && claims.push(claimIn(entry)) >= VERIFIED_AT_ONCE) await verify();
    }
    await verify();
    // The outbox may append an entry late, and an attacker can put an old one back into it.
    for (const change of changes.sort((a, b) => a.sequence - b.sequence)) this.#apply(change);
    [this.#index, this.#sequence] = [Math.max(next, size), highest];
    if (changes.length > 0) this.onChange?.(changes.flatMap(({ rows }) => rows.map(asFeedEntry)));
  }

  #apply({ rows }: RowsChanged): void {
    for (const row of rows) {
      const key = entryKey(row);
      for (const earlier of this.reads) earlier.getOrInsert(key, []).push(this.states.get(key));
      this.states.set(key, row[2]);
    }
    this.#unsaved += rows.length;
  }

  /** A commit is atomic, and no later one has run, so its rows show whether it happened. */
  readonly #resolveUnknown = coalesceRuns(async () => {
    const { store } = this.#parts;
    for (const entry of this.#unknown) {
      const { rows } = entry;
      const found = await Promise.all(rows.map(([table, id]) => store.get(table, id)));
      if (rows.every(([, , state], i) => stateOf(found[i]) === state)) this.#apply(entry);
      this.#unknown.delete(entry);
    }
  });

  #event(name: string, facts: JsonObject): EncodedEvent {
    const { encodeEvent, home, clock } = this.#parts;
    return encodeEvent(lockholmEvent(name, home, clock.now(), facts));
  }

  async #encode(change: RowsChanged): Promise<readonly EncodedEvent[]> {
    return (await splitChange(this.#authenticator, change)).map((facts) => this.#event(ROWS_CHANGED, facts));
  }

  async #commitWith(change: StoreChange, events: readonly EncodedEvent[]): Promise<CommitResult> {
    return this.#parts.store.commit({ ...change, copies: [...(change.copies ?? []), ...events] });
  }

  /** The commit has succeeded whatever happens here. The outbox retries a failed append. */
  #append(events: readonly EncodedEvent[]): void {
    const { journal, journalled } = this.#parts;
    this.#appending = Promise.allSettled(
      events.map((event) => journal.append(event).then(() => journalled(event.id))),
    );
  }
}
