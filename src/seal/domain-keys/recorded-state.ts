/**
 * Finds the last domain state in the journal: its epoch and hash. A row, the saved scan, stores the result up to some index,
 * so that startup reads only later entries. An old saved scan only causes more reading, so a rolled-back store cannot
 * hide newer epochs. A forged saved scan fails its MAC.
 */

import { type Journal, type JournalEntry, JournalError } from '../../platform/audit/contract.ts';
import { parseBody, parseEnvelope } from '../../platform/audit/entry.ts';
import { isConflict } from '../../platform/database/conflict.ts';
import type { Rows } from '../../platform/database/rows-contract.ts';
import { settingTable } from '../../platform/database/table.ts';

export const STATE_EVENT = 'DomainStateChanged';

export interface RecordedState {
  /** 0 if the journal records no state. */
  readonly epoch: number;
  /** Hex SHA-256 of the sealed state. */
  readonly sha256: string;
  /** An index at or before the entry that records this state. Retention must keep all entries from here on. */
  readonly at: number;
}
interface SavedScan extends RecordedState {
  /** Entries before this one are accounted for. */
  readonly index: number;
}
const savedScanTable = settingTable.as<SavedScan>();

const NONE: SavedScan = { index: 0, epoch: 0, sha256: '', at: 0 };
/** The number of entries between saved scans. Reading this many takes a fraction of a second. */
const SAVE_INTERVAL = 50_000;
const NAME_FIELD = Buffer.from(`"name":"${STATE_EVENT}"`);

export interface RecordingJournal extends Pick<Journal, 'size' | 'read' | 'catchUp'> {
  /** The name in the id of the saved scan. */
  readonly name: string;
  /** Whether other nodes record states too. */
  readonly isShared: boolean;
  /** Index of the first entry of the current segment. */
  readonly lastSegment: number;
  /** Prevents retention from deleting this entry and later ones. */
  keepFrom(index: number): void;
}

/**
 * Returns the last recorded state, reading from the saved scan `saved`. Without one it reads the whole journal, as is
 * needed if the store is new or its rows cannot be verified.
 */
export const recordedSince = async (
  journal: Pick<Journal, 'read'>,
  saved: SavedScan = NONE,
): Promise<RecordedState> => {
  let last: RecordedState = saved;
  for await (const entry of journal.read(saved.index, 'own')) {
    const state = stateIn(entry);
    // A node may record a state just after another node has replaced it.
    if (state !== undefined && state.epoch >= last.epoch) last = state;
  }
  return { epoch: last.epoch, sha256: last.sha256, at: last.at };
};

function stateIn(entry: JournalEntry): RecordedState | undefined {
  const { buffer, byteOffset, byteLength } = entry.envelope;
  if (!Buffer.from(buffer, byteOffset, byteLength).includes(NAME_FIELD)) return undefined;
  const { type, name, errorCode } = parseEnvelope(entry);
  if (type !== 'LockholmEvent' || name !== STATE_EVENT || errorCode !== undefined) return undefined;
  // Erasing a body contradicts no checkpoint, and would make an older state look like the last one.
  if (entry.body.length === 0)
    throw new JournalError(
      'corrupt',
      `Entry ${entry.index} of the journal recorded a domain state, but its body was erased. Restore the last backup, and find out who can write to the journal.`,
    );
  const facts = parseBody(entry)?.additionalEventData;
  return typeof facts?.epoch === 'number'
    ? { epoch: facts.epoch, sha256: String(facts.sha256), at: entry.index }
    : undefined;
}

/**
 * Tracks the last state in the journal. Calls must not overlap with each other, or with the writing of a state's
 * entry.
 */
export class RecordedStates {
  readonly #rows: Rows;
  readonly #journal: RecordingJournal;
  readonly #rowId: string;
  #index = 0;
  #last: RecordedState = NONE;

  constructor(rows: Rows, journal: RecordingJournal) {
    this.#rows = rows;
    this.#journal = journal;
    this.#rowId = `domain-recorded/${journal.name}`;
  }

  /** Returns the last recorded state. Rejects with RowError if the saved scan fails verification. */
  async read(): Promise<RecordedState> {
    const stored = await this.#rows.get(savedScanTable, this.#rowId);
    await this.#journal.catchUp();
    // A saved scan beyond the end of the journal belongs to another journal.
    const saved = stored !== undefined && stored.value.index <= this.#journal.size ? stored.value : NONE;
    this.#index = saved.index;
    this.note(await recordedSince(this.#journal, saved));
    return this.#last;
  }

  /** Notes that this state was journalled, and protects its entry from retention. */
  note(state: RecordedState): void {
    this.#last = state;
    this.#journal.keepFrom(state.at);
  }

  /** Whether the state's entry is in an older segment, which retention cannot delete until the entry is repeated. */
  get aging(): boolean {
    return this.#last.at < this.#journal.lastSegment;
  }

  /** Whether a new saved scan is due. */
  get behind(): boolean {
    return this.#journal.size - this.#index >= SAVE_INTERVAL;
  }

  async save(): Promise<void> {
    if (this.#journal.isShared) return this.#saveShared();
    const index = this.#journal.size;
    const before = await this.#rows.get(savedScanTable, this.#rowId);
    const value: SavedScan = { ...this.#last, index };
    await this.#rows.commit(savedScanTable.upsert(this.#rowId, before, value));
    this.#index = index;
  }

  /** Other nodes may have recorded states, so the entries are read. The first node that finds this due does it. */
  async #saveShared(): Promise<void> {
    const before = await this.#rows.get(savedScanTable, this.#rowId);
    await this.#journal.catchUp();
    const index = this.#journal.size;
    const saved = before !== undefined && before.value.index <= index ? before.value : NONE;
    this.#index = saved.index;
    if (!this.behind) return;
    const value: SavedScan = { ...(await recordedSince(this.#journal, saved)), index };
    try {
      await this.#rows.commit(savedScanTable.upsert(this.#rowId, before, value));
    } catch (error) {
      if (!isConflict(error)) throw error;
    }
    this.#index = index;
  }
}
