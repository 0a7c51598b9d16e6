/**
 * Retries a journal whose disk was full by appending an event. A server that is not ready may get no more calls, so it
 * would not notice otherwise that there is disk space again.
 */
import type { Clock } from '../../../core/clock.ts';
import type { EncodedEvent, EventFacts } from '../contract.ts';
import { type EventAccount, lockholmEvent } from '../lockholm-event.ts';
import type { FileJournal } from './journal.ts';

export interface RetryParts {
  readonly journal: Pick<FileJournal, 'append' | 'failure'>;
  readonly encodeEvent: (facts: EventFacts) => EncodedEvent;
  readonly home: EventAccount;
  readonly clock: Clock;
  /** Milliseconds between attempts; default 1,000. */
  readonly everyMs?: number;
}

const EVERY_MS = 1_000;

/** Starts the retries. Returns a function that stops them. */
export function retryWhileFull({ journal, encodeEvent, home, clock, everyMs }: RetryParts): () => void {
  let since: string | undefined;
  const attempt = async (): Promise<void> => {
    const now = clock.now();
    since ??= new Date(now).toISOString();
    try {
      await journal.append(encodeEvent(lockholmEvent('JournalResumed', home, now, { refusedSince: since })));
    } catch {
      // The disk is still full. `journal.failure` has the reason, and the next attempt follows.
    }
  };
  const timer = setInterval(() => {
    if (journal.failure?.code === 'full') void attempt();
    else since = undefined;
  }, everyMs ?? EVERY_MS).unref();
  return () => clearInterval(timer);
}
