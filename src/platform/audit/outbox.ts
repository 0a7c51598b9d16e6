/**
 * The outbox (the pattern "transactional outbox"). An event that describes a change of rows is written in the same
 * transaction as the rows, then appended to the journal, and later its outbox row is dropped. If a kill interrupts
 * these steps, the next start completes them. If an append fails, the running server retries it.
 *
 * To find out whether the journal has the event of a row, it is read from the *watermark* on: an index before which no
 * outbox row has its event. To advance it, read the size `mark` of the journal, then the outbox. A row that is not in
 * the outbox yet is committed later, so its event has index `mark` or more. Once all rows that were read are dropped,
 * `mark` is the new watermark.
 */
import { hash } from 'node:crypto';
import { repeat } from '../../core/repeat.ts';
import type { OutboxEvent, OutboxRow, Store } from '../database/contract.ts';
import { outboxFacts } from '../database/outbox-row.ts';
import { notAuthentic } from '../database/row-content.ts';
import type { RowAuthenticator } from '../database/rows-contract.ts';
import { parseEnvelope } from './entry.ts';
import type { FileJournal } from './journal/journal.ts';
import { ViewRows } from './views/view-rows.ts';

export interface OutboxParts {
  readonly store: Store;
  readonly journal: Pick<FileJournal, 'append' | 'read' | 'size' | 'settled'>;
  readonly node: string;
  /** The domain state MUST be loaded before the first call. */
  readonly authenticator: RowAuthenticator;
  /** Called with errors after which the outbox retries. */
  readonly report?: (error: Error) => void;
}

/** How many rows are read at once. While the outbox has more, the watermark does not advance. */
const LIMIT = 5000;
const DROP_AFTER_MS = 200;
const DROP_AT = 500;
const SWEEP_MS = 5000;
/** The watermark is stored only after it advances by this many entries, so the next start may reread that many. */
const STEP = 20_000;

const rowId = (node: string): string => `outbox/${node}`;

export interface Replayed {
  readonly appended: number;
  readonly dropped: number;
}

/**
 * Appends this node's outbox events that are missing from the journal, and drops their rows. It MUST finish before the
 * server handles requests. Rejects with RowError, JournalError or StoreError.
 */
export async function replayOutbox(parts: OutboxParts): Promise<Replayed> {
  const { store, journal, node } = parts;
  const viewRows = new ViewRows(parts);
  const stored = (await viewRows.get(rowId(node)))?.value?.index;
  const watermark = typeof stored === 'number' ? stored : 0;
  let [appended, dropped] = [0, 0];
  for (;;) {
    const rows = (await store.outbox(LIMIT)).filter((row) => belongsTo(node, row));
    if (rows.length === 0) break;
    await checkAuthentic(rows, parts);
    const missing = await missingFromJournal(journal, rows, watermark);
    await Promise.all(missing.map((row) => journal.append(row)));
    await store.dropOutbox(rows.map(({ id }) => id));
    appended += missing.length;
    dropped += rows.length - missing.length;
  }
  if (journal.size !== watermark) await viewRows.write([[rowId(node), { index: journal.size }]]);
  return { appended, dropped };
}

/** Whether `node` wrote the row. Throws RowError if it is not a valid event, which Lockholm never writes. */
function belongsTo(node: string, row: OutboxEvent): boolean {
  try {
    const envelope = parseEnvelope(row);
    if (envelope.id === row.id && envelope.body === hash('sha256', row.body, 'hex'))
      return envelope.node === node;
  } catch {
    // A row that cannot be parsed is refused below, like any other that is not authentic.
  }
  throw notAuthentic(outboxFacts(row));
}

/** Throws RowError for a row that Lockholm did not write: its event may never have happened. */
async function checkAuthentic(
  rows: readonly OutboxRow[],
  { authenticator }: Pick<OutboxParts, 'authenticator'>,
): Promise<void> {
  const valid = await authenticator.verify(rows.map((row) => ({ ...outboxFacts(row), mac: row.mac })));
  for (const [i, row] of rows.entries()) if (valid[i] !== true) throw notAuthentic(outboxFacts(row));
}

async function missingFromJournal(
  journal: OutboxParts['journal'],
  rows: readonly OutboxEvent[],
  watermark: number,
): Promise<readonly OutboxEvent[]> {
  const missing = new Map(rows.map((row) => [row.id, row]));
  for await (const { id } of journal.read(watermark)) missing.delete(id);
  return [...missing.values()];
}

/** Maintains the outbox while the server runs: drops journalled rows in batches and retries failed appends. */
export class Outbox {
  readonly #parts: OutboxParts;
  readonly #report: (error: Error) => void;
  #dropping: string[] = [];
  #timer: NodeJS.Timeout | undefined;
  readonly #stopSweeping: () => void;
  #sweeping: Promise<void> | undefined;
  /** The rows of the outbox when it was last read, and the size of the journal just before. */
  #seen: { readonly ids: ReadonlySet<string>; readonly mark: number };
  #watermark: number;

  /** `replayOutbox` MUST have finished. */
  constructor(parts: OutboxParts) {
    this.#parts = parts;
    this.#report = parts.report ?? process.emitWarning;
    this.#watermark = parts.journal.size;
    this.#seen = { ids: new Set(), mark: this.#watermark };
    this.#stopSweeping = repeat(SWEEP_MS, () => this.sweep());
  }

  /** Drops the outbox row of an event that is durable in the journal. */
  readonly journalled = (id: string): void => {
    this.#dropping.push(id);
    if (this.#dropping.length >= DROP_AT) void this.#drop();
    else this.#timer ??= setTimeout(() => void this.#drop(), DROP_AFTER_MS).unref();
  };

  /** Advances the watermark, and retries failed appends. Never rejects. */
  sweep(): Promise<void> {
    this.#sweeping ??= this.#sweep()
      .catch((error) =>
        this.#report(new Error(`the outbox sweep failed: ${String(error)}`, { cause: error })),
      )
      .finally(() => {
        this.#sweeping = undefined;
      });
    return this.#sweeping;
  }

  async close(): Promise<void> {
    this.#stopSweeping();
    await this.#sweeping;
    await this.#drop();
  }

  async #drop(): Promise<void> {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    const ids = this.#dropping;
    if (ids.length === 0) return;
    this.#dropping = [];
    try {
      await this.#parts.store.dropOutbox(ids);
    } catch (error) {
      // A later sweep drops these rows, because it finds their events in the journal.
      this.#report(new Error(`outbox rows were not dropped: ${String(error)}`, { cause: error }));
    }
  }

  async #sweep(): Promise<void> {
    const { store, journal, node } = this.#parts;
    await this.#drop();
    const mark = journal.size;
    const read = await store.outbox(LIMIT);
    const rows = read.filter((row) => belongsTo(node, row));
    const left = rows.filter(({ id }) => this.#seen.ids.has(id));
    if (left.length > 0) await this.#retryAppends(left);
    else if (read.length < LIMIT) {
      await this.#moveTo(rows.length === 0 ? mark : this.#seen.mark);
      this.#seen = { ids: new Set(rows.map(({ id }) => id)), mark };
    }
  }

  /**
   * Retries the appends of these rows, if the journal does not have their events. They were in the outbox at the last
   * sweep too, so their first appends began long ago, and have failed if they settled without an entry.
   */
  async #retryAppends(left: readonly OutboxRow[]): Promise<void> {
    const { store, journal } = this.#parts;
    await checkAuthentic(left, this.#parts);
    await journal.settled();
    const missing = await missingFromJournal(journal, left, this.#watermark);
    await Promise.all(missing.map((row) => journal.append(row)));
    await store.dropOutbox(left.map(({ id }) => id));
  }

  async #moveTo(mark: number): Promise<void> {
    if (mark - this.#watermark < STEP) return;
    await new ViewRows(this.#parts).write([[rowId(this.#parts.node), { index: mark }]]);
    this.#watermark = mark;
  }
}
