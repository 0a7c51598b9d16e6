/**
 * The views of a journal that nodes share. The leader follows the journal and writes the rows. To answer a question,
 * any node applies the entries after the stored position in memory, so no answer depends on the leader.
 */
import type { Clock } from '../../../core/clock.ts';
import { assertDefined } from '../../../core/ids.ts';
import { coalesceRuns } from '../../database/coalesce-runs.ts';
import { JournalError, type ServerJournal } from '../contract.ts';
import { CountersView, type OpenSession } from './counters.ts';
import { positionId } from './inventory.ts';
import { firstTime, fitsJournal, JournalViews, openJournalViews, parsePosition } from './journal-views.ts';
import type { ViewRows } from './view-rows.ts';

export interface SharedViewsParts {
  readonly journal: ServerJournal;
  readonly rows: ViewRows;
  readonly clock: Clock;
  readonly report: (error: Error) => void;
}

/** A reader keeps up to half a kilobyte for each entry that the rows do not cover. */
const MAX_TAIL = 500_000;

function viewParts({ journal, ...parts }: SharedViewsParts, role: 'leader' | 'reader', signal?: AbortSignal) {
  const entries = {
    get size() {
      return journal.size;
    },
    get first() {
      return journal.first;
    },
    async *read(index: number) {
      for await (const entry of journal.read(index)) {
        signal?.throwIfAborted();
        yield entry;
      }
    },
  };
  const node = journal.name;
  return { ...parts, role, node, journal: entries, counters: new CountersView(node, true) };
}

export class ViewsReader {
  readonly #parts: SharedViewsParts;
  #views: JournalViews | undefined;
  /** The position row that `#views` began with. */
  #position = '';
  #isWhole = false;

  constructor(parts: SharedViewsParts) {
    this.#parts = parts;
  }

  /** Returns views that include every event that any node had acknowledged before this call. */
  async current(): Promise<JournalViews> {
    await this.#update();
    return assertDefined(this.#views, 'views of the journal');
  }

  /** Returns how many entries the rows cover that the journal does not have. */
  async countMissing(): Promise<number> {
    const row = await this.#readPosition();
    return Math.max(0, (parsePosition(row)?.index ?? 0) - this.#parts.journal.size);
  }

  /** The row comes first, so that it is never ahead of the journal's size. */
  async #readPosition() {
    const { rows, journal } = this.#parts;
    const row = (await rows.get(positionId(journal.name)))?.value ?? {};
    await journal.catchUp();
    return row;
  }

  readonly #update = coalesceRuns(async () => {
    const { journal } = this.#parts;
    const row = await this.#readPosition();
    const stored = parsePosition(row);
    const position = JSON.stringify(row);
    const isKnown = position === this.#position;
    const isWhole = stored !== undefined && (isKnown ? this.#isWhole : await fitsJournal(row, journal));
    if (journal.size - (isWhole ? stored.index : journal.first) > MAX_TAIL)
      throw new JournalError('unavailable', 'The leader has not yet derived its rows from the journal.');
    if (isKnown) return this.#views?.advance();
    const parts = viewParts(this.#parts, 'reader');
    const since = isWhole && stored.index >= journal.first ? stored.since : await firstTime(parts);
    const views = new JournalViews(parts, { index: stored?.index ?? 0, since });
    await views.catchUp(isWhole ? row : undefined, row.hasGap === true);
    [this.#views, this.#position, this.#isWhole] = [views, position, isWhole];
  });
}

/** Keeps the rows during one term of the leader. Calls MUST NOT overlap. */
export class ViewsWriter {
  readonly #parts: SharedViewsParts;
  readonly #signal: AbortSignal;
  #views: JournalViews | undefined;

  constructor(parts: SharedViewsParts, signal: AbortSignal) {
    this.#parts = parts;
    this.#signal = signal;
  }

  get openSessions(): readonly OpenSession[] {
    return this.#views?.counters.open ?? [];
  }

  /** Applies the new entries. Returns how many entries were missing from the journal, if it loaded the rows. */
  async advance(): Promise<number> {
    await this.#parts.journal.catchUp();
    if (this.#views === undefined) {
      this.#views = await openJournalViews(viewParts(this.#parts, 'leader', this.#signal));
      await this.#views.write();
      return this.#views.missingEntries;
    }
    await this.#views.advance();
    if (this.#views.needsRebuild) {
      await this.#views.close();
      this.#views = undefined;
    }
    return 0;
  }

  /** Writes the rows, and returns the index before which they need no entry. */
  async write(): Promise<number> {
    await this.#views?.write();
    return this.#views?.written ?? 0;
  }
}
