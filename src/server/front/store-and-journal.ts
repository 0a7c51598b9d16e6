/** The first step of starting the front, which needs no engine. */

import { randomUUID } from 'node:crypto';
import { mkdir } from 'node:fs/promises';
import { NodeCommits } from '../../backup/nodes/node-commits.ts';
import { CommitTracker } from '../../backup/write/commit-tracker.ts';
import { refuseEarlierRows } from '../../convert/earlier-rows.ts';
import type { Clock } from '../../core/clock.ts';
import { assertDefined, HOME_REGION } from '../../core/ids.ts';
import type { Log } from '../../core/log.ts';
import { allTables } from '../../operator/tables.ts';
import { createEncoder } from '../../platform/audit/event.ts';
import { FreshRows } from '../../platform/audit/fresh-rows/fresh-rows.ts';
import { type Audit, openAudit } from '../../platform/audit/open-audit.ts';
import { openSharedAudit } from '../../platform/audit/postgres/open-audit.ts';
import { DataFolderError } from '../../platform/database/data-folder.ts';
import { lockDataFolder } from '../../platform/database/data-lock.ts';
import { liveNodes } from '../../platform/database/nodes.ts';
import { openSqliteStore } from '../../platform/database/sqlite/store.ts';
import { journalPath, nodePath, storePath } from '../../platform/files/data-files.ts';
import { readFileIfExists, replaceFileDurably } from '../../platform/files/durable-file.ts';
import { fenceCommits, Leadership } from '../../platform/jobs/leader.ts';
import { OPERATOR_ACCOUNT } from '../../platform/service/operator/operation.ts';
import { endedSeal, fenceSeal } from '../../seal/fence.ts';
import type { CallSeal } from '../../seal/state.ts';
import type { LiveSettings } from '../../settings/live.ts';
import type { Settings } from '../../settings/settings.ts';
import { connectToPostgres, waitForRestore } from './postgres.ts';
import { connectSharedJournal } from './shared-journal.ts';

/** The values that every step of a start may use. */
export interface StartContext {
  /** The settings at the start of the front. */
  readonly settings: Settings;
  /** For settings that can be reloaded. */
  readonly live: LiveSettings;
  readonly log: Log;
  readonly clock: Clock;
  readonly seal: CallSeal;
  /** Closes everything that was opened, in reverse order, if a later step fails or the front stops. */
  readonly closing: AsyncDisposableStack;
}

/** How long to wait for the lock, which a killed front may hold for a moment longer. */
const LOCK_WAIT_MS = 5_000;

/** Locks the data folder, then opens its store and journal. `closing` releases all three. */
export async function openStoreAndJournal({ settings, live, log, clock, closing }: StartContext) {
  const { data, journalSegmentSize: segmentBytes, journalRetentionDays: retentionDays } = settings;
  closing.defer(await lockDataFolder(data, 'front-lock', LOCK_WAIT_MS));
  const postgres =
    settings.store === null ? undefined : await connectToPostgres(settings.store, settings, log);
  const database = closing.adopt(postgres ?? (await openSqliteStore(storePath(data))), (open) =>
    open.close(),
  );
  await refuseEarlierRows(database, 'the database');
  await waitForRestore(postgres, settings, log);
  const node = postgres === undefined ? await nodeName(data) : newNodeName();
  const home = { account: OPERATOR_ACCOUNT, region: HOME_REGION };
  const identity = { node, home, clock, encodeEvent: createEncoder(node) };
  // The generation of the seal is known only once the domain state is loaded.
  const sealFence: { generation?: number } = {};
  const fence = () => endedSeal(sealFence.generation);
  const shared = postgres && (await connectSharedJournal(postgres, { ...identity, fence }, data, closing));
  const refusesInOutage = () => live.current.backupOutage === 'refuse';
  const commits =
    shared === undefined
      ? new CommitTracker(database, data, refusesInOutage)
      : new NodeCommits(shared.journal.journalCommits(database), refusesInOutage);
  const store =
    postgres === undefined
      ? commits.store
      : fenceCommits(fenceSeal(commits.store, () => sealFence.generation));
  const leader = postgres === undefined ? Leadership.sole() : new Leadership();
  // Whether accounts are suspended is known only once rows can be read.
  const retention = {
    isPaused: (): boolean => true,
    backupNeeds: (): number => 0,
    treeNeeds: (): number => 0,
  };
  const report = (error: Error) => log.warn('the journal needs attention', { error });
  const needed = (): number =>
    Math.min(freshRows.neededIndex, retention.treeNeeds(), shared ? retention.backupNeeds() : Infinity);
  const parts = { ...identity, store, report, needed };
  const inFiles =
    shared === undefined
      ? await openAudit({
          ...parts,
          folder: journalPath(data),
          segmentBytes,
          ...(retentionDays > 0 && { retentionDays }),
          isRetentionPaused: () => retention.isPaused(),
        })
      : undefined;
  const opened: Audit =
    inFiles ??
    openSharedAudit({
      ...parts,
      journal: assertDefined(shared, 'journal').journal,
      leader,
      liveNodes: async (rows) => new Set((await liveNodes(rows)).map(({ id }) => id)),
      retentionDays: () =>
        retention.isPaused() ? undefined : live.current.journalRetentionDays || undefined,
    });
  const audit = closing.adopt(opened, (open) => open.close());
  const { journal, encodeEvent, journalled } = audit;
  const events = { journal, encodeEvent, journalled, clock, region: HOME_REGION };
  const freshRows: FreshRows = new FreshRows({ ...events, store, home, log }, allTables);
  return {
    store: freshRows.store,
    freshRows,
    postgres,
    commits,
    node,
    leader,
    sealFence,
    audit,
    shared,
    fileJournal: inFiles?.journal,
    events,
    retention,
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
