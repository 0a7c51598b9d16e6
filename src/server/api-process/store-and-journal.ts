/**
 * The first stage of startup (api-process.ts): opens the database and the journal, which stores the audit
 * log. It needs no engine.
 *
 * The `Store` interface gives access to the database. Each commit passes these wrappers of the store, in this
 * order:
 * 1. `guardTokens`, which the next stage adds, refuses an encrypted key (token) if the key that encrypts it
 *    has been replaced.
 * 2. `FreshRows` adds hashes of the changed rows that authorization depends on to the commit's audit event.
 * 3. `fenceCommits`, on a node, refuses the commits of background work if the node is no longer the leader.
 * 4. `fenceSeal`, on a node, requires that the node's seal has not been rotated.
 * 5. `CommitTracker` records in the store's `Backlog` what the backup repository does not have yet.
 * 6. `journalCommits` writes the events to the journal in the same transaction.
 */

import { HistoryFile } from '@lockholm/audit-tree/history/history-file';
import { CommitTracker } from '@lockholm/backup/api-process';
import { lockDataFolder } from '@lockholm/base/files/data-lock';
import { HOME_REGION, OPERATOR_ACCOUNT } from '@lockholm/base/ids';
import { allTables, tables } from '@lockholm/operator/subsystems';
import { createEncoder } from '@lockholm/platform/audit/event';
import { FreshRows } from '@lockholm/platform/audit/fresh-rows/fresh-rows';
import { BlockJournal } from '@lockholm/platform/audit/journal/journal';
import { openAudit } from '@lockholm/platform/audit/open-audit';
import { JournalRetention } from '@lockholm/platform/audit/retention';
import type { StartContext } from '@lockholm/settings/start-context';
import type { Deployment, OpenDatabase } from './deployment.ts';
import type { StoreAndJournal } from './stages.ts';

/** How long to wait for the lock, which a killed API process may hold for a moment longer. */
const LOCK_WAIT_MS = 5_000;

/** Locks the data folder, then opens its store and journal. `closing` releases all three. */
export async function openStoreAndJournal(
  context: StartContext,
  deployment: Deployment,
): Promise<{ readonly database: OpenDatabase; readonly storage: StoreAndJournal }> {
  const { settings, live, log, clock, closing } = context;
  const warn = () => log.warn('the last run did not shut down cleanly');
  closing.defer(await lockDataFolder(settings.data, 'api-lock', LOCK_WAIT_MS, warn));
  const database = await deployment.open(context);
  const { node, leader, journalStore } = database;
  const home = { account: OPERATOR_ACCOUNT, region: HOME_REGION };
  const identity = { node, home, clock, encodeEvent: createEncoder(node) };
  const journal = closing.adopt(
    new BlockJournal({ ...identity, store: journalStore, fence: database.journalFence }),
    (open) => open.close(),
  );
  const journalOperation = await database.offerJournal(journal);
  const backlog = database.openBacklog(journal.journalCommits(database.store));
  const commits = new CommitTracker(backlog, tables, () => live.current.backupOutage === 'refuse');
  const store = database.fenceCommits(commits.store);
  const retention = new JournalRetention();
  const audit = openAudit({
    ...identity,
    store,
    report: (error) => log.warn('the audit log needs attention', { error }),
    needed: () => retention.neededIndex(),
    announceExpiry: (first, days) => retention.announce(first, days),
    retentionDays: () => retention.days(),
    journal,
    leader,
  });
  const events = { journal, encodeEvent: audit.encodeEvent, clock, region: HOME_REGION };
  const freshRows = new FreshRows({ ...events, store, home, log }, allTables);
  const storage = {
    store: freshRows.store,
    tables,
    freshRows,
    commits,
    node,
    leader,
    audit,
    journalStore,
    journalOperation,
    events,
    retention,
    historyFile: new HistoryFile(settings.data),
  };
  return { database, storage };
}
