/**
 * Derives data from the journal while it grows: the last use of each key and access key, the ciphertexts and data keys
 * that were handed out under it, and the open counters. Rows store the data up to a position, so that a start reads
 * only later entries. If the rows are lost, it reads the whole journal.
 */

import { type Clock, systemClock } from '../../../core/clock.ts';
import type { JsonObject } from '../../../core/json.ts';
import type { Store } from '../../database/contract.ts';
import { isOwnerCopy, type JournalEntry } from '../contract.ts';
import { entryFacts, entryTime } from '../entry.ts';
import type { FileJournal } from '../journal/journal.ts';
import { type AccessKeyUse, AccessKeyUsesView } from './access-key-uses.ts';
import { CountersView, parseOpenSessions } from './counters.ts';
import { type KeyOutputs, KeyOutputsView } from './key-outputs.ts';
import { type KeyUsage, LastUsageView } from './last-usage.ts';
import { type Receipt, ReceiptsView } from './receipts.ts';
import { readViewRow, type ViewRowChange, writeViewRows } from './view-rows.ts';

export interface JournalViewsParts {
  readonly store: Store;
  readonly journal: Pick<FileJournal, 'read' | 'size' | 'first' | 'subscribe'>;
  readonly node: string;
  readonly clock?: Clock;
  /** Called when rows could not be written. Writing is retried. */
  readonly report?: (error: Error) => void;
}

const WRITE_MS = 60_000;
/** Flush thresholds. They bound the entries to reread after a kill, and the keys held in memory. */
const WRITE_ENTRIES = 200_000;
const WRITE_KEYS = 20_000;

const positionId = (node: string): string => `position/${node}`;

/** The content of a position row: the next entry to read, and since when uses are tracked. */
interface Position {
  readonly index: number;
  readonly since: number;
}

export interface LastUsage {
  /** The last successful cryptographic use of a key. */
  readonly get: (keyArn: string) => Promise<KeyUsage | undefined>;
  /** Since when uses are tracked, ms since the epoch. */
  readonly trackingStart: number;
}

/** Loads the views and applies the remaining journal entries. It MUST finish before anything is appended. */
export async function openJournalViews(parts: JournalViewsParts): Promise<JournalViews> {
  const row = (await readViewRow(parts.store, positionId(parts.node))) ?? {};
  const position = parsePosition(row);
  const lost = position !== undefined && position.index > parts.journal.size;
  const isWhole = position !== undefined && !lost;
  const since = position?.since ?? (await firstTime(parts));
  const views = new JournalViews(parts, { index: position?.index ?? 0, since });
  await views.catchUp(isWhole ? row : {});
  // On the first start, store the tracking start time at once, so that it survives a crash.
  if (position === undefined) await views.write();
  return views;
}

function parsePosition({ index, since }: JsonObject): Position | undefined {
  return typeof index === 'number' && typeof since === 'number' ? { index, since } : undefined;
}

async function firstTime({ journal, clock = systemClock }: JournalViewsParts): Promise<number> {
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
  readonly receipts: (topic: string) => Promise<readonly Receipt[]>;
  /** The last request that an access key signed. */
  readonly accessKeyUse: (accessKeyId: string) => Promise<AccessKeyUse | undefined>;
  /**
   * How many entries the rows cover that the journal does not have. More than 0 means that the journal is older than
   * the database, or that its end was removed.
   */
  readonly missingEntries: number;
  readonly #parts: JournalViewsParts;
  readonly #lastUsage: LastUsageView;
  readonly #keyOutputs: KeyOutputsView;
  readonly #accessKeys: AccessKeyUsesView;
  readonly #receipts: ReceiptsView;
  #applied: number;
  /** The position of the rows; -1 until this process has written them. */
  #written = -1;
  #writing: Promise<void> | undefined;
  #unsubscribe: () => void = () => undefined;
  readonly #timer: NodeJS.Timeout;

  constructor(parts: JournalViewsParts, position: Position) {
    const { journal, node } = parts;
    this.#parts = parts;
    this.#lastUsage = new LastUsageView(node);
    this.counters = new CountersView(node);
    this.#keyOutputs = new KeyOutputsView(node);
    this.#accessKeys = new AccessKeyUsesView(node);
    this.#receipts = new ReceiptsView(node);
    this.receipts = (topic) => this.#receipts.get(parts.store, topic);
    this.accessKeyUse = (accessKeyId) => this.#accessKeys.get(parts.store, accessKeyId);
    this.keyOutputs = (keyArn) => this.#keyOutputs.get(parts.store, keyArn);
    this.lastUsage = {
      get: (keyArn) => this.#lastUsage.get(parts.store, keyArn),
      trackingStart: position.since,
    };
    this.missingEntries = Math.max(0, position.index - journal.size);
    this.#applied = this.missingEntries > 0 ? 0 : position.index;
    this.#timer = setInterval(() => void this.write(), WRITE_MS).unref();
  }

  /** Applies the entries after the stored position, or all entries without one. Only `openJournalViews` calls this. */
  async catchUp(row: JsonObject): Promise<void> {
    const { journal, store } = this.#parts;
    for (const session of parseOpenSessions(row)) this.counters.begin(session);
    await this.counters.load(store);
    await this.#readEarlierReceipts(row.hasReceipts === true ? this.#applied : 0);
    if (this.#applied < journal.size) await this.#keyOutputs.load(store);
    while (this.#applied < journal.size) {
      for await (const entry of journal.read(this.#applied)) this.#apply(entry);
    }
    this.#keyOutputs.loaded();
    this.#unsubscribe = journal.subscribe((entry) => this.#apply(entry));
  }

  /** Rows from earlier versions have no receipts, so those are read from what is left of the journal. */
  async #readEarlierReceipts(from: number): Promise<void> {
    const { journal } = this.#parts;
    if (from < journal.first) this.#receipts.recordGap(await firstTime(this.#parts));
    if (from === this.#applied) return;
    for await (const entry of journal.read(journal.first)) {
      const facts = entryFacts(entry);
      if (!isOwnerCopy(facts)) this.#receipts.apply(entry, facts);
    }
  }

  /** Writes the rows. Never rejects. */
  write(): Promise<void> {
    this.#writing ??= this.#write().finally(() => {
      this.#writing = undefined;
    });
    return this.#writing;
  }

  async close(): Promise<void> {
    clearInterval(this.#timer);
    this.#unsubscribe();
    await this.#writing;
    await this.write();
  }

  #apply(entry: JournalEntry): void {
    const facts = entryFacts(entry);
    if (!isOwnerCopy(facts)) {
      this.#lastUsage.apply(facts);
      this.#accessKeys.apply(facts);
      this.#keyOutputs.apply(entry, facts);
      this.#receipts.apply(entry, facts);
      this.counters.apply(facts);
    }
    this.#applied = entry.index + 1;
    const keys = Math.max(
      this.#lastUsage.size,
      this.#keyOutputs.size,
      this.#accessKeys.size,
      this.#receipts.size,
    );
    const due = this.#applied - this.#written >= WRITE_ENTRIES || keys >= WRITE_KEYS;
    if (due && this.#writing === undefined) void this.write();
  }

  /** Flushes all views. The position row is written last, so that it is never ahead of the data. */
  async #write(): Promise<void> {
    const { store, node, report = process.emitWarning } = this.#parts;
    const index = this.#applied;
    if (index === this.#written) return;
    const position: ViewRowChange = [
      positionId(node),
      { index, since: this.lastUsage.trackingStart, open: this.counters.toJson(), hasReceipts: true },
    ];
    const usage = [...this.#lastUsage.beginFlush(), ...this.#accessKeys.beginFlush()];
    const flushing = this.#keyOutputs.beginFlush(store);
    try {
      const keyOutputs = await flushing;
      const counters = await this.counters.beginFlush(store);
      const receipts = await this.#receipts.beginFlush(store);
      await writeViewRows(store, [...usage, ...receipts, ...keyOutputs, ...counters, position]);
      this.#lastUsage.commitFlush();
      this.#accessKeys.commitFlush();
      this.#keyOutputs.commitFlush();
      this.#receipts.commitFlush();
      this.counters.commitFlush();
      this.#written = index;
    } catch (error) {
      this.#lastUsage.abortFlush();
      this.#accessKeys.abortFlush();
      this.#keyOutputs.abortFlush();
      this.#receipts.abortFlush();
      this.counters.abortFlush();
      report(new Error(`the journal views could not be stored: ${String(error)}`, { cause: error }));
    }
  }
}
