/**
 * Tracks the shortfall: the content that was not backed up, because the repository was full. Each recovery
 * point stores the sum, so it survives a restart. The next snapshot that fits ends the shortfall, because a
 * snapshot copies all content that is still needed.
 */

import type { BytesByAccount, RecoveryPoint, SkippedContent } from './recovery-point.ts';

/** A recovery point names this many accounts, so that it stays small. */
const MAX_ACCOUNTS = 10;
const OTHERS = 'others';

/** Returns `shortfall` plus the content that was skipped at `time`. */
export function withSkipped(
  shortfall: SkippedContent | undefined,
  time: number,
  skipped?: BytesByAccount,
): SkippedContent | undefined {
  if (skipped === undefined) return shortfall;
  const { [OTHERS]: others = 0, ...sums } = { ...shortfall?.bytes };
  for (const [account, bytes] of Object.entries(skipped)) sums[account] = (sums[account] ?? 0) + bytes;
  const named = Object.entries(sums).sort(([, a], [, b]) => b - a);
  const rest = named.splice(MAX_ACCOUNTS).reduce((sum, [, bytes]) => sum + bytes, others);
  return {
    since: Math.min(shortfall?.since ?? time, time),
    bytes: { ...Object.fromEntries(named), ...(rest > 0 && { [OTHERS]: rest }) },
  };
}

/** Keeps the current shortfall up to date as recovery points and snapshots finish. */
export class SkippedContentCounter {
  current: SkippedContent | undefined;
  /** The number of the last snapshot that was begun, and what was skipped after it. */
  #snapshot: { readonly number: number; later?: SkippedContent | undefined } | undefined;

  constructor(head: RecoveryPoint | undefined) {
    this.current = head?.shortfall;
  }

  beginSnapshot({ number }: RecoveryPoint): void {
    this.#snapshot = { number };
  }

  /**
   * Adds what was skipped for a finished recovery point or snapshot. A snapshot's count replaces all earlier
   * counts.
   */
  count({ number, time }: RecoveryPoint, isSnapshot: boolean, skipped: BytesByAccount | undefined): void {
    const snapshot = this.#snapshot;
    if (isSnapshot && snapshot?.number === number) {
      this.current = withSkipped(snapshot.later, this.current?.since ?? time, skipped);
      return;
    }
    this.current = withSkipped(this.current, time, skipped);
    if (snapshot && number > snapshot.number) snapshot.later = withSkipped(snapshot.later, time, skipped);
  }
}
