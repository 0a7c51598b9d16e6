/**
 * Opens and closes the journal (the audit log's storage) and the views (data derived from the log), in the
 * right order. Once the engines have their keys, `begin` finishes the work that the previous process left.
 * Only then may events be appended and the views be read.
 */

import type { Clock } from '@lockholm/base/clock';
import { assertDefined } from '@lockholm/base/ids';
import type { MaybePromise } from '@lockholm/base/scheduling/maybe-promise';
import { repeatSerially } from '@lockholm/base/scheduling/repeat';
import type { JsonObject } from '@lockholm/base/text/json';
import type { Store } from '../database/contract.ts';
import type { Leader } from '../database/leader.ts';
import type { LogAuthenticator, RowAuthenticator } from '../database/rows-contract.ts';
import type { EncodedEvent, EventFacts } from './contract.ts';
import { DERIVED_ROW_REFUSED, type EntryListener } from './follower/follower.ts';
import type { BlockJournal } from './journal/journal.ts';
import { retryWhileFull } from './journal/retry-full-journal.ts';
import { journalWork } from './leader-work.ts';
import { type EventAccount, JOURNAL_CUT_SHORT, lockholmEvent } from './lockholm-event.ts';
import { trackingStart } from './views/last-usage.ts';
import { searchRefusals } from './views/refusals.ts';
import { createViews, type Views } from './views/views.ts';

export interface Audit extends Views {
  readonly encodeEvent: (facts: EventFacts) => EncodedEvent;
  readonly journal: BlockJournal;
  readonly refusals: ReturnType<typeof searchRefusals>;
  /** The time of the previous run's last entry, in ms since the epoch; 0 if the journal was empty. */
  readonly lastTimeFound: number;
  /**
   * How many entries were missing from the end of the journal when it was opened, according to the database.
   */
  readonly missingEntries: number;
  /**
   * Finishes the work of the last run. MUST be called once, when the engines have their keys, before any
   * other event is appended and any request served. Rejects with JournalError or StoreError.
   */
  begin(authenticator: LogAuthenticator): Promise<void>;
  /**
   * Records in the audit log that the API process has started. Its settings may have changed, so the views
   * count that as a change of permissions. A failure is only reported, because a server must start even on a
   * full disk.
   */
  recordStart(): Promise<void>;
  /**
   * Runs the audit log's background work whenever this node is the leader. MUST be called once, after
   * `begin`. Returns a function that stops the work.
   */
  lead(): () => Promise<void>;
  /**
   * Calls `listener` with the entries that the views read. In a cluster, entries can be repeated or skipped.
   * Returns a function that removes the listener.
   */
  watchEntries(listener: EntryListener): () => void;
  /** Ends all work that needs the authenticator, and gives the last events their indexes. */
  finish(): Promise<void>;
}

export interface AuditOptions {
  /** The name of this node in its events. */
  readonly node: string;
  readonly journal: BlockJournal;
  readonly encodeEvent: (facts: EventFacts) => EncodedEvent;
  /** The database. It MUST refuse the commits of background work once this node is no longer the leader. */
  readonly store: Store;
  readonly leader: Leader;
  readonly home: EventAccount;
  readonly clock: Clock;
  /** Returns the retention period in days, or undefined while nothing may be removed. */
  readonly retentionDays: () => MaybePromise<number | undefined>;
  /** Returns the index from which the backup or the Merkle tree still needs the entries. */
  readonly needed?: () => number;
  /** Records that the entries before `first` expire. They are removed only once the promise has resolved. */
  readonly announceExpiry?: (first: number, days: number) => Promise<void>;
  readonly report: (error: Error) => void;
  /** Milliseconds between the leader's rounds; default 1,000. */
  readonly tickMs?: number;
}

/** The ticks between each node's checks that its own batches of events have reached the journal. */
const CHECK_EVERY = 10;
/** The minimum interval between two reports of damaged views. */
const REFUSAL_MS = 10_000;

export function openAudit(options: AuditOptions): Audit {
  const { journal, encodeEvent, home, clock, report, tickMs = 1000 } = options;
  const record = (name: string, facts: JsonObject) =>
    journal.append(encodeEvent(lockholmEvent(name, home, clock.now(), facts)));
  let begun: RowAuthenticator | undefined;
  const listeners = new Set<EntryListener>();
  let refusedAt = Number.NEGATIVE_INFINITY;
  const { views, follower } = createViews({
    ...options,
    authenticator: {
      authenticate: (rows) => assertDefined(begun, 'authenticator').authenticate(rows),
      verify: (rows) => assertDefined(begun, 'authenticator').verify(rows),
    },
    onEntry(entry, facts) {
      for (const listener of listeners) listener(entry, facts);
    },
    onDamage(error) {
      if (performance.now() - refusedAt < REFUSAL_MS) return;
      refusedAt = performance.now();
      report(new Error(`${error.message}, and will be rebuilt. Find out who can write to the store`));
      record(DERIVED_ROW_REFUSED, { reason: error.message }).catch(report);
    },
    recordMissing: (missingEntries) => record(JOURNAL_CUT_SHORT, { missingEntries }),
  });
  const found = { lastTime: 0, missingEntries: 0 };
  const stopping = new AsyncDisposableStack();
  /** Saves the views. A failure is only reported, because a full disk must not block startup or shutdown. */
  const save = () => follower.save().catch(report);
  return {
    ...views,
    encodeEvent,
    journal,
    refusals: searchRefusals(journal),
    get lastTimeFound() {
      return found.lastTime;
    },
    get missingEntries() {
      return found.missingEntries;
    },
    async begin(authenticator) {
      await journal.open(authenticator, options.node);
      // Give indexes to the events that the last run left, because they determine the journal's size and its
      // last time.
      await journal.catchUp();
      stopping.defer(() => journal.catchUp().catch(report));
      found.lastTime = journal.lastTime;
      begun = authenticator;
      await follower.advance();
      found.missingEntries = follower.missingEntries;
      // A node that is already the leader at startup is the only node.
      if (options.leader.isLeading) {
        if (follower.missingEntries > 0) await save();
        stopping.defer(save);
        // If the views' pages are missing, rebuild them now, so that no call has to fail first.
        await follower.readOrRepair(trackingStart, '').catch(report);
      }
      stopping.defer(retryWhileFull(options));
      const checks = stopping.adopt(new AbortController(), (running) => running.abort());
      void repeatSerially({ tickMs: CHECK_EVERY * tickMs, report }, checks.signal, journal.catchUp);
    },
    recordStart: () => record('ServerStarted', {}).then(() => undefined, report),
    lead: () => options.leader.whileLeading(journalWork({ ...options, tickMs, follower })),
    watchEntries(listener) {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
    finish: () => stopping.disposeAsync(),
  };
}
