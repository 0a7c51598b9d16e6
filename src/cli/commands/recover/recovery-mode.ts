/**
 * The first step of `lockholm recover`, which ends recovery mode. A server enters that mode, and stops
 * serving clients, if its data may have been rolled back. The operator either rolls the data forward from the
 * backup, or keeps it as it is. The server then runs, but changes nothing outside its own data until the
 * later steps are approved.
 *
 * A *node* is one server of a high-availability cluster.
 */

import { existsSync } from 'node:fs';
import { mkdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import {
  findUnmovableEntries,
  isInRecoveryMode,
  isReplacing,
  readyPath,
  recoveringPath,
  restoreCommand,
} from '@lockholm/backup/inspect';
import { bucketRepository, folderRepository } from '@lockholm/backup/repositories';
import { isoTime } from '@lockholm/base/aws/operator-shapes';
import { randomUUID } from '@lockholm/base/crypto/random';
import {
  databasePath,
  pendingRestorePath,
  recoveryChoicePath,
  replacedPath,
} from '@lockholm/base/files/data-files';
import { openDataFolder } from '@lockholm/base/files/data-folder';
import { replaceFileDurably, syncFolder } from '@lockholm/base/files/durable-file';
import { actAsOwner } from '@lockholm/base/files/folder-owner';
import { canonicalJson } from '@lockholm/base/text/canonical-json';
import { printable } from '@lockholm/base/text/printable';
import { isRowsChanged } from '@lockholm/platform/audit/fresh-rows/entries';
import { isBucketUrl } from '@lockholm/platform/bucket/settings';
import type { RecoveryChoice, RecoveryMode } from '@lockholm/recovery/recovery-mode';
import type { Command } from 'commander';
import { configuredCommandLine } from '../../client/command-line.ts';
import { callOperatorIfRunning, OperatorFailure } from '../../client/operator-client.ts';
import { configFileOf } from '../../program/program.ts';
import type { Step } from '../../restore/step.ts';
import { EXIT_INCOMPLETE, EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import { printNotice } from '../../terminal/output.ts';
import { progressLine, readableSize } from '../../terminal/progress.ts';
import { firstRetained, readJournal } from '../audit/journal.ts';
import { type BackupSettings, openCipher, openClient } from '../backup/bucket.ts';

const POLL_MS = 250;
/**
 * How long the server may be unresponsive before it counts as stopped. The limit is high because the server
 * may import an audit log when it starts.
 */
const SILENT_MS = 600_000;
/** The descriptions of the two choices. */
const KEEP =
  'This keeps the database as it is, begins a new log, and suspends all accounts until they are reviewed.';
const FORWARD =
  'This rolls it forward to that recovery point, which brings back every key, permission and object up to then. Later calls, if there were any, are lost. ' +
  'If it is a copy, stop it instead. If a copy wrote to the repository meanwhile, this takes over its changes and deletions: see docs/operations/recovery.md#recover-from-a-running-copy-of-the-server.\n' +
  'A new log then begins: sessions end, witnesses need its key, and each tenant’s check fails until it is run with --accept-loss.';

const VOLUMES_GO_BACK = 'Each volume is detached, and set back to its last capture in the backup.';

/** Returns the cause of recovery mode, or `serving`, or `silent` if the server does not respond. */
const fetchRecoveryMode = (data: string): Promise<RecoveryMode | 'serving' | 'silent'> =>
  callOperatorIfRunning(data, 'DescribeRecovery', {}).then(
    (answer) => (answer === undefined ? 'silent' : 'serving'),
    (error: unknown) => (error instanceof OperatorFailure && error.recoveryMode) || Promise.reject(error),
  );

/**
 * Returns the step that ends recovery mode, or undefined if none is needed. `keeps` is the value of `--keep`.
 */
export async function findRecoveryModeStep(
  data: string,
  keeps: boolean,
  command: Command,
  settings: BackupSettings,
): Promise<Step | undefined> {
  if (keeps && isReplacing(data))
    throw new Failure(
      `This server is being rolled forward. Start it, and run: ${configuredCommandLine(data, 'recover')}`,
    );
  if (keeps && isInRecoveryMode(data)) return keepSingleServer(data);
  if (keeps && existsSync(databasePath(data)))
    throw new Failure(
      `This server is not in recovery mode. Start it with another repository, or run: ${configuredCommandLine(data, 'recover')}`,
      EXIT_USAGE,
    );
  const recoveryMode = await fetchRecoveryMode(data);
  if (recoveryMode === 'silent' && keeps) return keepAtNextStart(data);
  if (typeof recoveryMode === 'string') return undefined;
  const { reason: finding, forward, isNode } = recoveryMode;
  if (keeps)
    return { finding, remedy: KEEP, run: () => choose(data, 'keep').then(() => waitForServer(data)) };
  if (forward === undefined)
    throw new Failure(
      `${finding}\nTo keep the database as it is instead: ${configuredCommandLine(data, 'recover', '--keep')}\nSee docs/operations/recovery.md#the-server-is-in-recovery-mode.`,
    );
  if (!isNode) requireMovableData(data, finding, forward.repository);
  const prepare = () =>
    isNode ? choose(data, 'forward') : restoreBeside(data, recoveryMode, forward, command, settings);
  return {
    finding,
    remedy: isNode ? FORWARD : `${FORWARD}\n${VOLUMES_GO_BACK}`,
    run: () => prepare().then(() => waitForServer(data)),
  };
}

/** Throws Failure, with the command that works instead, if a single server could not replace its data. */
function requireMovableData(data: string, finding: string, backup: string): void {
  const mounts = findUnmovableEntries(data);
  if (mounts.length === 0) return;
  throw new Failure(
    `${finding}\nThis command cannot roll the server forward, because it cannot replace a mount point: ${mounts.join(', ')}. Nothing was changed.\n` +
      `Stop the server, keep its data folder, and run: ${restoreCommand({ data, backup }, { config: configFileOf(data) })}`,
  );
}

const keepSingleServer = (data: string): Step => ({
  finding: 'This server was found behind its backup repository.',
  remedy: KEEP,
  async run() {
    const { acceptRolledBackData } = await import('@lockholm/backup/restore');
    using _owner = actAsOwner(data);
    await acceptRolledBackData(data);
    printNotice(`Restart the server, and then run: ${configuredCommandLine(data, 'recover')}`);
    return false;
  },
});

/**
 * Returns the step that makes the next node to start on this folder accept the database as it is. This is for
 * a deliberate point-in-time recovery of PostgreSQL, which the nodes might not detect by themselves.
 */
const keepAtNextStart = (data: string): Step => ({
  finding: `No node runs on ${data}.`,
  remedy: KEEP,
  async run() {
    using _owner = actAsOwner(data);
    await openDataFolder(data);
    await choose(data, 'keep');
    printNotice(
      `Start a node on this folder before any other, and then run: ${configuredCommandLine(data, 'recover')}`,
    );
    return false;
  },
});

/** Writes the operator's choice to a file, from which the node reads it. */
async function choose(data: string, way: RecoveryChoice['way']): Promise<void> {
  using _owner = actAsOwner(data);
  await replaceFileDurably(recoveryChoicePath(data), `${JSON.stringify({ id: randomUUID(), way })}\n`, 0o600);
}

/**
 * Restores the backup into a folder beside a single server's data. The server then replaces its data with it.
 */
async function restoreBeside(
  data: string,
  { hasBucket }: RecoveryMode,
  { repository: backup, point }: NonNullable<RecoveryMode['forward']>,
  command: Command,
  settings: BackupSettings,
): Promise<void> {
  if (isReplacing(data)) return;
  if (existsSync(replacedPath(data)))
    throw new Failure(`${replacedPath(data)} is left from an earlier recovery. Erase it, or move it away.`);
  // Unseal before acting as the folder's owner, because only root may be able to read the seal or the shares.
  const cipher = await openCipher(command, settings);
  const repository = isBucketUrl(backup)
    ? bucketRepository(openClient(backup, command, settings), cipher)
    : { ...folderRepository(backup), cipher };
  // Import these modules late, because they load the services, which other commands do not need.
  const { restoreBackup } = await import('@lockholm/backup/restore');
  const { allTables: tables } = await import('@lockholm/operator/subsystems');
  using _owner = actAsOwner(data);
  const folder = recoveringPath(data);
  await rm(folder, { recursive: true, force: true });
  await mkdir(folder, { mode: 0o700 });
  const line = progressLine();
  const restored = join(folder, 'restored');
  try {
    const {
      pendingRestore,
      losses,
      volumeTimes = {},
    } = await restoreBackup({
      backup,
      repository,
      tables,
      data: restored,
      isRecovery: true,
      keepsBucketOf: hasBucket ? data : undefined,
      progress: (bytes) => line.show(`${readableSize(bytes)} read`),
    }).finally(() => line.end());
    for (const loss of losses) printNotice(`LOST: ${printable(loss)}`);
    if (losses.length > 0) process.exitCode = EXIT_INCOMPLETE;
    // Only the recovery point that the server named is authenticated, so require exactly that recovery point.
    if (pendingRestore.newestPoint !== point)
      throw new Failure(
        'The repository is damaged, or has changed since the server entered recovery mode. If the original still runs, this is a copy: ' +
          'stop it. Otherwise restart the server, and try again. Nothing was changed.',
      );
    const undone = await countUndone(data, restored);
    if (undone > 0) {
      printNotice(
        `LOST: ${undone} changes to keys or permissions that this server has made, and the repository lacks. Accounts stay suspended.`,
      );
      process.exitCode = EXIT_INCOMPLETE;
      const rollback = `${canonicalJson({ ...pendingRestore, newestPoint: null })}\n`;
      await replaceFileDurably(pendingRestorePath(restored), rollback, 0o600);
    }
    await rename(restored, readyPath(data));
    printNotice(`Restored the state of ${isoTime(pendingRestore.time)}.`);
    for (const [id, time] of Object.entries(volumeTimes))
      printNotice(`${printable(id)} is detached, and has its content of ${isoTime(time)}.`);
  } catch (error) {
    await rm(folder, { recursive: true, force: true });
    throw error;
  }
  await syncFolder(data);
  printNotice(`The earlier data moves to ${replacedPath(data)}. Erase it once you need nothing from it.`);
}

/**
 * Counts the server's logged changes that the restored data lacks. There are some if the server ran while its
 * backup repository was unavailable, or if a copy of the server wrote to that repository.
 */
async function countUndone(data: string, restored: string): Promise<number> {
  const own = new Set<string>();
  const from = await firstRetained(restored);
  for await (const entry of readJournal(data, { from })) if (isRowsChanged(entry)) own.add(entry.id);
  for await (const { id } of readJournal(restored)) if (own.delete(id) && own.size === 0) break;
  return own.size;
}

/** Resolves with true when the server answers again. */
async function waitForServer(data: string): Promise<true> {
  for (let answeredAt = performance.now(); performance.now() - answeredAt < SILENT_MS; await delay(POLL_MS)) {
    const isPending = existsSync(recoveryChoicePath(data)) || isReplacing(data);
    const recoveryMode = await fetchRecoveryMode(data).catch(() => 'silent' as const);
    if (recoveryMode === 'serving') return true;
    if (recoveryMode === 'silent') continue;
    if (!isPending && recoveryMode.failure !== undefined)
      throw new Failure(`The server is still in recovery mode: ${recoveryMode.failure}.`);
    answeredAt = performance.now();
  }
  throw new Failure(
    'The server does not answer. Read the server log, start it if it has stopped, and run this command again.',
  );
}
