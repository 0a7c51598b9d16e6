/**
 * Derives data from the journal while it grows: the last use of each key and access key, the ciphertexts and data keys
 * that were handed out under it, and the open counters. Rows store the data up to a position, so that a start reads
 * only later entries. If the rows are lost or not authentic, it reads the whole journal.
 */

import { type Clock, systemClock } from '../../../core/clock.ts';
import type { JsonObject } from '../../../core/json.ts';
import { repeat } from '../../../core/repeat.ts';
import { TlogError } from '../../../core/tlog/merkle.ts';
import { isOwnerCopy, type JournalEntry, type ServerJournal } from '../contract.ts';
import { type EntryFacts, entryFacts, entryTime, isLostEntry, leafHash } from '../entry.ts';
import { JOURNAL_TAMPERED } from '../lockholm-event.ts';
import { type AccessKeyUse, AccessKeyUsesView } from './access-key-uses.ts';
import { type CountersView, parseOpenSessions } from './counters.ts';
import { DeliveriesView, type Delivery } from './deliveries.ts';
import { Inventory, positionId } from './inventory.ts';
import { type KeyOutputs, KeyOutputsView } from './key-outputs.ts';
import { type KeyUsage, LastUsageView } from './last-usage.ts';
import { type CheckViews, Sources } from './sources.ts';
import type { ViewRows } from './view-rows.ts';

export interface JournalViewsParts {
  readonly rows: ViewRows;
  readonly journal: Pick<ServerJournal, 'read' | 'size' | 'first'>;
  /** Set if nodes share the journal (shared-views.ts). The views then advance and flush only when they are told to. */
  readonly role?: 'leader' | 'reader';
  readonly counters: CountersView;
  readonly node: string;
  readonly clock?: Clock;
  /** Called when rows are not authentic, or could not be written. Writing is retried. */
  readonly report?: (error: Error) => void;
}

const WRITE_MS = 60_000;
/** Flush thresholds. They bound the entries to reread after a kill, and the keys held in memory. */
const WRITE_ENTRIES = 200_000;
const WRITE_KEYS = 20_000;
/** On a shared journal, each node that is asked a question reads the entries since the last flush. */
const SHARED_WRITE_ENTRIES = 50_000;

/** A node found a derived row that is not authentic. */
export const ROW_REFUSED = 'DerivedRowRefused';

/** Frequent writes that take no permission away. Any other write counts as a change of permissions. */
const KEEPS_PERMISSIONS: ReadonlySet<string> = new Set([
  'PutObject',
  'CopyObject',
  'DeleteObject',
  'DeleteObjects',
  'CreateMultipartUpload',
  'UploadPart',
  'UploadPartCopy',
  'CompleteMultipartUpload',
]);

/** The content of a position row: the next entry to read, and since when uses are tracked. */
interface Position {
  readonly index: number;
  readonly since: number;
}

export interface LastUsage {
  /** The last successful cryptographic use of a key. */
  readonly get: (keyArn: string) => Promise<KeyUsage | undefined>;
  /** Since when uses are tracked, ms since the epoch. It MUST be read after `get`. */
  readonly trackingStart: number;
}

/** Loads the views and applies the remaining journal entries. It MUST finish before anything is appended. */
export async function openJournalViews(parts: JournalViewsParts): Promise<JournalViews> {
  const { rows, node, journal } = parts;
  const row = (await rows.get(positionId(node)))?.value ?? {};
  const position = parsePosition(row);
  const isWhole = (await fitsJournal(row, journal)) && (await rows.findUnauthentic('counter/')).length === 0;
  const unauthentic = isWhole ? [] : await rows.findUnauthentic('');
  const index = position?.index ?? 0;
  const hasAllUses = unauthentic.length === 0 && position && (isWhole ? index : 0) >= journal.first;
  const since = hasAllUses ? position.since : await firstTime(parts);
  const hasGap =
    row.hasGap === true || unauthentic.some((id) => journal.size === 0 || id.startsWith('receipt/'));
  const removed = new Set(unauthentic);
  // Counts of another history would stand in for the entries that they claim to cover.
  if (!isWhole && journal.first === 0 && journal.size >= Math.max(index, 1))
    for await (const { id } of rows.scan('handed/')) removed.add(id);
  // Record the loss before removing its evidence, so that a crash cannot hide it.
  if (removed.size > 0)
    await rows.write([
      [positionId(node), { index, since, needsRebuild: true, hasGap }],
      ...[...removed].filter((id) => id !== positionId(node)).map((id) => [id, undefined] as const),
    ]);
  const views = new JournalViews(parts, { index, since }, isWhole ? row : undefined);
  await views.catchUp(isWhole ? row : undefined, hasGap);
  // The tracking start time must survive a crash, and rows that were rebuilt must be listed at once.
  if (!isWhole) await views.write();
  return views;
}

/** Whether a position row can be continued: it is of this journal's history, and no rebuild is due. */
export async function fitsJournal(
  row: JsonObject,
  journal: Pick<ServerJournal, 'read' | 'size' | 'first'>,
): Promise<boolean> {
  const index = parsePosition(row)?.index;
  if (index === undefined || index > journal.size || row.needsRebuild === true) return false;
  // Retention may have removed the last entry that the rows reflect.
  if (row.leaf !== undefined && index > journal.first)
    for await (const entry of journal.read(index - 1))
      return entry.index >= index || leafOf(entry) === row.leaf;
  return true;
}

const leafOf = ({ envelope }: JournalEntry): string => leafHash(envelope).toString('hex');

export function parsePosition({ index, since }: JsonObject): Position | undefined {
  return typeof index === 'number' && typeof since === 'number' ? { index, since } : undefined;
}

export async function firstTime({ journal, clock = systemClock }: JournalViewsParts): Promise<number> {
  for await (const entry of journal.read(journal.first)) return entryTime(entry);
  return clock.now();
}

/** Applies each new entry to all views, and flushes them together: every minute, at a threshold, and on close. */
export class JournalViews {
  readonly counters: CountersView;
  readonly lastUsage: LastUsage;
  /** Returns the counts of ciphertexts, data keys and plaintexts that a key has produced. */
  readonly keyOutputs: (keyArn: string) => Promise<KeyOutputs>;
  /** Returns who was issued credentials, or who received plaintext of a key or bucket. */
  readonly deliveries: (topic: string) => Promise<readonly Delivery[]>;
  /** The last request that an access key signed. */
  readonly accessKeyUse: (accessKeyId: string) => Promise<AccessKeyUse | undefined>;
  /**
   * How many entries the rows cover that the journal does not have. More than 0 means that the journal is older than
   * the database, or that its end was removed.
   */
  readonly missingEntries: number;
  /** When permissions may last have changed, in ms since the epoch. A start counts, because settings may differ. */
  permissionsChangedAt: number;
  readonly #clock: Clock;
  readonly #parts: JournalViewsParts;
  readonly #lastUsage: LastUsageView;
  readonly #keyOutputs: KeyOutputsView;
  readonly #accessKeys: AccessKeyUsesView;
  readonly #deliveries: DeliveriesView;
  readonly #inventory: Inventory;
  /** The position row that this run began with, until the row names this run. */
  #unannounced: JsonObject | undefined;
  readonly #sources = new Sources();
  #last: JournalEntry | undefined;
  #leafAtStart: string | undefined;
  #applied: number;
  /** The position of the rows; -1 until this process has written them. */
  #written = -1;
  #needsRebuild = false;
  #isCaughtUp = false;
  #isClosed = false;
  #writing: Promise<void> | undefined;
  readonly #stopWriting: (() => void) | undefined;

  constructor(parts: JournalViewsParts, position: Position, row?: JsonObject) {
    const { journal, node } = parts;
    this.#unannounced = row;
    this.#parts = parts;
    this.#clock = parts.clock ?? systemClock;
    this.permissionsChangedAt = this.#clock.now();
    this.#inventory = new Inventory(node, parts.role === 'reader');
    this.#lastUsage = new LastUsageView(node, this.#inventory);
    this.counters = parts.counters;
    this.#keyOutputs = new KeyOutputsView(node, this.#inventory, parts.role === 'reader');
    this.#accessKeys = new AccessKeyUsesView(node, this.#inventory);
    this.#deliveries = new DeliveriesView(node, this.#inventory);
    this.deliveries = (topic) => this.#deliveries.get(parts.rows, topic);
    this.accessKeyUse = (accessKeyId) => this.#accessKeys.get(parts.rows, accessKeyId);
    this.keyOutputs = (keyArn) => this.#keyOutputs.get(parts.rows, keyArn);
    this.lastUsage = {
      get: (keyArn) => this.#lastUsage.get(parts.rows, keyArn),
      trackingStart: position.since,
    };
    this.missingEntries = Math.max(0, position.index - journal.size);
    this.#applied = position.index;
    if (parts.role !== 'reader') parts.rows.onUnauthentic = (id) => this.#requestRebuild(id);
    if (parts.role === undefined) this.#stopWriting = repeat(WRITE_MS, () => this.write());
  }

  /** Applies the entries after the stored position, or all entries without one. It MUST be called once, first. */
  async catchUp(row: JsonObject | undefined, hasGap: boolean): Promise<void> {
    const { journal, rows, role } = this.#parts;
    for (const session of parseOpenSessions(row ?? {})) this.counters.begin(session);
    this.#inventory.load(row);
    this.#leafAtStart = row?.leaf as string | undefined;
    if (role !== 'reader' && row === undefined)
      for (const prefix of ['usage/', 'access-key/', 'handed/']) await this.#inventory.adopt(rows, prefix);
    if (role !== 'reader') await this.counters.load(rows);
    if (typeof row?.changedAt === 'number' && role !== undefined) this.permissionsChangedAt = row.changedAt;
    const from = row === undefined ? 0 : this.#applied;
    if (hasGap || from < journal.first) this.#deliveries.recordGap(await firstTime(this.#parts));
    this.#applied = Math.max(from, journal.first);
    let needsCounts = role !== 'reader';
    this.#sources.load(row?.sources);
    for await (const entry of journal.read(this.#applied)) {
      const facts = entryFacts(entry);
      if (row === undefined && facts.name === 'JournalCutShort') this.#deliveries.recordGap(facts.time);
      // The time of a lost entry is not known, but the next entry is later.
      if (this.#last && isLostEntry(this.#last)) this.#deliveries.recordGap(facts.time);
      // After a clean stop no key use is left to apply, so the counts of all keys need not be read.
      if (needsCounts && facts.uses.length > 0) {
        needsCounts = false;
        await this.#keyOutputs.load(rows);
      }
      if (role === undefined) this.#sources.add(entry);
      this.#apply(entry, facts);
      if (role === 'leader') await this.#lead(facts);
    }
    this.#keyOutputs.loaded();
    this.#isCaughtUp = true;
  }

  readonly check: CheckViews = async (record, tree) => {
    if (this.#inventory.isForeign || (await this.#sources.confirm(record, tree))) return;
    this.#inventory.isForeign = true;
    this.#requestRebuild(positionId(this.#parts.node));
    throw new TlogError(
      'mismatch',
      'the records of past uses were derived from other entries than the tree has',
    );
  };

  /** The index of the next entry to apply. */
  get applied(): number {
    return this.#applied;
  }
  /** The index up to which this process has stored the rows, or -1. */
  get written(): number {
    return this.#written;
  }
  get needsRebuild(): boolean {
    return this.#needsRebuild;
  }

  /** Applies the new entries of a shared journal. Calls MUST NOT overlap. */
  async advance(): Promise<void> {
    for await (const entry of this.#parts.journal.read(this.#applied)) {
      const facts = entryFacts(entry);
      if (entry.index > this.#applied) this.#deliveries.recordGap(facts.time);
      this.#apply(entry, facts);
      if (this.#parts.role !== 'leader') continue;
      if (this.#isDue || facts.name === ROW_REFUSED) await this.#lead(facts);
    }
  }

  /** Checks a row that another node refused, and flushes if that is due. Rejects if the rows cannot be written. */
  async #lead({ type, name, additionalEventData }: EntryFacts): Promise<void> {
    if (type === 'LockholmEvent' && name === ROW_REFUSED)
      await this.#deliveries.recheck(this.#parts.rows, String(additionalEventData?.row));
    if (!this.#isDue) return;
    await this.write();
    if (this.#written !== this.#applied) throw new Error('the journal views could not be stored');
  }

  #requestRebuild(id: string): void {
    if (this.#needsRebuild) return;
    this.#needsRebuild = true;
    const { report = process.emitWarning, role } = this.#parts;
    const advice = role ? '' : ', and restart the server to rebuild the row from the journal';
    report(
      new Error(
        `row last-usage ${id} is not authentic or not current. Find out who can write to the store${advice}`,
      ),
    );
  }

  /** Writes the rows. Never rejects. */
  write(): Promise<void> {
    this.#writing ??= this.#write().finally(() => {
      this.#writing = undefined;
    });
    return this.#writing;
  }

  /** Writes the rows for the last time. Later entries are still applied in memory, for the closing counters. */
  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#stopWriting?.();
    await this.#writing;
    await this.write();
  }

  #apply(entry: JournalEntry, facts = entryFacts(entry)): void {
    if (!isOwnerCopy(facts)) {
      this.#lastUsage.apply(facts);
      this.#accessKeys.apply(facts);
      this.#keyOutputs.apply(entry, facts);
      this.#deliveries.apply(entry, facts);
      this.counters.apply(facts);
    }
    if (!facts.readOnly && !KEEPS_PERMISSIONS.has(facts.name)) this.permissionsChangedAt = this.#clock.now();
    if (facts.name === JOURNAL_TAMPERED && facts.type === 'LockholmEvent')
      this.#deliveries.recordGap(facts.time);
    this.#applied = entry.index + 1;
    this.#last = entry;
    if (this.#parts.role === undefined && this.#isDue && !this.#isClosed) void this.write();
  }

  get #isDue(): boolean {
    const keys = Math.max(
      this.#lastUsage.size,
      this.#keyOutputs.size,
      this.#accessKeys.size,
      this.#deliveries.size,
    );
    const entries = this.#parts.role === undefined ? WRITE_ENTRIES : SHARED_WRITE_ENTRIES;
    return this.#applied - this.#written >= entries || keys >= WRITE_KEYS;
  }

  /** Flushes all views. The position row is written last, so that it is never ahead of the data. */
  async #write(): Promise<void> {
    const { rows, node, report = process.emitWarning } = this.#parts;
    const index = this.#applied;
    if (index === this.#written && !this.#needsRebuild) return;
    // This flush lists all that earlier runs wrote here. One of them may still be running, if this server is its restored copy.
    const runs = this.#isCaughtUp ? [this.#inventory.run] : this.#inventory.runs;
    const leaf = this.#last ? leafOf(this.#last) : this.#leafAtStart;
    const reached = {
      index,
      since: this.lastUsage.trackingStart,
      open: this.counters.toJson(),
      ...(leaf !== undefined && { leaf }),
      ...(this.#parts.role ? { changedAt: this.permissionsChangedAt } : { sources: this.#sources.toJson() }),
    };
    const views = [this.#keyOutputs, this.#lastUsage, this.#accessKeys, this.counters, this.#deliveries];
    try {
      // Entries that are applied meanwhile may get into the rows before the position covers them, which is harmless.
      await this.#inventory.beginFlush(rows);
      const changes = [];
      for (const view of views) changes.push(await view.beginFlush(rows));
      const { serials: inventory, changes: lists } = this.#inventory;
      // Only commit 3af76ff0 reads `listsAll`. Its nodes may share the database, and would distrust the lists without it.
      const state = { inventory, runs, listsAll: true, needsRebuild: this.#needsRebuild };
      const position = { ...reached, ...state };
      if (this.#unannounced && lists.length > 0)
        await rows.write([[positionId(node), { ...this.#unannounced, runs: this.#inventory.runs }]]);
      await rows.write([...changes.flat(), ...lists, [positionId(node), position]]);
      for (const view of [...views, this.#inventory]) view.commitFlush();
      [this.#written, this.#unannounced, this.#inventory.runs] = [index, undefined, runs];
    } catch (error) {
      for (const view of [...views, this.#inventory]) view.abortFlush();
      report(new Error(`the journal views could not be stored: ${String(error)}`, { cause: error }));
    }
  }
}
