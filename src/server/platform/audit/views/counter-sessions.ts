/** Journals the beginning and the end of each engine session, whose counters number the uses of keys. */
import { setImmediate as turn } from 'node:timers/promises';
import type { Clock } from '../../../../base/clock.ts';
import type { EncodedEvent, EventFacts } from '../contract.ts';
import type { BlockJournal } from '../journal/journal.ts';
import type { EventAccount } from '../lockholm-event.ts';
import { sessionClosed, sessionOpened } from './counter-events.ts';
import type { Views } from './views.ts';

export interface CounterSessionsParts {
  readonly journal: Pick<BlockJournal, 'append' | 'settled'>;
  readonly encodeEvent: (facts: EventFacts) => EncodedEvent;
  readonly views: Pick<Views, 'counters'>;
  readonly home: EventAccount;
  readonly clock: Clock;
}

/** Appends the opening and closing events. Calls made before `begin` are queued until then. */
export class CounterSessions {
  readonly #parts: CounterSessionsParts;
  readonly #pending = new Set<Promise<void>>();
  /** Work that was requested before `begin`, in order; undefined afterwards. */
  #deferred: (() => Promise<void>)[] | undefined = [];

  constructor(parts: CounterSessionsParts) {
    this.#parts = parts;
  }

  /** MUST be called before a use in this session is appended. */
  opened(session: string, lane: string): Promise<void> {
    const { home, clock } = this.#parts;
    return this.#afterBegin(() => this.#append([sessionOpened(home, clock.now(), session, lane)]));
  }

  /** Closes the counters of an engine that ended or crashed, with the last numbers in the journal. */
  ended(session: string): Promise<void> {
    return this.#afterBegin(() => this.#end(session));
  }

  /** Resolves when all earlier calls have settled. MUST be awaited before the journal is closed. */
  async settled(): Promise<void> {
    await Promise.allSettled(this.#pending);
  }

  /**
   * Closes the sessions of a front that was killed, then opens those that engines have begun in the meantime.
   * MUST be called before any key is used.
   */
  async begin(left: readonly string[]): Promise<void> {
    for (const session of left) await this.#end(session);
    const deferred = this.#deferred ?? [];
    this.#deferred = undefined;
    await Promise.all(deferred.map((work) => work()));
  }

  /**
   * Defers work until `begin`: engines open their sessions before the journal is open.
   */
  #afterBegin(work: () => Promise<void>): Promise<void> {
    if (this.#deferred === undefined) return this.#track(work());
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    this.#deferred.push(() => this.#track(work()).then(resolve, reject));
    return promise;
  }

  async #end(session: string): Promise<void> {
    const { journal, views, home, clock } = this.#parts;
    // Answers that arrived before the engine ended count as uses. Their callers append events within this
    // turn.
    await turn();
    await journal.settled();
    const counters = await views.counters(session);
    await this.#append(sessionClosed(home, clock.now(), session, counters));
  }

  async #append(events: readonly EventFacts[]): Promise<void> {
    const { journal, encodeEvent } = this.#parts;
    await Promise.all(events.map((facts) => journal.append(encodeEvent(facts))));
  }

  #track(work: Promise<void>): Promise<void> {
    this.#pending.add(work);
    const done = () => this.#pending.delete(work);
    work.then(done, done);
    return work;
  }
}
