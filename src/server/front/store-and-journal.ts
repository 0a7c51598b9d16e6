/** The first step of starting the front, which needs no engine. */

import { randomUUID } from 'node:crypto';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import type { Clock } from '../../core/clock.ts';
import { HOME_REGION } from '../../core/ids.ts';
import type { Log } from '../../core/log.ts';
import { CommitTracker } from '../../operator/backup/write/commit-tracker.ts';
import { journalPath, nodePath, storePath } from '../../operator/data-files.ts';
import { fenceSeal } from '../../operator/seal/fence.ts';
import type { CallSeal } from '../../operator/seal/state.ts';
import { openAudit } from '../../platform/audit/open-audit.ts';
import { DataFolderError } from '../../platform/database/data-folder.ts';
import { lockDataFolder } from '../../platform/database/data-lock.ts';
import { readFileIfExists, replaceFileDurably } from '../../platform/database/durable-file.ts';
import { fenceCommits, Leadership } from '../../platform/database/leader.ts';
import { openSqliteStore } from '../../platform/database/sqlite/store.ts';
import { OPERATOR_ACCOUNT } from '../../platform/service/operator/operation.ts';
import type { Settings } from '../settings/settings.ts';
import type { LiveSettings } from './live-settings.ts';
import { connectToPostgres } from './postgres.ts';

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
    settings.store === null ? undefined : await connectToPostgres(settings.store, settings.storePasswordFile);
  const database = closing.adopt(postgres ?? (await openSqliteStore(storePath(data))), (open) =>
    open.close(),
  );
  const commits = new CommitTracker(database, data, () => live.current.backupOutage === 'refuse');
  // The generation of the seal is known only once the domain state is loaded.
  const sealFence: { generation?: number } = {};
  const store =
    postgres === undefined
      ? commits.store
      : fenceCommits(fenceSeal(commits.store, () => sealFence.generation));
  const node = postgres === undefined ? await nodeName(data) : newNodeName();
  const leader = postgres === undefined ? Leadership.sole() : new Leadership();
  // Whether accounts are suspended is known only once rows can be read.
  const retention = { isPaused: (): boolean => true };
  const opened = await openAudit({
    folder: postgres === undefined ? journalPath(data) : join(journalPath(data), node),
    store,
    node,
    home: { account: OPERATOR_ACCOUNT, region: HOME_REGION },
    segmentBytes,
    ...(retentionDays > 0 && { retentionDays }),
    isRetentionPaused: () => retention.isPaused(),
    report: (error) => log.warn('the journal needs attention', { error }),
  });
  const audit = closing.adopt(opened, (open) => open.close());
  const { journal, encodeEvent, journalled } = audit;
  const events = { journal, encodeEvent, journalled, clock, region: HOME_REGION };
  return { store, postgres, commits, node, leader, sealFence, audit, events, retention };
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
