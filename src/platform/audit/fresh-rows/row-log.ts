/**
 * Commits each change of a deciding row with an entry in the journal, and knows the states that those entries give.
 * A single server applies its own commits, and reads the journal only at its start. Nodes follow their shared journal.
 * Each entry names the last anchor before it, so that it is void in any other history: docs/formats/fresh-rows.md.
 */
import { hash, randomUUID } from 'node:crypto';
import type { Clock } from '../../../core/clock.ts';
import { assertDefined } from '../../../core/ids.ts';
import type { JsonObject } from '../../../core/json.ts';
import type { Log } from '../../../core/log.ts';
import type { MaybePromise } from '../../../core/maybe-promise.ts';
import { coalesceRuns } from '../../database/coalesce-runs.ts';
import { ignoreConflict, isConflict, retryConflicts } from '../../database/conflict.ts';
import type { CommitResult, Row, RowRef, Store, StoreChange, TableName } from '../../database/contract.ts';
import { outboxRow } from '../../database/outbox-row.ts';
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
import { Snapshots, snapshotTable } from './snapshot.ts';
import { ABSENT, DISPUTED, keyOf, StateMap, stateOf } from './state-map.ts';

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

const RECENT_PROOFS = 16;

/** Each anchor replaces this row. The commits of nodes expect its version, so that none names an outdated anchor. */
const FENCE = { table: snapshotTable.name, id: 'anchor' } as const;

interface RowFence {
  readonly version: number;
  readonly after: string | undefined;
}

const anchorIn = (fence: Row | undefined) => fence && Buffer.from(fence.content).toString('latin1', 0, 36);

const entryKey = ([table, id]: RowEntry): string => keyOf({ table, id });

const asFeedEntry = ([table, id, state]: RowEntry) => ({
  table,
  id,
  position: '0',
  version: state === ABSENT ? 0 : 1,
});

export class RowLog {
  states = new StateMap();
  /** Whether an entry after the snapshot is forged, erased or expired, or the tree is of another history. */
  isIncomplete = false;
  /** Retention MUST keep the entries from this index on. */
  savedIndex = 0;
  /** For the last anchors and the one in the tree's head, a hash of its id and of the states at that point. */
  proofs: readonly string[] = [];
  readonly reads = new Set<EarlierStates>();
  /** Called with the changes that were read from the journal, once `states` has them. */
  onChange: ((changes: TableChanges) => void) | undefined;
  readonly #parts: RowLogParts;
  readonly #authenticator: RowAuthenticator;
  readonly #snapshots: Snapshots;
  #index = 0;
  #sequence = 0;
  #unsaved = 0;
  #anchor: string | undefined;
  /** Whether an entry has followed that anchor. The digest would not show a row that was added and removed again. */
  #hasChanged = false;
  #fence: RowFence | undefined;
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
    const { index = 0, sequence = 0, pages = [], digest, anchor, proofs = [] } = snapshot ?? {};
    await journal.catchUp();
    [this.states, this.#anchor, this.proofs] = [new StateMap(pages, digest), anchor, proofs];
    this.onChange?.('unknown');
    this.#hasChanged = snapshot?.hasChanged === true;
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
    if (this.#parts.journal.isShared) return this.#commitShared(change, rows);
    const keys = rows.map(entryKey);
    // Commits of one row take turns, so that their sequence numbers are in the order of the commits.
    while (this.#pause || this.#unknown.size > 0 || keys.some((key) => this.#committing.has(key)))
      await (this.#pause ?? this.catchUp(keys));
    const turn = Promise.withResolvers<void>();
    for (const key of keys) this.#committing.set(key, turn.promise);
    try {
      return await this.#commitSingle(change, { rows, after: this.#anchor });
    } finally {
      for (const key of keys) this.#committing.delete(key);
      turn.resolve();
    }
  }

  /** Whether no state has changed since the last anchor. */
  get isAnchored(): boolean {
    return !this.#hasChanged && this.proofs.at(-1) === this.#proof();
  }

  /**
   * Commits an anchor, and returns the latest proof. `kept` is the proof in the tree's head. A history that takes over
   * this anchor also gets the current states of `bound`.
   */
  async anchor(kept: string | undefined, bound: readonly RowRef[] = []): Promise<string> {
    const { journal } = this.#parts;
    const commit = async () => {
      const { version, after } = await this.#readFence();
      const id = randomUUID();
      const change = {
        put: [{ ...FENCE, version: version + 1, content: Buffer.from(id), mac: Buffer.alloc(0) }],
      };
      const rows = bound.map((row): RowEntry => [row.table, row.id, this.states.get(keyOf(row))]);
      const entry: RowsChanged = {
        rows,
        after,
        anchor: [id, kept ?? '', journal.isShared ? '' : this.states.digest],
      };
      if (journal.isShared) await this.#commitWith(change, await this.#encode(entry));
      else await this.#commitSingle(change, entry);
    };
    await (journal.isShared ? retryConflicts(commit).then(this.#readFence) : this.#paused(commit));
    await this.flush();
    return assertDefined(this.proofs.at(-1), 'proof of the anchor');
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
      const { digest, pages } = this.states;
      const anchors = { anchor: this.#anchor, proofs: this.proofs, hasChanged: this.#hasChanged };
      const position = { index, sequence: this.#sequence, digest, ...anchors };
      return { index, changes: this.#unsaved, stored: this.#snapshots.save(position, pages) };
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

  async #commitShared(change: StoreChange, rows: readonly RowEntry[]): Promise<CommitResult> {
    const { version, after } = this.#fence ?? (await this.#readFence());
    const expect = [...(change.expect ?? []), { ...FENCE, version }];
    try {
      return await this.#commitWith({ ...change, expect }, await this.#encode({ rows, after }));
    } catch (error) {
      if (
        !isConflict(error) ||
        (await this.#parts.store.get(FENCE.table, FENCE.id))?.version === (version || undefined)
      )
        throw error;
      await this.#readFence();
      return this.#commitShared(change, rows);
    }
  }

  /** The row is read first, so the anchor is never older than its version. */
  readonly #readFence = async (): Promise<RowFence> => {
    const row = await this.#parts.store.get(FENCE.table, FENCE.id);
    await this.catchUp();
    // Other nodes may still know an anchor whose entry is gone.
    if (this.isIncomplete && row && this.#parts.journal.isShared) this.#anchor = anchorIn(row);
    this.#fence = { version: row?.version ?? 0, after: this.#anchor };
    return this.#fence;
  };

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

  #apply({ rows, after, anchor }: RowsChanged): void {
    if (this.isIncomplete) this.#anchor = after;
    if (anchor !== undefined && anchor[0] === this.#anchor) return;
    // Ignoring a foreign entry would be unsafe: an attacker could make a revocation look like one.
    const isOurs = after === this.#anchor;
    for (const row of rows) {
      const key = entryKey(row);
      for (const earlier of this.reads) earlier.getOrInsert(key, []).push(this.states.get(key));
      this.states.set(key, isOurs ? row[2] : DISPUTED);
    }
    this.#unsaved += rows.length || 1;
    this.#hasChanged = anchor === undefined || !isOurs;
    if (anchor === undefined || !isOurs) return;
    const [id, kept, digest] = anchor;
    if (digest !== '' && digest !== this.states.digest) this.isIncomplete = true;
    this.#anchor = id;
    this.proofs = [...this.proofs, this.#proof()].filter(
      (proof, i, all) => proof === kept || i >= all.length - RECENT_PROOFS,
    );
  }

  #proof(): string {
    return hash('sha256', `${this.#anchor} ${this.states.digest}`, 'base64url');
  }

  /** A commit is atomic, and no later one has run, so its rows show whether it happened. */
  readonly #resolveUnknown = coalesceRuns(async () => {
    const { store } = this.#parts;
    for (const entry of this.#unknown) {
      const { rows, anchor } = entry;
      const found = await Promise.all(rows.map(([table, id]) => store.get(table, id)));
      const isDone = anchor
        ? anchorIn(await store.get(FENCE.table, FENCE.id)) === anchor[0]
        : rows.every(([, , state], i) => stateOf(found[i]) === state);
      if (isDone) this.#apply(entry);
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
    const own = await Promise.all(events.map((event) => outboxRow(event, this.#authenticator)));
    return this.#parts.store.commit({ ...change, copies: [...(change.copies ?? []), ...own] });
  }

  /** The commit has succeeded whatever happens here. The outbox retries a failed append. */
  #append(events: readonly EncodedEvent[]): void {
    const { journal, journalled } = this.#parts;
    this.#appending = Promise.allSettled(
      events.map((event) => journal.append(event).then(() => journalled(event.id))),
    );
  }
}
