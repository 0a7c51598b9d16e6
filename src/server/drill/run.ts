/**
 * Runs a restore drill (`lockholm backup drill`): waits for a new recovery point, restores it into a
 * temporary folder, and starts a server on it that decrypts everything, to prove that the backup is usable
 * (docs/internals/design.md#restore-drills).
 */

import { captureGraceMs } from '@lockholm/backup';
import type { RestoreResult } from '@lockholm/backup/restore';
import { allTables } from '@lockholm/operator/subsystems';
import type { Settings } from '@lockholm/settings/settings';
import { type DrillCounts, recordDrill } from '../drill-record.ts';
import { DRILL_ARGUMENT } from '../startup/ipc.ts';
import type { AwaitedPoint, DrillOptions, DrillResult } from './contract.ts';
import { type Copy, prepareCopy, restoreCopy, startCopy } from './copy.ts';

/**
 * Runs a drill and records its result. A drill that cannot begin, or that is interrupted, keeps the previous
 * record.
 */
export async function runDrill(settings: Settings, options: DrillOptions): Promise<DrillResult> {
  await using closing = new AsyncDisposableStack();
  const copy = await prepareCopy(settings, options, 'A drill decrypts the backup', closing);
  const { repository, seal } = copy;
  const record = (passed: boolean, unproved: number, milliseconds?: number) =>
    recordDrill(copy.liveData, { time: Date.now(), passed, repository, seal, unproved, milliseconds });
  const awaited = await options.awaitPoint(copy.liveData);
  const began = performance.now();
  try {
    const restored = await restoreCopy(copy, { tables: allTables });
    const counts = await readCopy(copy);
    const { losses, notBackedUp } = classifyLosses(restored, settings);
    const restoredTo = restored.pendingRestore.time;
    const outdated = findOutdated(awaited, restoredTo, repository);
    const passed = losses + sum(notBackedUp) + sum(counts.damaged) === 0 && !outdated?.isFault;
    await record(passed, sum(counts.unproved), Math.round(performance.now() - began));
    return { ...counts, passed, losses, notBackedUp, outdated, restoredTo, repository };
  } catch (error) {
    options.signal.throwIfAborted();
    await record(false, 0);
    throw error;
  }
}

function findOutdated(
  awaited: AwaitedPoint,
  restoredTo: number,
  repository: string,
): DrillResult['outdated'] {
  if (awaited.time !== undefined && restoredTo >= awaited.time) return undefined;
  const reason = awaited.problem ?? 'this repository lacks the server’s newest recovery point';
  return { reason, isFault: awaited.repository === repository };
}

/**
 * Separates damage from what the server has not backed up. A new volume or snapshot whose first backup is not
 * overdue counts as neither, because a busy server always has such disks. The restored server reports it as
 * not tested.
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

const sum = (counts: DrillCounts['read']): number => Object.values(counts).reduce((a, b) => a + b, 0);

/** Starts a server on the copy, which decrypts everything, and returns its counts. */
async function readCopy(copy: Copy): Promise<DrillCounts> {
  let result: DrillCounts | undefined;
  let problem: string | undefined;
  const onProblem = (message: string): void => {
    problem ??= message;
  };
  const supervisor = startCopy(copy, DRILL_ARGUMENT, {
    onDrill(counts, isComplete) {
      copy.progress('decrypted', counts.bytes);
      if (!isComplete) return;
      result = counts;
      supervisor.stop();
    },
    onRefused: onProblem,
    onFatal: onProblem,
  });
  await supervisor.stopped;
  if (result === undefined) throw new Error(`The restored copy could not be read: ${problem}`);
  return result;
}
