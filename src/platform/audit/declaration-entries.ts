/**
 * Lists the journal entries that record changes to declarations. The custody report compares the database with this
 * list, because a row can be deleted without a trace, but a journal entry cannot.
 *
 * The list is stored with the index of the next entry to read, so that startup need not read the whole journal. If the
 * stored list is deleted or rolled back, it is completed by rereading more of the journal.
 */

import { coalesceRuns } from '../database/coalesce-runs.ts';
import type { Rows } from '../database/rows-contract.ts';
import { settingTable } from '../database/table.ts';
import type { JournalEntry, ServerJournal } from './contract.ts';
import { entryFacts, entryTime, envelopeIncludes } from './entry.ts';

export const DECLARATIONS_CHANGED = 'DeclarationsChanged';

export interface DeclarationsEntry {
  /** Absent for entries that retention removed from the journal before they were listed. */
  readonly id?: string;
  /** Milliseconds since the epoch. */
  readonly time: number;
}

interface StoredList {
  readonly index: number;
  readonly entries: readonly DeclarationsEntry[];
}
const listTable = settingTable.as<StoredList>();

function addEntry(entries: DeclarationsEntry[], entry: JournalEntry): void {
  const { id, time, type, name } = entryFacts(entry);
  if (type !== 'LockholmEvent' || name !== DECLARATIONS_CHANGED) return;
  if (!entries.some((known) => known.id === id)) entries.push({ id, time });
}

/** The list of a journal that nodes share. It reads the journal only when it is asked, and the leader stores it. */
export class SharedDeclarationEntries {
  readonly #rows: Pick<Rows, 'get' | 'commit'>;
  readonly #journal: ServerJournal;
  #list: StoredList = { index: 0, entries: [] };

  constructor(rows: Pick<Rows, 'get' | 'commit'>, journal: ServerJournal) {
    this.#rows = rows;
    this.#journal = journal;
  }

  /** Oldest first. Rejects with JournalError, StoreError, or RowError if the list is not authentic. */
  async all(): Promise<readonly DeclarationsEntry[]> {
    await this.#update();
    return this.#list.entries;
  }

  /** Stores the list, and returns the index before which it needs no entry. */
  async store(): Promise<number> {
    await this.#update();
    const [id, list] = [idOf(this.#journal.name), this.#list];
    const stored = await this.#rows.get(listTable, id);
    if (stored?.value.index !== list.index) await this.#rows.commit(listTable.upsert(id, stored, list));
    return list.index;
  }

  readonly #update = coalesceRuns(async () => {
    const journal = this.#journal;
    const stored = (await this.#rows.get(listTable, idOf(journal.name)))?.value;
    await journal.catchUp();
    const isNewer = stored !== undefined && stored.index > this.#list.index;
    const known = await clampToJournal(isNewer ? stored : this.#list, journal);
    const list = { index: journal.size, entries: [...known.entries] };
    for await (const entry of journal.read(known.index, 'own'))
      if (envelopeIncludes(entry, DECLARATIONS_CHANGED)) addEntry(list.entries, entry);
    this.#list = list;
  });
}

const idOf = (node: string): string => `declaration-entries/${node}`;

/** Moves the list's index into the journal's range. If retention removed unread entries, adds a placeholder. */
async function clampToJournal(
  { index, entries }: StoredList,
  journal: Pick<ServerJournal, 'read' | 'size' | 'first'>,
): Promise<StoredList> {
  const { first, size } = journal;
  if (index > size) return { index: first, entries };
  if (index >= first) return { index, entries };
  for await (const entry of journal.read(first))
    return { index: first, entries: [...entries, { time: entryTime(entry) }] };
  return { index: first, entries };
}
