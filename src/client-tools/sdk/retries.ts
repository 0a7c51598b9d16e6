/**
 * Retry policies for `lockholm migrate`. A run can take hours, so it must survive a restart or an overload of
 * the source or the destination.
 *
 * An outage affects every request, and is retried for five minutes. Other transient errors, such as a status
 * of 500 or a truncated body, can recur forever for one damaged object, and are retried for about six
 * seconds.
 */
import { exponentialBackoff, type RetryPolicy, retry } from '../../base/scheduling/retry.ts';
import { ApiFailure } from '../../cli/client/api-client.ts';
import { Failure } from '../../cli/terminal/failure.ts';
import { printNotice } from '../../cli/terminal/output.ts';
import { progressLine } from '../../cli/terminal/progress.ts';
import type { CallLockholm } from '../copier/contract.ts';
import { isOutage, isUnexpectedReply } from './errors.ts';

const SHORT_ATTEMPTS = 7;
const OUTAGE_MS = 5 * 60_000;
const backoff = exponentialBackoff(100, 3000);

let announcedAt = Number.NEGATIVE_INFINITY;

function announceOutage(): void {
  if (performance.now() - announcedAt < OUTAGE_MS) return;
  announcedAt = performance.now();
  progressLine().end();
  printNotice('A server is unavailable or overloaded. Retrying for up to five minutes.');
}

/**
 * Returns the policy for one request. It counts time instead of attempts during an outage, so that nested
 * retries do not multiply. `now` returns milliseconds.
 */
export function retryPolicy(
  isTransient: (error: unknown) => boolean,
  { now = () => performance.now(), onOutage = announceOutage } = {},
): Pick<RetryPolicy, 'isTransient'> & { pauseMs(failures: number): number } {
  let failures = 0;
  let otherFailures = 0;
  let deadline: number | undefined;
  return {
    pauseMs: backoff,
    isTransient(error) {
      if (!isTransient(error)) return false;
      if (!isOutage(error)) return ++otherFailures < SHORT_ATTEMPTS;
      if (++failures === SHORT_ATTEMPTS) onOutage();
      deadline ??= now() + OUTAGE_MS;
      return now() < deadline;
    },
  };
}

const isTransientCall = (error: unknown): boolean =>
  error instanceof ApiFailure ? error.status >= 500 || isOutage(error) : error instanceof Failure;

/**
 * Retries calls that got no response or a transient error. Retrying a write is safe: if only its response was
 * lost, the retry fails with a conflict instead of writing twice.
 */
export const withRetries =
  (call: CallLockholm): CallLockholm =>
  (name, input) =>
    retry(() => call(name, input), retryPolicy(isTransientCall));

/**
 * AWS SDK middleware that retries during an outage, and after a gateway's reply. The SDK's own retries end
 * after a few seconds.
 */
export const retryOutages =
  <Arguments, Result>(next: (args: Arguments) => Promise<Result>) =>
  (args: Arguments): Promise<Result> =>
    retry(
      () => next(args),
      retryPolicy((error) => isOutage(error) || isUnexpectedReply(error)),
    );
