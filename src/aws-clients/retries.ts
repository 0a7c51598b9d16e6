/**
 * Retry policies for migrations and retrievals. A run can take hours, so it must survive a restart or an
 * overload of the source or the destination.
 *
 * An outage affects every request, and is retried for five minutes. Other transient errors, such as a status
 * of 500 or a truncated body, can recur forever for one damaged object, and are retried for about six
 * seconds.
 */
import { exponentialBackoff, type RetryPolicy, retry } from '@lockholm/base/scheduling/retry';
import { isOutage, isUnexpectedReply } from './errors.ts';

const SHORT_ATTEMPTS = 7;
/** How long a request is retried during an outage. */
const OUTAGE_MS = 5 * 60_000;
const backoff = exponentialBackoff(100, 3000);

/** Called once for each request that an outage has delayed for several seconds. */
export type OnOutage = () => void;

interface RetryOptions {
  readonly onOutage?: OnOutage | undefined;
  now?(): number;
}

/**
 * Returns the policy for one request. It counts time instead of attempts during an outage, so that nested
 * retries do not multiply. `now` returns milliseconds.
 */
export function retryPolicy(
  isTransient: (error: unknown) => boolean,
  { now = () => performance.now(), onOutage }: RetryOptions = {},
): Pick<RetryPolicy, 'isTransient'> & { pauseMs(failures: number): number } {
  let failures = 0;
  let otherFailures = 0;
  let deadline: number | undefined;
  return {
    pauseMs: backoff,
    isTransient(error) {
      if (!isTransient(error)) return false;
      if (!isOutage(error)) return ++otherFailures < SHORT_ATTEMPTS;
      if (++failures === SHORT_ATTEMPTS) onOutage?.();
      deadline ??= now() + OUTAGE_MS;
      return now() < deadline;
    },
  };
}

/**
 * Returns AWS SDK middleware that retries during an outage, and after a gateway's reply. The SDK's own
 * retries end after a few seconds.
 */
export const retryOutages =
  (onOutage: OnOutage | undefined) =>
  <Arguments, Result>(next: (args: Arguments) => Promise<Result>) =>
  (args: Arguments): Promise<Result> =>
    retry(
      () => next(args),
      retryPolicy((error) => isOutage(error) || isUnexpectedReply(error), { onOutage }),
    );
