/**
 * Counts the uses of each key on this HSM. The counts are in memory, and are written to the audit log at most
 * once an hour, when a key is deleted, and when the HSM stops. A crash loses at most the uses of one hour,
 * and never more than REPORT_USES.
 */

import { repeat } from '@lockholm/base/scheduling/repeat';
import type { AuditLog } from '../files/audit-log.ts';
import { HsmError } from '../protocol/errors.ts';

/**
 * The interval between reports. It is long to keep the audit log short, because an HSM reads all of it at
 * startup.
 */
const REPORT_MS = 3_600_000;
/**
 * A count is also written after this many uses, so that a crash loses only a small part of the 2^28 uses
 * allowed to a key with random IVs.
 */
const REPORT_USES = 1_000_000;

/** A key's uses since the HSM loaded its keys (`session`), in total, and as last written to the audit log. */
interface Count {
  session: number;
  total: number;
  reported: number;
}

/** Tracks each key's uses in this session and in total. Totals resume from the audit log after a restart. */
export class UseCounts {
  readonly #audit: AuditLog;
  readonly #counts = new Map<string, Count>();
  readonly #stopReporting: () => void;

  constructor(audit: AuditLog) {
    this.#audit = audit;
    this.#stopReporting = repeat(REPORT_MS, () => this.#reportIfPossible());
  }

  /** Counts one use. Returns the number of uses in this session. */
  count(handle: string): number {
    const count = this.#countOf(handle);
    count.session += 1;
    count.total += 1;
    if (count.total - count.reported >= REPORT_USES) this.#report(handle, count);
    return count.session;
  }

  total(handle: string): number {
    return this.#counts.get(handle)?.total ?? this.#audit.usesBefore(handle);
  }

  /** Writes the final count of a deleted key and stops tracking it. */
  end(handle: string): void {
    this.#reportIfPossible([handle]);
    this.#counts.delete(handle);
  }

  /** Writes all counts and stops the timer. */
  close(): void {
    this.#stopReporting();
    this.#reportIfPossible();
  }

  /**
   * Writes the unreported counts. If the disk is full, they wait for the next report, and `count` refuses
   * further uses once too many are unreported.
   */
  #reportIfPossible(handles: Iterable<string> = this.#counts.keys()): void {
    try {
      for (const handle of handles) {
        const count = this.#counts.get(handle);
        if (count !== undefined && count.total > count.reported) this.#report(handle, count);
      }
    } catch (error) {
      if (!(error instanceof HsmError)) throw error;
    }
  }

  #report(handle: string, count: Count): void {
    const { session, total, reported } = count;
    // The hourly counts of many keys can use up the audit log's rate limit, which must not stop a busy key.
    // So an entry that reports at least REPORT_USES new uses is exempt from that limit.
    const isRare = total - reported >= REPORT_USES;
    this.#audit.write('KEY_USES', { key: handle, details: { session, total } }, isRare);
    count.reported = total;
  }

  #countOf(handle: string): Count {
    const known = this.#counts.get(handle);
    if (known !== undefined) return known;
    const total = this.#audit.usesBefore(handle);
    const count = { session: 0, total, reported: total };
    this.#counts.set(handle, count);
    return count;
  }
}
