/**
 * Opens and closes the journal and everything that is derived from it, in the right order. Once the domain state is
 * loaded, `begin` finishes the work of the last run. Only then may events be appended, and the views be read.
 */

import type { Clock } from '../../core/clock.ts';
import { assertDefined } from '../../core/ids.ts';
import type { JsonObject } from '../../core/json.ts';
import type { MaybePromise } from '../../core/maybe-promise.ts';
import { repeatSerially } from '../../core/repeat.ts';
import type { Store } from '../database/contract.ts';
import type { Leader } from '../database/leader.ts';
import type { LogAuthenticator, RowAuthenticator, Rows } from '../database/rows-contract.ts';
import type { EncodedEvent, EventFacts } from './contract.ts';
import { type DeclarationsEntry, SharedDeclarationEntries } from './declaration-entries.ts';
import type { BlockJournal } from './journal/journal.ts';
import { retryWhileFull } from './journal/retry-full-journal.ts';
import { journalWork } from './leader-work.ts';
import { type EventAccount, lockholmEvent } from './lockholm-event.ts';
import type { AccessKeyUse } from './views/access-key-uses.ts';
import { CounterSessions } from './views/counter-sessions.ts';
import type { Delivery } from './views/deliveries.ts';
import { positionId } from './views/inventory.ts';
import { type JournalViews, type LastUsage, ROW_REFUSED } from './views/journal-views.ts';
import type { KeyOutputs } from './views/key-outputs.ts';
import { searchRefusals } from './views/refusals.ts';
import { ViewsReader, ViewsWriter } from './views/shared-views.ts';
import { ViewRows } from './views/view-rows.ts';

export interface StartupRecovery {
  /** Engine sessions of a front that was killed, now closed. */
  readonly closedSessions: readonly string[];
}

export interface DeclarationList {
  /** Returns the journal's changes of declarations, oldest first. */
  all(): MaybePromise<readonly DeclarationsEntry[]>;
  close(): Promise<void>;
}

export interface Audit {
  readonly encodeEvent: (facts: EventFacts) => EncodedEvent;
  readonly journal: BlockJournal;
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
  readonly refusals: ReturnType<typeof searchRefusals>;
  /** The time of the previous run's last entry, in ms since the epoch; 0 if the journal was empty. */
  readonly lastTimeFound: number;
  /** How many entries were missing from the end of the journal when it was opened, according to the store. */
  readonly missingEntries: number;
  /**
   * Finishes the work of the last run. MUST be called once, when the domain state is loaded, before any other event is
   * appended and any request served. Rejects with JournalError or StoreError.
   */
  begin(authenticator: LogAuthenticator): Promise<StartupRecovery>;
  /** MUST be called once, after `begin`. */
  openDeclarations(rows: Rows): Promise<DeclarationList>;
  /** Ends all work that needs the authenticator, and numbers the last events. */
  finish(): Promise<void>;
}

export interface AuditOptions {
  /** The name of this node in its events. */
  readonly node: string;
  readonly journal: BlockJournal;
  readonly encodeEvent: (facts: EventFacts) => EncodedEvent;
  /** Its commits MUST require the leader's term. */
  readonly store: Store;
  readonly leader: Leader;
  readonly liveNodes: (rows: Rows) => Promise<ReadonlySet<string>>;
  readonly home: EventAccount;
  readonly clock: Clock;
  /** Returns undefined while nothing may be removed. */
  readonly retentionDays: () => number | undefined;
  /** Returns the index from which the backup or the tree still needs the entries. */
  readonly needed?: () => number;
  readonly report: (error: Error) => void;
  /** Milliseconds between the leader's rounds; default 1,000. */
  readonly tickMs?: number;
}

/** Every node checks after this many ticks that its own batches have arrived. */
const CHECK_EVERY = 10;
const REFUSAL_MS = 10_000;

export function openAudit(options: AuditOptions): Audit {
  const { journal, encodeEvent, store, home, clock, report, tickMs = 1000 } = options;
  const record = (name: string, facts: JsonObject) =>
    journal.append(encodeEvent(lockholmEvent(name, home, clock.now(), facts)));
  let begun: { authenticator: RowAuthenticator; rows: ViewRows; reader: ViewsReader } | undefined;
  const opened = () => assertDefined(begun, 'views of the journal');
  let latest: JournalViews | undefined;
  const views = async () => {
    latest = await opened().reader.current();
    return latest;
  };
  const { sessions, closeOwn, close, begin } = ownSessions(options, views, () => opened().rows);
  const found = { lastTime: 0, missingEntries: 0 };
  const stopping = new AsyncDisposableStack();
  let refusedAt = Number.NEGATIVE_INFINITY;
  const requestRebuild = (row: string) => {
    if (performance.now() - refusedAt < REFUSAL_MS) return;
    refusedAt = performance.now();
    record(ROW_REFUSED, { row }).catch(report);
  };
  const recordMissing = (missingEntries: number) => record('JournalCutShort', { missingEntries });
  const viewsParts = () => ({
    ...options,
    rows: new ViewRows({ store, authenticator: opened().authenticator }),
  });
  /** Returns the open sessions. */
  const storeViews = async () => {
    const writer = new ViewsWriter(viewsParts(), new AbortController().signal);
    const missingEntries = await writer.advance();
    if (missingEntries > 0) await recordMissing(missingEntries);
    return writer.openSessions;
  };
  const finish = () => stopping.disposeAsync();
  return {
    encodeEvent,
    journal,
    sessions,
    lastUsage: {
      get: async (keyArn) => (await views()).lastUsage.get(keyArn),
      get trackingStart() {
        return assertDefined(latest, 'result of get').lastUsage.trackingStart;
      },
    },
    keyOutputs: async (keyArn) => (await views()).keyOutputs(keyArn),
    accessKeyUse: async (accessKeyId) => (await views()).accessKeyUse(accessKeyId),
    deliveries: async (topic) => (await views()).deliveries(topic),
    permissionsChangedAt: async () => (await views()).permissionsChangedAt,
    refusals: searchRefusals(journal),
    get lastTimeFound() {
      return found.lastTime;
    },
    get missingEntries() {
      return found.missingEntries;
    },
    async begin(authenticator) {
      const rows = new ViewRows({ store, authenticator });
      await journal.open(authenticator, await nameOfViews(rows, options.node));
      // The batches of the last run decide what the journal has, and when it ended.
      await journal.catchUp();
      stopping.defer(() => journal.catchUp().catch(report));
      rows.onUnauthentic = requestRebuild;
      begun = { authenticator, rows, reader: new ViewsReader({ ...options, rows }) };
      found.missingEntries = await begun.reader.countMissing();
      found.lastTime = journal.lastTime;
      // A node that leads from its start is alone, so every open session is one of a front that was killed.
      const isAlone = options.leader.isLeading;
      const closedSessions = isAlone ? (await storeViews()).map(({ session }) => session) : [];
      if (isAlone) stopping.defer(() => storeViews().then(() => undefined, report));
      stopping.defer(closeOwn);
      await begin(closedSessions);
      stopping.defer(retryWhileFull(options));
      const checks = stopping.adopt(new AbortController(), (running) => running.abort());
      void repeatSerially({ tickMs: CHECK_EVERY * tickMs, report }, checks.signal, journal.catchUp);
      return { closedSessions };
    },
    async openDeclarations(rows) {
      const declarations = new SharedDeclarationEntries(rows, journal);
      const work = journalWork({
        ...options,
        tickMs,
        declarations,
        views: viewsParts,
        liveNodes: () => options.liveNodes(rows),
        closeSession: close,
        recordMissing,
      });
      return { all: () => declarations.all(), close: options.leader.whileLeading(work) };
    },
    finish,
  };
}

/** A journal that replaces a lost one keeps the name, so that the loss shows in the position row. */
async function nameOfViews(rows: ViewRows, node: string): Promise<string> {
  const prefix = positionId('');
  for await (const { id, value } of rows.scan(prefix))
    if (value !== undefined) return id.slice(prefix.length);
  return node;
}

/** Appending needs an engine, so a node closes its sessions before it closes its engines. */
function ownSessions(options: AuditOptions, views: () => Promise<JournalViews>, rows: () => ViewRows) {
  const { journal, report } = options;
  const own = new Set<string>();
  let current: JournalViews | undefined;
  const settled = async () => {
    await journal.settled();
    const found = await views();
    await found.counters.load(rows());
    current = found;
  };
  const all = new CounterSessions({
    ...options,
    journal: { append: (event) => journal.append(event), settled },
    view: { counters: (session) => current?.counters.counters(session) ?? [] },
  });
  const sessions: Audit['sessions'] = {
    opened(session, lane) {
      own.add(session);
      return all.opened(session, lane);
    },
    ended: async (session) => (own.delete(session) ? all.ended(session) : undefined),
  };
  // If this fails, the leader closes them once this node is gone.
  const closeOwn = async () => {
    await Promise.all([...own].map((session) => sessions.ended(session).catch(report)));
    await all.settled();
  };
  const begin = (left: readonly string[]) => all.begin(left);
  return { sessions, closeOwn, close: (session: string) => all.ended(session), begin };
}
