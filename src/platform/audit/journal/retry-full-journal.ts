/**
 * Probes the audit log with a new event after its disk was full or its database was unreachable. A server
 * that is not ready may receive no more calls, so it would otherwise never detect that the log is writable
 * again.
 */
import type { Clock } from '@lockholm/base/clock';
import { repeat } from '@lockholm/base/scheduling/repeat';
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
