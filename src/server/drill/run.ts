/**
 * `lockholm backup drill`: restores the newest point, and starts a server on it that only reads
 * (docs/internals/decisions/continuous-backup.md#drills).
 */

import { statfsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { openDataFolder } from '../../base/files/data-folder.ts';
import { findOtherOwner } from '../../base/files/folder-owner.ts';
import { MIB } from '../../base/lru-cache.ts';
import { type DrillCounts, recordDrill } from '../backup/drill-record.ts';
import { captureGraceMs } from '../backup/problems.ts';
import { bucketRepository } from '../backup/repository/bucket.ts';
import { RepositoryCipher } from '../backup/repository/cipher.ts';
import { type RestoreResult, restoreBackup } from '../backup/restore/restore.ts';
import { backupKeyOfBackend, type CommandKeys, openCommandKeys } from '../key-host/commands.ts';
import { allTables } from '../operator/subsystems.ts';
import { BucketClient } from '../platform/bucket/client.ts';
import { backupBucket } from '../settings/backup.ts';
import { loadSettings, type Settings } from '../settings/settings.ts';
import { DRILL_ARGUMENT } from '../startup/ipc.ts';
import { createScratch } from '../supervisor/drill-scratch.ts';
import { frontProgram } from '../supervisor/serve.ts';
import { startSupervisor } from '../supervisor/supervisor.ts';
import type { DrillOptions, DrillResult } from './contract.ts';

/**
 * The scratch folder may share its disk with the live server. The drill leaves it a tenth, or this if that is
 * less. Below half as much, the server removes deleted content without waiting for its backup.
 */
const RESERVED_BYTES = 4096 * MIB;

interface Drill extends DrillOptions {
  readonly settings: Settings;
  readonly repository: string;
  readonly keys: CommandKeys;
  readonly scratch: string;
}

/**
 * Runs a drill and records its result. One that cannot begin, or that is interrupted, keeps the previous
 * record.
 */
export async function runDrill(settings: Settings, options: DrillOptions): Promise<DrillResult> {
  const { backup: repository } = settings;
  if (repository === null)
    throw new Error(
      'No backup repository is set. Name the server’s settings with --config, or give --backup.',
    );
  // The drill shares the server's record of a refused PIN, or repeated drills would lock the server's device.
  // Root keeps its own, because it must not write into another user's folder.
  const isOwner = statSync(settings.data, { throwIfNoEntry: false })?.uid === process.getuid?.();
  const pinFolder = isOwner ? settings.data : undefined;
  using keys = await openCommandKeys(settings, options.findShares, 'A drill decrypts the backup', pinFolder);
  const { Rotating, Path: seal } = await keys.backend.call({ call: 'describe' });
  // A front that starts with such a seal would complete the rotation, and rewrite the file.
  if (Rotating) throw new Error('The seal is being rotated. Repeat the drill when that is complete.');
  becomeOwner(settings.data, keys);
  const { path: data } = await openDataFolder(settings.data);
  await using closing = new AsyncDisposableStack();
  const scratch = await createScratch(data, options.scratch ?? data, closing);
  const record = (passed: boolean, unproved: number) =>
    recordDrill(data, { time: Date.now(), passed, repository, seal, unproved });
  try {
    const drill = { ...options, settings, repository, keys, scratch };
    const copy = join(scratch, 'data');
    const restored = await restoreCopy(drill, copy);
    const counts = await readCopy(drill, copy);
    const { losses, notBackedUp } = classifyLosses(restored, settings);
    const passed = losses + sum(notBackedUp) + sum(counts.damaged) === 0;
    await record(passed, sum(counts.unproved));
    return { ...counts, passed, losses, notBackedUp, restoredTo: restored.pendingRestore.time, repository };
  } catch (error) {
    options.signal.throwIfAborted();
    await record(false, 0);
    throw error;
  }
}

/**
 * Separates damage from what the server has not backed up. A new volume or snapshot whose first capture is
 * not overdue is neither: a busy server always has one. The restored server counts it as unproved.
 */
function classifyLosses(
  { pendingRestore, losses, unsaved: { clusters, disks } = { clusters: 0, disks: [] } }: RestoreResult,
  { backupVolumeInterval }: Settings,
): Pick<DrillResult, 'losses' | 'notBackedUp'> {
  const dueIfBefore = pendingRestore.time - captureGraceMs(backupVolumeInterval);
  const overdue = disks.filter((created) => created < dueIfBefore).length;
  return {
    losses: losses.length - clusters - disks.length,
    notBackedUp: {
      ...(overdue > 0 && { 'volumes and snapshots': overdue }),
      ...(clusters > 0 && { 'latest changes of HSM clusters': clusters }),
    },
  };
}

/** Root can read the seal's copy, which the server's user cannot. The rest of the drill runs as that user. */
function becomeOwner(data: string, keys: CommandKeys): void {
  const owner = findOtherOwner(data);
  if (owner === undefined) return;
  keys.holdKeys();
  process.chdir('/');
  process.setgroups?.([]);
  process.setgid?.(owner.gid);
  process.setuid?.(owner.uid);
}

const sum = (counts: DrillCounts['read']): number => Object.values(counts).reduce((a, b) => a + b, 0);

async function restoreCopy({ settings, repository, keys, scratch, signal, progress }: Drill, data: string) {
  const bucket = backupBucket(settings);
  return restoreBackup({
    backup: repository,
    repository:
      bucket &&
      bucketRepository(
        new BucketClient(bucket),
        new RepositoryCipher(await backupKeyOfBackend(keys.backend)),
      ),
    data,
    tables: allTables,
    waitsForContent: true,
    checkSeal: (point) => keys.requireOpens(point),
    progress(bytes) {
      signal.throwIfAborted();
      requireReserve(scratch);
      progress('restored', bytes);
    },
  });
}

function requireReserve(folder: string): void {
  const { bavail, blocks, bsize } = statfsSync(folder);
  if (bavail < Math.min(blocks / 10, RESERVED_BYTES / bsize))
    throw new Error('The disk has no space for a copy of the data. Name a folder on another with --scratch.');
}

async function readCopy({ settings, keys, signal, progress }: Drill, data: string): Promise<DrillCounts> {
  signal.throwIfAborted();
  // The copy gets the default settings, so it has no address of the live database, repository, bucket or
  // hosts. It needs the seal or the key host only to keep their files out of its sandbox.
  const { seal, keyHost, keyHostKey, sandbox } = settings;
  const own = {
    ...loadSettings({ flags: { data, sandbox }, env: {}, cwd: data }),
    seal,
    keyHost,
    keyHostKey,
  };
  let result: DrillCounts | undefined;
  let problem: string | undefined;
  const onProblem = (message: string): void => {
    problem ??= message;
  };
  const supervisor = startSupervisor({
    front: { ...frontProgram(own), argv: [DRILL_ARGUMENT] },
    data,
    keys: keys.backend,
    isSealShared: true,
    onDrill(counts, isComplete) {
      progress('decrypted', counts.bytes);
      if (!isComplete) return;
      result = counts;
      supervisor.stop();
    },
    onRefused: onProblem,
    onFatal: onProblem,
  });
  signal.addEventListener('abort', () => supervisor.stop());
  await supervisor.stopped;
  if (result === undefined) throw new Error(`The restored copy could not be read: ${problem}`);
  return result;
}
