/**
 * Retries a journal whose disk was full, or whose database was unreachable, by appending an event. A server
 * that is not ready may get no more calls, so it would not notice otherwise that the journal can be written
 * again.
 */
import type { Clock } from '../../../../base/clock.ts';
import { repeat } from '../../../../base/scheduling/repeat.ts';
import type { EncodedEvent, EventFacts, ServerJournal } from '../contract.ts';
import { type EventAccount, lockholmEvent } from '../lockholm-event.ts';

export interface RetryParts {
  readonly journal: Pick<ServerJournal, 'append' | 'failure'>;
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
  let isTrying = false;
  const attempt = async (): Promise<void> => {
    const now = clock.now();
    since ??= new Date(now).toISOString();
    isTrying = true;
    try {
      await journal.append(encodeEvent(lockholmEvent('JournalResumed', home, now, { refusedSince: since })));
    } catch {
      // The disk is still full. `journal.failure` has the reason, and the next attempt follows.
    }
    isTrying = false;
  };
  return repeat(everyMs ?? EVERY_MS, () => {
    if (isTrying) return;
    if (journal.failure) void attempt();
    else since = undefined;
  });
}
