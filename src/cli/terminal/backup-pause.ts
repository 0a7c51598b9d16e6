/**
 * Waits while the server refuses bulk work, such as a migration, because its backup cannot keep up. See
 * docs/internals/decisions/bulk-work.md.
 */

import { setTimeout as delay } from 'node:timers/promises';
import { BACKUP_NOT_READY } from '../../base/aws/bulk-work.ts';
import { exponentialBackoff } from '../../base/scheduling/retry.ts';
import { printable } from '../../base/text/printable.ts';
import { printNotice } from './output.ts';
import { progressLine } from './progress.ts';

/**
 * The backoff between attempts. Each attempt adds an audit event, and in a migration it may cost a request to
 * the source service.
 */
const pauseMs = exponentialBackoff(1000, 60_000);
const REPEAT_NOTICE_MS = 3_600_000;

export interface PauseListener {
  /** Called repeatedly with the server's reason while work is paused, possibly by concurrent requests. */
  onPause?(reason: string): void;
  readonly signal?: AbortSignal;
}

/** Repeats `attempt` until the server no longer refuses it because of its backup. There is no time limit. */
export async function retryWhilePaused<T>(
  attempt: () => Promise<T>,
  { onPause, signal }: PauseListener,
): Promise<T> {
  for (let refusals = 1; ; refusals++) {
    try {
      return await attempt();
    } catch (error) {
      if (!(error instanceof Error) || Object(error).code !== BACKUP_NOT_READY) throw error;
      // A single refusal is common just after the server's start.
      if (refusals > 1) onPause?.(error.message.replace(/^BackupNotReady:? /, ''));
    }
    await delay(pauseMs(refusals), undefined, { signal }).catch(() => signal?.throwIfAborted());
  }
}

/** When each reason was last printed, by `performance.now`. */
const announced = new Map<string, number>();

/** Prints the reason of a pause, at most once an hour. `more` are further lines of advice. */
export function announcePause(reason: string, ...more: readonly string[]): void {
  if (performance.now() - (announced.get(reason) ?? -Infinity) < REPEAT_NOTICE_MS) return;
  announced.set(reason, performance.now());
  progressLine().end();
  const resumes =
    'The work resumes automatically. You can also interrupt it, and run the command again later.';
  printNotice([`Paused. ${printable(reason)}`, resumes, ...more].join('\n'));
}
