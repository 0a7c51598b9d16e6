/** Like ../open-audit.ts, for a node on PostgreSQL. There is no outbox to replay, and the leader keeps the views. */
import { randomUUID } from 'node:crypto';
import type { Clock } from '../../../core/clock.ts';
import { assertDefined } from '../../../core/ids.ts';
import type { JsonObject } from '../../../core/json.ts';
import { repeatSerially } from '../../../core/repeat.ts';
import type { Store } from '../../database/contract.ts';
import type { Leader } from '../../database/leader.ts';
import type { RowAuthenticator, Rows } from '../../database/rows-contract.ts';
import type { EncodedEvent, EventFacts } from '../contract.ts';
import { SharedDeclarationEntries } from '../declaration-entries.ts';
import { retryWhileFull } from '../journal/retry-full-journal.ts';
import { type EventAccount, lockholmEvent } from '../lockholm-event.ts';
import type { Audit } from '../open-audit.ts';
import { CounterSessions } from '../views/counter-sessions.ts';
import { positionId } from '../views/inventory.ts';
import { type JournalViews, ROW_REFUSED } from '../views/journal-views.ts';
import { searchRefusals } from '../views/refusals.ts';
import { ViewsReader } from '../views/shared-views.ts';
import { ViewRows } from '../views/view-rows.ts';
import type { PostgresJournal } from './journal.ts';
import { journalWork } from './leader-work.ts';

export interface SharedAuditOptions {
  readonly journal: PostgresJournal;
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

export function openSharedAudit(options: SharedAuditOptions): Audit<PostgresJournal> {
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
  const finish = () => stopping.disposeAsync();
  return {
    encodeEvent,
    journal,
    journalled: () => undefined,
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
      await journal.open(authenticator, await nameOfViews(rows));
      rows.onUnauthentic = requestRebuild;
      begun = { authenticator, rows, reader: new ViewsReader({ ...options, rows }) };
      found.missingEntries = await begun.reader.countMissing();
      found.lastTime = journal.lastTime;
      stopping.defer(closeOwn);
      await begin();
      stopping.defer(retryWhileFull(options));
      const checks = stopping.adopt(new AbortController(), (running) => running.abort());
      void repeatSerially({ tickMs: CHECK_EVERY * tickMs, report }, checks.signal, journal.catchUp);
      return { appended: 0, dropped: 0, closedSessions: [] };
    },
    async openDeclarations(rows) {
      const declarations = new SharedDeclarationEntries(rows, journal);
      const work = journalWork({
        ...options,
        tickMs,
        declarations,
        views: () => ({ ...options, rows: new ViewRows({ store, authenticator: opened().authenticator }) }),
        liveNodes: () => options.liveNodes(rows),
        closeSession: close,
        recordMissing: (missingEntries) => record('JournalCutShort', { missingEntries }),
      });
      return { all: () => declarations.all(), close: options.leader.whileLeading(work) };
    },
    finish,
    async close() {
      await finish();
      await journal.close();
    },
  };
}

/** A journal that replaces a lost one keeps the name, so that the loss shows in the position row. */
async function nameOfViews(rows: ViewRows): Promise<string> {
  const prefix = positionId('');
  for await (const { id, value } of rows.scan(prefix))
    if (value !== undefined) return id.slice(prefix.length);
  return `node-${randomUUID()}`;
}

/** Appending needs an engine, so a node closes its sessions before it closes its engines. */
function ownSessions(options: SharedAuditOptions, views: () => Promise<JournalViews>, rows: () => ViewRows) {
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
    view: { open: [], counters: (session) => current?.counters.counters(session) ?? [] },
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
  return { sessions, closeOwn, close: (session: string) => all.ended(session), begin: () => all.begin() };
}
