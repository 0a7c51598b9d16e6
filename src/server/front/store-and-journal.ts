/**
 * The first step of starting the front, which needs no engine.
 *
 * On its way from `Rows` to the database, a commit passes these wrappers of the store, in this order:
 * 1. `guardTokens`, which the next step adds, refuses a token under a replaced domain key.
 * 2. `FreshRows` adds the new states of deciding rows to the commit's event.
 * 3. `fenceCommits`, on a node, makes background work require the leader's term.
 * 4. `fenceSeal`, on a node, requires that the node's seal has not been rotated.
 * 5. `CommitTracker`, or `NodeCommits` on a node, notes what the backup repository does not have yet.
 * 6. `journalCommits` writes the events to the journal in the same transaction.
 */

import { randomUUID } from 'node:crypto';
import { mkdir } from 'node:fs/promises';
import { journalPath, nodePath, storePath } from '../../base/files/data-files.ts';
import { DataFolderError } from '../../base/files/data-folder.ts';
import { lockDataFolder } from '../../base/files/data-lock.ts';
import { readFileIfExists, replaceFileDurably } from '../../base/files/durable-file.ts';
import { assertDefined, HOME_REGION, OPERATOR_ACCOUNT } from '../../base/ids.ts';
import { NodeCommits } from '../backup/nodes/node-commits.ts';
import { replaceData } from '../backup/recover/replace-data.ts';
import { CommitTracker } from '../backup/write/commit-tracker.ts';
import { refuseEarlierRows } from '../convert/earlier-rows.ts';
import { checkLastCommit, convertTreeHeads } from '../convert/tree-heads.ts';
import { HistoryFile } from '../log/history/history-file.ts';
import { offerJournal } from '../log/journal-token.ts';
import { allTables, tables } from '../operator/subsystems.ts';
import { createEncoder } from '../platform/audit/event.ts';
import { FreshRows } from '../platform/audit/fresh-rows/fresh-rows.ts';
import { BlockJournal } from '../platform/audit/journal/journal.ts';
import { openLocalStore } from '../platform/audit/journal/local/store.ts';
import { PostgresJournalStore } from '../platform/audit/journal/postgres-store.ts';
import { openAudit } from '../platform/audit/open-audit.ts';
import { fenceCommits, Leadership } from '../platform/database/leader.ts';
import { liveNodes } from '../platform/database/nodes.ts';
import { openSqliteStore } from '../platform/database/sqlite/store.ts';
import { requireStateOfJournal } from '../seal/domain-keys/state-row.ts';
import { endedSeal, fenceSeal } from '../seal/fence.ts';
import type { StartContext } from '../settings/start-context.ts';
import { checkBeforeMigration } from './convert.ts';
import { connectToPostgres, waitForRestore } from './postgres.ts';

/** How long to wait for the lock, which a killed front may hold for a moment longer. */
const LOCK_WAIT_MS = 5_000;

/** Locks the data folder, then opens its store and journal. `closing` releases all three. */
export async function openStoreAndJournal({ settings, live, log, clock, closing }: StartContext) {
  const { data, journalSegmentSize: segmentBytes } = settings;
  closing.defer(await lockDataFolder(data, 'front-lock', LOCK_WAIT_MS));
  const postgres =
    settings.store === null ? undefined : await connectToPostgres(settings.store, settings, log);
  if (postgres === undefined) await replaceData(data).then(() => checkBeforeMigration(data, log));
  const sqlite = postgres === undefined ? await openSqliteStore(storePath(data)) : undefined;
  const database = closing.adopt(postgres ?? assertDefined(sqlite, 'store'), (open) => open.close());
  if (sqlite !== undefined) {
    await refuseEarlierRows(sqlite, 'the database');
    await waitForRestore(undefined, settings, log);
  }
  await convertTreeHeads(data);
  const node = postgres === undefined ? await nodeName(data) : newNodeName();
  const home = { account: OPERATOR_ACCOUNT, region: HOME_REGION };
  const identity = { node, home, clock, encodeEvent: createEncoder(node) };
  // The generation of the seal is known only once the domain state is loaded.
  const sealFence: { generation?: number } = {};
  const fence = () => endedSeal(sealFence.generation);
  const journalStore = postgres
    ? new PostgresJournalStore(postgres)
    : await openLocalStore(journalPath(data), assertDefined(sqlite, 'store'), segmentBytes);
  const journal = closing.adopt(new BlockJournal({ ...identity, store: journalStore, fence }), (open) =>
    open.close(),
  );
  /** A node calls this once it has passed the gate. */
  const checkStore = async (): Promise<void> => {
    if (postgres !== undefined) await refuseEarlierRows(postgres, 'the database');
    if (postgres !== undefined) await checkLastCommit(data, postgres.gate);
    await requireStateOfJournal(journalStore, database);
  };
  const journalOperation = postgres && (await offerJournal(journal, data, closing));
  const refusesInOutage = () => live.current.backupOutage === 'refuse';
  const commits =
    postgres === undefined
      ? new CommitTracker(journal.journalCommits(database), tables, data, refusesInOutage)
      : new NodeCommits(journal.journalCommits(database), tables, refusesInOutage);
  const store =
    postgres === undefined
      ? commits.store
      : fenceCommits(fenceSeal(commits.store, () => sealFence.generation));
  const leader = postgres === undefined ? Leadership.sole() : new Leadership();
  // Whether accounts are suspended is known only once rows can be read.
  const retention = {
    isPaused: async (): Promise<boolean> => true,
    backupNeeds: (): number => 0,
    treeNeeds: (): number => 0,
    announce: (_first: number, _days: number): Promise<void> =>
      Promise.reject(new Error('the tree is not open')),
  };
  const report = (error: Error) => log.warn('the audit log needs attention', { error });
  const needed = (): number =>
    Math.min(freshRows.neededIndex, retention.treeNeeds(), retention.backupNeeds());
  const audit = openAudit({
    ...identity,
    store,
    report,
    needed,
    announceExpiry: (first, days) => retention.announce(first, days),
    journal,
    leader,
    liveNodes: async (rows) => new Set([node, ...(await liveNodes(rows)).map(({ id }) => id)]),
    retentionDays: async () =>
      (await retention.isPaused()) ? undefined : live.current.journalRetentionDays || undefined,
  });
  const { encodeEvent } = audit;
  const events = { journal, encodeEvent, clock, region: HOME_REGION };
  const freshRows: FreshRows = new FreshRows({ ...events, store, home, log }, allTables);
  return {
    store: freshRows.store,
    tables,
    freshRows,
    postgres,
    commits,
    node,
    leader,
    sealFence,
    audit,
    sqlite,
    journalStore,
    journalOperation,
    events,
    retention,
    checkStore,
    historyFile: new HistoryFile(data),
  };
}

/** `events`: journals the actions of Lockholm itself. */
export type StoreAndJournal = Awaited<ReturnType<typeof openStoreAndJournal>>;

const newNodeName = (): string => `node-${randomUUID()}`;
const FORM = /^node-[0-9a-f-]{16,36}$/;

/** Returns this node's permanent name in the journal. The first start creates it and stores it in the data folder. */
async function nodeName(data: string): Promise<string> {
  const path = nodePath(data);
  const name = (await readFileIfExists(path))?.trim();
  if (name === undefined) {
    const made = newNodeName();
    // The name must be the last file of a new folder (preflight.ts).
    await mkdir(journalPath(data), { recursive: true, mode: 0o700 });
    await replaceFileDurably(path, `${made}\n`, 0o600);
    return made;
  }
  if (!FORM.test(name))
    throw new DataFolderError(
      'foreign',
      `${path} does not contain the name of a node: restore it from a backup`,
    );
  return name;
}
