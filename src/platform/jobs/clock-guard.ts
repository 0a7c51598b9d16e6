/**
 * Guards against a system clock that jumps ahead, which would destroy keys and objects before they are due.
 *
 * A jump is a step of more than a day between two clock readings. After a jump, the clock is "in doubt". A
 * server that was off for a weekend sees the same step, so in that case the doubt must end without an
 * operator. The rules are:
 * - After any jump, destruction pauses for the length of the jump, up to seven days.
 * - A jump of up to seven days that is found at startup needs no operator. After the pause, its only effect
 *   is to extend the object locks that began before the jump.
 * - A longer jump, or a jump while the process is running, needs an operator's confirmation. Until then,
 *   object locks do not expire and neither the audit log nor the backups are pruned, because a clock that is
 *   ahead would end their retention early.
 * - Jumps add up. Setting the clock back ends the doubt.
 *
 * The guard's state is stored in a database row, so it survives a restart.
 *
 * A reading is compared only with earlier readings that the guard has checked and stored. Timestamps in the
 * audit log are unchecked: a failed start, or another node that starts a moment earlier, may already have
 * logged the time after the jump. The audit log is therefore used only until the row exists. If the audit log
 * is empty too, the clock is trusted only if the database is new and has no keys.
 */

import { DAY_MS } from '@lockholm/base/clock';
import { ignoreConflict, retryConflicts } from '../database/conflict.ts';
import type { Rows, RowsChange, Stored } from '../database/rows-contract.ts';
import { hasRows } from '../database/scan-all.ts';
import { settingTable, untypedTable } from '../database/table.ts';

/** A clock jump that is not resolved yet. Times are in milliseconds since the epoch. */
export interface ClockDoubt {
  /** The last time that was known to be correct, or 0 if there is none. */
  readonly known: number;
  /** The clock reading after the latest jump. */
  readonly seen: number;
  /** The sum of the jumps, in milliseconds. */
  readonly ahead: number;
  /** Set if the clock jumped under a running process. */
  readonly wasRunning?: true;
}

/**
 * A jump whose pause has ended without an operator's confirmation. The clock may still be ahead by that much.
 */
type Unconfirmed = Pick<ClockDoubt, 'seen' | 'ahead'>;

interface GuardRow {
  /**
   * The unconfirmed jumps, oldest first. They are stored separately, so that an object lock is extended only
   * by the jumps after it began.
   */
  readonly unconfirmed?: readonly Unconfirmed[];
  readonly doubt: ClockDoubt | null;
  /** The last clock reading, updated hourly; 0 if there is none. */
  readonly known: number;
}

const guardTable = settingTable.as<GuardRow>();
const ROW_ID = 'clock-guard';
/** The row is updated at this interval, not with every reading of the clock. */
const STORE_EVERY_MS = 3_600_000;
const MAX_PAUSE_MS = 7 * DAY_MS;
const MAX_UNCONFIRMED = 64;

/** Returns the clock reading at which destruction resumes. */
export const pausedUntil = (doubt: ClockDoubt): number => doubt.seen + Math.min(doubt.ahead, MAX_PAUSE_MS);

/** Whether the doubt continues after the pause, until an operator confirms or corrects the clock. */
export const needsOperator = (doubt: ClockDoubt): boolean => doubt.wasRunning ?? doubt.ahead > MAX_PAUSE_MS;

/** Returns the state of an existing doubt after the new clock reading `now`. */
function advance(doubt: ClockDoubt, row: GuardRow, now: number): Omit<GuardRow, 'known'> {
  const step = now - Math.max(row.known, doubt.seen);
  const next = Math.abs(step) > DAY_MS ? { ...doubt, seen: now, ahead: doubt.ahead + step } : doubt;
  const isCorrected = next.ahead <= DAY_MS || now - next.known <= DAY_MS;
  if (isCorrected) return { doubt: null };
  if (now < pausedUntil(next) || needsOperator(next)) return { doubt: next };
  const jumps = [...(row.unconfirmed ?? []), { seen: next.seen, ahead: next.ahead }];
  return { doubt: null, unconfirmed: joinOldest(jumps) };
}

/**
 * Limits the size of the row by merging the two oldest jumps. Merging can extend a lock, but never shorten
 * it.
 */
function joinOldest(jumps: readonly Unconfirmed[]): readonly Unconfirmed[] {
  const [first, second, ...later] = jumps;
  if (!first || !second || jumps.length <= MAX_UNCONFIRMED) return jumps;
  return [{ seen: Math.max(first.seen, second.seen), ahead: first.ahead + second.ahead }, ...later];
}

const sumAfter = (since: number, jumps: GuardRow['unconfirmed'] = []): number =>
  jumps.reduce((sum, { seen, ahead }) => (since < seen ? sum + ahead : sum), 0);

/** A time, in milliseconds since the epoch, that has certainly been reached even if the clock has jumped. */
export type TrustedTime = number & { readonly trusted: unique symbol };

/**
 * Returns the time that the server trusted at a recovery point of the backup.
 *
 * @param rows The database as restored to that point.
 * @param time The server's clock reading at that point, in milliseconds since the epoch.
 */
export async function trustedTimeOfPoint(rows: Rows, time: number): Promise<TrustedTime> {
  const { doubt, known = time } = (await rows.get(guardTable, ROW_ID))?.value ?? {};
  const trusted = doubt?.known ?? (time - known > DAY_MS ? known : time);
  return Math.min(time, trusted) as TrustedTime;
}

export interface ClockGuardOptions {
  readonly rows: Rows;
  /**
   * Returns the time of the last audit log entry, or 0. It MUST ignore entries that this process has
   * appended.
   */
  readonly lastTime: () => number;
}

/**
 * Decides whether a clock reading is safe for destructive work. All times are in milliseconds since the
 * epoch.
 */
export class ClockGuard {
  readonly #rows: Rows;
  /** The last trusted reading of the clock; 0 if there is none yet. */
  #known = 0;
  readonly #lastLogged: number;
  /**
   * The largest offset of a trusted reading from the monotonic clock. Using the largest means that correcting
   * a clock that was behind does not look like a jump.
   */
  #offset: number | undefined;

  constructor({ rows, lastTime }: ClockGuardOptions) {
    this.#rows = rows;
    this.#lastLogged = lastTime();
  }

  /**
   * Checks the clock reading `now`. Call this often, because each trusted reading is the baseline for the
   * next.
   *
   * @returns The doubt, or undefined if the reading is trusted. The caller MUST then act on that reading, and
   *   not read the clock again.
   */
  async check(now: number): Promise<ClockDoubt | undefined> {
    return (await this.#update(now)).doubt ?? undefined;
  }

  async #update(now: number): Promise<GuardRow> {
    const row = await this.#rows.get(guardTable, ROW_ID);
    const last: GuardRow = { doubt: null, known: 0, ...row?.value };
    const { doubt: before, known: stored } = last;
    // While the row has a doubt, all nodes compare only with the row, so that each jump is counted once.
    const found = before
      ? advance(before, last, now)
      : { doubt: await this.#findJump(Math.max(this.#known, stored) || this.#lastLogged, now) };
    const next = { ...last, ...found, known: now };
    if (next.doubt === null) {
      this.#known = now;
      this.#offset = Math.max(this.#offset ?? -Infinity, now - performance.now());
    }
    if (next.doubt !== before || Math.abs(now - stored) >= STORE_EVERY_MS) await this.#write(row, next);
    return next;
  }

  /** Whether keys and objects that are due at `now`, a reading of the clock, may be destroyed. */
  async mayDestroy(now: number): Promise<boolean> {
    const doubt = await this.check(now);
    return doubt === undefined || now >= pausedUntil(doubt);
  }

  /**
   * Returns the clock reading `now`, or the last trusted time if the clock is in doubt.
   *
   * @param since The start of the period that the caller is checking, such as an object lock. Unconfirmed
   *   jumps after this time are subtracted from the result.
   */
  async trustedTime(now: number, since = Infinity): Promise<TrustedTime> {
    const { doubt, unconfirmed } = await this.#update(now);
    return ((doubt?.known ?? now) - sumAfter(since, unconfirmed)) as TrustedTime;
  }

  /** Returns the sum of all unconfirmed jumps, in milliseconds. `trustedTime` subtracts at most this much. */
  async unconfirmedMs(): Promise<number> {
    return sumAfter(0, (await this.#rows.get(guardTable, ROW_ID))?.value.unconfirmed);
  }

  /**
   * Records that an operator confirmed `now`, a reading of the server's clock. Pass `commit` to write an
   * audit event in the same transaction.
   */
  async acknowledgeClock(
    now: number,
    commit: (change: RowsChange) => Promise<void> = (change) => this.#rows.commit(change),
  ): Promise<void> {
    const row = await this.#rows.get(guardTable, ROW_ID);
    await commit(guardTable.upsert(ROW_ID, row, { doubt: null, known: now }));
  }

  /**
   * Treats the period from `since` to `now` as downtime, and so as a jump if it is longer than a day. It is
   * meant for a period in which clients could not reach the server. The call is idempotent.
   */
  async recordTimeOff(since: number, now: number): Promise<void> {
    if (now - since <= DAY_MS) return;
    await retryConflicts(async () => {
      const row = await this.#rows.get(guardTable, ROW_ID);
      const before = row?.value.doubt;
      const known = Math.min(since, before?.known ?? since);
      const doubt = {
        ...before,
        known,
        seen: now,
        ahead: Math.max(now - since, before?.ahead ?? 0),
      };
      await this.#rows.commit(guardTable.upsert(ROW_ID, row, { ...row?.value, doubt, known: now }));
    });
  }

  async #findJump(known: number, now: number): Promise<ClockDoubt | null> {
    if (now - known <= DAY_MS || (known === 0 && (await this.#isNew()))) return null;
    const wasRunning = now - performance.now() - (this.#offset ?? Infinity) > DAY_MS;
    return { known, seen: now, ahead: now - known, ...(wasRunning && { wasRunning }) };
  }

  /** Whether the database has neither keys nor buckets, so that nothing can be destroyed yet. */
  async #isNew(): Promise<boolean> {
    const found = await Promise.all(
      (['key', 'bucket'] as const).map((table) => hasRows(this.#rows, untypedTable(table))),
    );
    return !found.includes(true);
  }

  /**
   * Stores the row. A conflict is ignored: another node wrote first, and the next check reads that node's
   * value.
   */
  async #write(row: Stored<GuardRow> | undefined, value: GuardRow): Promise<void> {
    await this.#rows.commit(guardTable.upsert(ROW_ID, row, value)).catch(ignoreConflict);
  }
}

/** Describes the doubt to an operator: what was observed, what it may mean, what to do. */
export function explainDoubt(doubt: ClockDoubt): string {
  const { known, seen } = doubt;
  const time = (ms: number) => new Date(ms).toISOString();
  const compared =
    known === 0
      ? 'and this cannot be checked: the audit log is empty, though there are keys'
      : `more than a day past ${time(known)}, as when the server was off that long`;
  const retention = needsOperator(doubt)
    ? 'Object locks and the retention of the audit log and of backups wait until the clock is acknowledged or corrected'
    : 'They then resume automatically';
  return `the clock read ${time(seen)}, ${compared}. Deletions wait until ${time(pausedUntil(doubt))}. ${retention}`;
}
