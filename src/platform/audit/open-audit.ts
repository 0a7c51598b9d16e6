/**
 * Opens and closes the journal and everything that is derived from it, in the right order. `openAudit` only reads. Once
 * the domain state is loaded, so that rows can be checked, `begin` finishes the work of the last run. Only then may
 * events be appended, and the views be read.
 */

import { systemClock } from '../../core/clock.ts';
import { assertDefined } from '../../core/ids.ts';
import type { MaybePromise } from '../../core/maybe-promise.ts';
import type { Store } from '../database/contract.ts';
import type { RowAuthenticator, Rows } from '../database/rows-contract.ts';
import type { EncodedEvent, EventFacts, ServerJournal } from './contract.ts';
import { DeclarationEntries, type DeclarationsEntry } from './declaration-entries.ts';
import { createEncoder } from './event.ts';
import { type FileJournal, type JournalOptions, openJournal } from './journal/journal.ts';
import { retryWhileFull } from './journal/retry-full-journal.ts';
import { type EventAccount, lockholmEvent } from './lockholm-event.ts';
import { Outbox, type Replayed, replayOutbox } from './outbox.ts';
import type { AccessKeyUse } from './views/access-key-uses.ts';
import { CounterSessions } from './views/counter-sessions.ts';
import { CountersView } from './views/counters.ts';
import type { Delivery } from './views/deliveries.ts';
import { type JournalViews, type LastUsage, openJournalViews } from './views/journal-views.ts';
import type { KeyOutputs } from './views/key-outputs.ts';
import { Refusals } from './views/refusals.ts';
import type { CheckViews } from './views/sources.ts';
import { ViewRows } from './views/view-rows.ts';

export interface AuditOptions extends JournalOptions {
  readonly folder: string;
  readonly store: Store;
  /** The account and Region that events of the whole node belong to. */
  readonly home: EventAccount;
}

export interface StartupRecovery extends Replayed {
  /** Engine sessions of a front that was killed, now closed. */
  readonly closedSessions: readonly string[];
}

export interface DeclarationList {
  /** Returns the journal's changes of declarations, oldest first. */
  all(): MaybePromise<readonly DeclarationsEntry[]>;
  close(): Promise<void>;
}

export interface Audit<J extends ServerJournal = ServerJournal> {
  readonly encodeEvent: (facts: EventFacts) => EncodedEvent;
  readonly journal: J;
  /**
   * MUST be called for each event that was committed with rows, once it is in the journal. MUST NOT be called before
   * `begin`.
   */
  readonly journalled: (eventId: string) => void;
  readonly sessions: Pick<CounterSessions, 'opened' | 'ended'>;
  readonly lastUsage: LastUsage;
  /** Returns the counts of ciphertexts, data keys and plaintexts that a key has produced. */
  readonly keyOutputs: (keyArn: string) => Promise<KeyOutputs>;
  /** The last request that an access key signed. */
  readonly accessKeyUse: (accessKeyId: string) => Promise<AccessKeyUse | undefined>;
  /** Returns who was issued credentials, or who received plaintext of a key or bucket. */
  readonly deliveries: (topic: string) => Promise<readonly Delivery[]>;
  /** Returns when permissions may last have changed, in ms since the epoch. */
  readonly permissionsChangedAt: () => MaybePromise<number>;
  /** Set for a journal in files. The blocks of a shared one have MACs. */
  readonly checkViews?: CheckViews;
  readonly refusals: Pick<Refusals, 'find'>;
  /** The time of the previous run's last entry, in ms since the epoch; 0 if the journal was empty. */
  readonly lastTimeFound: number;
  /** How many entries were missing from the end of the journal when it was opened, according to the store. */
  readonly missingEntries: number;
  /** Whether a row of the views was refused, and only a restart rebuilds it. Nodes rebuild theirs while they run. */
  readonly needsRestart?: () => boolean;
  /**
   * Finishes the work of the last run. MUST be called once, when the domain state is loaded, before any other event is
   * appended and any request served. Rejects with RowError for an outbox row that Lockholm did not write, or with
   * JournalError or StoreError.
   */
  begin(authenticator: RowAuthenticator): Promise<StartupRecovery>;
  /** MUST be called once, after `begin`. */
  openDeclarations(rows: Rows): Promise<DeclarationList>;
  /** Ends all work that needs the authenticator, and stores the views. Events can still be appended. */
  finish(): Promise<void>;
  close(): Promise<void>;
}

/** Opens the journal. Rejects with JournalError or StoreError. */
export async function openAudit(options: AuditOptions): Promise<Audit<FileJournal>> {
  const { clock = systemClock, home } = options;
  const journal = await openJournal(options.folder, options);
  try {
    const lastTimeFound = journal.lastTime;
    // Suspend retention until the domain state is loaded, which determines the entries that are still needed.
    journal.keepFrom(0);
    const encodeEvent = createEncoder(options.node);
    const parts = { ...options, journal, clock, encodeEvent };
    const counters = new CountersView(options.node);
    const sessions = new CounterSessions({ ...parts, view: counters });
    let opened: JournalViews | undefined;
    const views = () => assertDefined(opened, 'views of the journal');
    let outbox: Outbox | undefined;
    let stopTrying: () => void = () => undefined;
    const finish = async () => {
      await sessions.settled();
      await outbox?.close();
      await opened?.close();
    };
    return {
      encodeEvent,
      journal,
      journalled: (eventId) => outbox?.journalled(eventId),
      sessions,
      get lastUsage() {
        return views().lastUsage;
      },
      keyOutputs: (keyArn) => views().keyOutputs(keyArn),
      accessKeyUse: (accessKeyId) => views().accessKeyUse(accessKeyId),
      deliveries: (topic) => views().deliveries(topic),
      permissionsChangedAt: () => views().permissionsChangedAt,
      checkViews: (record, tree) => views().check(record, tree),
      refusals: new Refusals(journal),
      lastTimeFound,
      get missingEntries() {
        return views().missingEntries;
      },
      needsRestart: () => views().needsRebuild,
      async begin(authenticator) {
        const checked = { ...parts, authenticator };
        opened = await openJournalViews({ ...parts, counters, rows: new ViewRows(checked) });
        const { missingEntries } = opened;
        const replayed = await replayOutbox(checked);
        if (missingEntries > 0) {
          const facts = lockholmEvent('JournalCutShort', home, clock.now(), { missingEntries });
          await journal.append(encodeEvent(facts));
        }
        const closedSessions = await sessions.begin();
        outbox = new Outbox(checked);
        stopTrying = retryWhileFull(parts);
        return { ...replayed, closedSessions };
      },
      async openDeclarations(rows) {
        const list = await DeclarationEntries.open({ ...parts, rows });
        return { all: () => list.all, close: () => list.close() };
      },
      finish,
      async close() {
        stopTrying();
        await finish();
        await journal.close();
      },
    };
  } catch (error) {
    await journal.close();
    throw error;
  }
}
