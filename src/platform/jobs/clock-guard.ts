/**
 * Guards against a clock that runs ahead, which would destroy keys before their date. If the clock is more than a day
 * past the last known time, destructive jobs wait until an operator confirms the clock. A server that was off for more
 * than a day looks the same, so it asks too. The doubt is stored in a row, so that neither a restart nor new journal
 * entries clear it. It clears automatically once the clock is back within a day of the last known time.
 *
 * The last known time is the later of the journal's last entry and the time in the row, so removing the journal does
 * not help. If both are missing, the clock is trusted only in a new store, which has no keys.
 */

import { DAY_MS } from '../../core/clock.ts';
import { ignoreConflict } from '../database/conflict.ts';
import type { Rows, RowsChange, Stored } from '../database/rows-contract.ts';
import { settingTable, untypedTable } from '../database/table.ts';

/** Milliseconds since the epoch. */
export interface ClockDoubt {
  /** The last time that was known to be right; 0 when none is known. */
  readonly known: number;
  /** The clock reading that raised the doubt. */
  readonly seen: number;
}

interface GuardRow {
  readonly doubt: ClockDoubt | null;
  /** The last trusted or operator-confirmed reading, updated hourly; 0 if there is none. */
  readonly known: number;
}

const guardTable = settingTable.as<GuardRow>();
const ROW_ID = 'clock-guard';
/** The row is updated at this interval, not with every reading of the clock. */
const STORE_EVERY_MS = 3_600_000;

export interface ClockGuardOptions {
  readonly rows: Rows;
  /** Returns the time of the journal's last entry, or 0. It MUST NOT reflect entries that this run has appended. */
  readonly lastTime: () => number;
}

/** Decides whether a clock reading is safe for destructive work. All times are in milliseconds since the epoch. */
export class ClockGuard {
  readonly #rows: Rows;
  /** The last trusted reading of the clock; 0 if there is none yet. */
  #known: number;

  constructor({ rows, lastTime }: ClockGuardOptions) {
    this.#rows = rows;
    this.#known = lastTime();
  }

  /**
   * Returns undefined if `now`, a reading of the clock, is trusted; the caller MUST then act on that reading alone.
   * Call it often, because each trusted reading is what the next one is compared with.
   */
  async check(now: number): Promise<ClockDoubt | undefined> {
    const row = await this.#rows.get(guardTable, ROW_ID);
    const { doubt = null, known: stored = 0 } = row?.value ?? {};
    if (doubt && now - doubt.known > DAY_MS) return doubt;
    const known = Math.max(this.#known, stored);
    if (doubt || now - known <= DAY_MS || (known === 0 && (await this.#isNew()))) {
      this.#known = now;
      if (doubt || Math.abs(now - stored) >= STORE_EVERY_MS)
        await this.#write(row, { doubt: null, known: now });
      return undefined;
    }
    const raised = { known, seen: now };
    await this.#write(row, { doubt: raised, known: stored });
    return raised;
  }

  /** Returns `now`, a reading of the clock, or the last time that is known while the clock is in doubt. */
  async trustedTime(now: number): Promise<number> {
    return (await this.check(now))?.known ?? now;
  }

  /**
   * Records that an operator confirmed `now`, a reading of the server's clock. `commit` is for a caller that commits
   * its own event with the change.
   */
  async acknowledgeClock(
    now: number,
    commit: (change: RowsChange) => Promise<void> = (change) => this.#rows.commit(change),
  ): Promise<void> {
    const row = await this.#rows.get(guardTable, ROW_ID);
    await commit(guardTable.upsert(ROW_ID, row, { doubt: null, known: now }));
  }

  /** Whether the store has neither keys nor buckets, so that nothing can be destroyed yet. */
  async #isNew(): Promise<boolean> {
    const found = await Promise.all(
      (['key', 'bucket'] as const).map((table) => this.#rows.scan(untypedTable(table), '', { limit: 1 })),
    );
    return found.every((rows) => rows.length === 0);
  }

  /** A conflict means that another front wrote the row first: its value counts, and is read next time. */
  async #write(row: Stored<GuardRow> | undefined, value: GuardRow): Promise<void> {
    await this.#rows.commit(guardTable.upsert(ROW_ID, row, value)).catch(ignoreConflict);
  }
}

/** Describes the doubt to an operator: what was observed, what it may mean, what to do. */
export function explainDoubt({ known, seen }: ClockDoubt): string {
  const time = (ms: number) => new Date(ms).toISOString();
  const compared =
    known === 0
      ? 'and this cannot be checked: the journal is empty, though there are keys'
      : `more than a day past ${time(known)}, the last time that is known`;
  return (
    `the clock read ${time(seen)}, ${compared}. Destructive jobs (such as deleting keys) wait. If the clock is ` +
    'right, as when the server was off that long, acknowledge it. If it is wrong, correct it: the jobs then resume ' +
    'automatically'
  );
}
