/**
 * Maintains a backup repository: repairs damage, takes the snapshots that are due, prunes old recovery
 * points, and frees space if the repository is full.
 *
 * The *chain* is the last snapshot with the recovery points after it. The *reserve* is the repository's last
 * free space, which is kept for keys and permissions. Content that does not fit outside the reserve is
 * skipped, and is called the *shortfall*.
 *
 * A snapshot is *complete* if it lacks nothing. Its `lost` counts what the server could not read, and is
 * undefined while its content is being copied. Its `skipped` has the bytes that did not fit. Pruning removes
 * only the recovery points before a complete snapshot, unless the operator sets `allowsIncomplete`. The
 * parameter `now` stands for `lockholm backup prune --now`, which ignores the retention period.
 */

import { DAY_MS } from '@lockholm/base/clock';
import { assertDefined } from '@lockholm/base/ids';
import { printable } from '@lockholm/base/text/printable';
import { ignoreCorruption } from '@lockholm/platform/database/contract';
import type { ClockGuard } from '@lockholm/platform/jobs/clock-guard';
import { BackupError, FileDamage, ignoreDamage } from '../errors.ts';
import type { LastCopies } from '../last-copies/list.ts';
import { getBackup, updateBackup, withIncompletePoints, withoutPointsBefore } from '../record.ts';
import { checkArchive } from '../repository/archive.ts';
import type { PointRange } from '../repository/histories.ts';
import { isComplete, type RecoveryPoint, skippedContentText } from '../repository/recovery-point.ts';
import { firstRetained, pointName, requireRepository, snapshotName } from '../repository/repository.ts';
import { isRefusedWrite, type Reserve } from '../repository/reserve.ts';
import type { VolumeChanges } from '../volumes/changes.ts';
import type { AbandonedHistories } from './abandoned.ts';
import { type ChainParts, checkChain, repairMarkers } from './chain.ts';
import type { KnownSnapshot } from './prune.ts';
import { listSnapshots, listSnapshotsOfEarlierSeals, type Pruner, requireSoleWriter } from './prune.ts';
import {
  ALLOW_INCOMPLETE,
  describeSnapshotLoss,
  needsAllPoints,
  noCompletePoint,
  nothingPruned,
  ROWS_CONTRADICT_LOG,
  requireCurrentRows,
  requireIntactDatabase,
  requireSavedSeal,
} from './prune-errors.ts';
import type { RecoveryPointWriter } from './recovery-point-writer.ts';
import type { BackupSource } from './source.ts';
import { removeSuperseded, type SupersededOptions } from './superseded.ts';

/** What is cached about an open repository (session.ts). It changes as recovery points are written. */
export interface SessionState {
  snapshots: readonly KnownSnapshot[];
  /**
   * Set until the first snapshot of a server that has replaced another. The other may still prune the files
   * that this snapshot needs.
   */
  isSuccessor: boolean;
  /** The number of the first recovery point after the last rollback. */
  readonly historyFrom: number;
  /** The damage that stopped the last attempt to prune, and the id of that attempt (`attemptId`). */
  obstacle?: { readonly attempt: string; readonly reason: string } | undefined;
}

export interface MaintenanceParts extends ChainParts {
  /** The repository's id. */
  readonly id: string;
  readonly source: BackupSource;
  /** Returns the retention period. */
  readonly days: () => number;
  /** The clock guard, which stops pruning after a jump of the clock. */
  readonly guard: Pick<ClockGuard, 'check'>;
  readonly pruner: Pruner;
  readonly reserve: Reserve;
  readonly writer: RecoveryPointWriter;
  readonly volumes: VolumeChanges;
  readonly state: SessionState;
  readonly abandoned: AbandonedHistories;
  readonly lastCopies?: LastCopies | undefined;
  /** Absent while no session is open. */
  readonly settleLastCopies?: () => Promise<void>;
}

type PruningParts = Omit<MaintenanceParts, 'volumes' | 'reserve' | 'isInBucket'>;

export type WritePoint = (withSnapshot: boolean) => Promise<void>;

/** A snapshot that lacks content is first repeated after this time. */
const RETRY_SNAPSHOT_MS = 3_600_000;

/** After this many incomplete snapshots within a day, the end of a loss starts no further snapshot. */
const MAX_INCOMPLETE = 4;

/** After a snapshot that has skipped content, the next attempt to copy that content waits this long. */
const RETRY_CATCH_UP_MS = 30_000;
const MAX_SNAPSHOT_ATTEMPTS = 3;
/** A file of 64 KiB or more is rounded up to blocks of 4 KiB, which takes at most this factor. */
const FILE_OVERHEAD = 17 / 16;

/**
 * Repairs damage, takes a snapshot if one is due, and prunes by retention. With `now`, only a new snapshot is
 * kept.
 */
export async function maintain(
  parts: MaintenanceParts,
  writePoint: WritePoint,
  now: boolean,
  allowsIncomplete: boolean,
): Promise<void> {
  await repairChain(parts, writePoint);
  await completeSnapshots(parts);
  if (parts.state.isSuccessor) parts.pruner.repository.rereadRemovals();
  const run = () =>
    now ? pruneNow(parts, writePoint, allowsIncomplete) : pruneByRetention(parts, writePoint);
  // If pruning finds damage, the second run repairs it first. Damage that remains does not count as a failure
  // of the repository.
  await run()
    .catch((error: unknown) => (error instanceof FileDamage ? run() : Promise.reject(error)))
    .catch((error: unknown) => {
      if (now || !(error instanceof FileDamage)) throw error;
    });
}

/**
 * Begins a new chain if the newest recovery point cannot be restored. It does not wait for volumes or for the
 * content of earlier points.
 */
async function repairChain(parts: MaintenanceParts, writePoint: WritePoint): Promise<void> {
  const { id, source, pruner, writer, state, damage } = parts;
  await repairMarkers(pruner.repository, source, id);
  const last = writer.lastNumber;
  const snapshot = (await listSnapshots(pruner.repository, source)).at(-1);
  if (snapshot !== undefined) await checkChain(pruner.repository, parts, snapshot, last);
  if (last === 0 || (snapshot !== undefined && !damage.breaksChain(snapshot))) return;
  const known = state.snapshots.at(-1);
  if (snapshot === undefined && known !== undefined) {
    // The snapshot does not count without its recovery point, so the damage may be in either.
    for (const name of [snapshotName(known), pointName(known.number)])
      await checkArchive(pruner.repository, name).catch(
        (error: unknown) => ignoreDamage(error) ?? damage.add(name),
      );
  }
  writer.breakChain();
  await takeSnapshot(parts, writePoint);
}

/**
 * Returns the age of the last snapshot, in milliseconds, at which the next one is due. A snapshot that lacks
 * something is repeated early, but only once: nothing is pruned meanwhile, so more snapshots would fill the
 * repository.
 */
function snapshotInterval(parts: MaintenanceParts): number {
  const { state, damage, writer } = parts;
  const [last, before] = state.snapshots.toReversed();
  if (last?.lost === 0 && writer.losses.count === 0) return DAY_MS;
  const mayFindRepairedRows = damage.mayBeRepaired && !writer.losses.areOnlyContent;
  if (mayFindRepairedRows || needsSnapshotForLosses(parts)) return 0;
  return last?.lost && before?.lost ? DAY_MS : RETRY_SNAPSHOT_MS;
}

/**
 * Whether a snapshot is due at once: to copy losses that cannot be retried one by one, or because the losses
 * of the last snapshot have ended, and only a complete snapshot lets pruning resume.
 */
export function needsSnapshotForLosses({ state, writer, source }: MaintenanceParts): boolean {
  const last = state.snapshots.at(-1);
  const hasRecovered = Boolean(last?.lost) && last?.isVerified !== false && writer.losses.count === 0;
  const incomplete = state.snapshots.filter(({ lost, time }) => lost && source.clock.now() - time < DAY_MS);
  return (hasRecovered || writer.losses.needsSnapshot) && incomplete.length < MAX_INCOMPLETE;
}

async function takeSnapshotIfDue(parts: MaintenanceParts, writePoint: WritePoint): Promise<void> {
  const { writer, damage } = parts;
  const { mayBeRepaired } = damage;
  let interval = snapshotInterval(parts);
  // Clear the request first, because a repair during this snapshot needs another one.
  damage.mayBeRepaired = false;
  try {
    // While content is being skipped, take a snapshot only if it can be complete. Any other would only use up
    // the reserve.
    if (writer.shortfall.current) interval = (await canCatchUp(parts, true)) ? 0 : Infinity;
    const isDue = parts.source.store.damage() === undefined && isSnapshotDue(parts, interval);
    await captureVolumes(parts, writePoint, isDue);
    if (isDue) await takeSnapshot(parts, writePoint);
  } catch (error) {
    damage.mayBeRepaired ||= mayBeRepaired;
    throw error;
  }
}

async function pruneByRetention(parts: MaintenanceParts, writePoint: WritePoint): Promise<void> {
  const { state, writer } = parts;
  await takeSnapshotIfDue(parts, writePoint);
  const kept = await findFirstToKeep(parts);
  // Do not repeat an attempt that damage has stopped. Each attempt reads a whole snapshot, and would find the
  // same damage.
  if (kept !== undefined && state.obstacle?.attempt !== attemptId(parts, kept))
    await pruneBefore(parts, kept).then(() => parts.reserve.resume(), ignoreCorruption);
  if (writer.shortfall.current && (await removeExpiredContent(parts))) parts.reserve.resume();
}

/** Identifies an attempt to prune by the oldest snapshot that it keeps, and by the newest snapshot. */
const attemptId = ({ state }: PruningParts, kept: RecoveryPoint): string =>
  `${kept.id} ${state.snapshots.at(-1)?.id}`;

/**
 * Returns whether the repository has space for a snapshot that copies the skipped content. The shortfall
 * overstates the need if some of that content was overwritten since. So with `mayGuess`, one attempt each
 * hour needs space only for the snapshot's rows and small objects.
 */
export async function canCatchUp(
  { writer, reserve, source, state }: MaintenanceParts,
  mayGuess: boolean,
): Promise<boolean> {
  const shortfall = writer.shortfall.current;
  if (shortfall === undefined || source.store.damage() !== undefined) return false;
  const space = await reserve.available();
  const last = state.snapshots.at(-1);
  const snapshotBytes = 2 * (last?.size ?? 0);
  const bytes = Object.values(shortfall.bytes).reduce((sum, each) => sum + each, 0);
  const age = Math.abs(source.clock.now() - (last?.time ?? 0));
  // An attempt that has just failed is not repeated at once, because each one stores all rows.
  if (last?.skipped && age < RETRY_CATCH_UP_MS) return false;
  return space > snapshotBytes + (mayGuess && age >= RETRY_SNAPSHOT_MS ? 0 : bytes);
}

/**
 * Takes a snapshot. If its content does not fit, space is freed, and it is taken again. Returns the volumes
 * that could not be read.
 */
async function renewSnapshot(parts: MaintenanceParts, writePoint: WritePoint, allowsIncomplete: boolean) {
  const { writer, reserve } = parts;
  let uncaptured: readonly string[] = [];
  for (let attempts = 0; attempts < MAX_SNAPSHOT_ATTEMPTS; attempts++) {
    const hadShortfall = writer.shortfall.current !== undefined;
    if (hadShortfall) await freeSpace(parts, true, allowsIncomplete).then(() => reserve.resume());
    uncaptured = await captureVolumes(parts, writePoint, true);
    await takeSnapshot(parts, writePoint);
    const hasShortfall = writer.shortfall.current !== undefined;
    const mustFreeSpace = hasShortfall && !hadShortfall;
    // Volumes are not captured during a shortfall, so they need another snapshot once it has ended.
    const mustCaptureVolumes = hadShortfall && !hasShortfall && uncaptured.length > 0;
    if (!mustFreeSpace && !mustCaptureVolumes) break;
  }
  return uncaptured;
}

/**
 * Frees space for the newest snapshot, and returns whether it did. After a re-encryption, the last complete
 * recovery point and the newest may not fit together. This function removes the content that only the older
 * point needs. It does so only if the newest snapshot is incomplete solely for lack of space, and would then
 * fit.
 */
async function makeSpaceForNewest(parts: MaintenanceParts): Promise<boolean> {
  const { state, reserve, pruner } = parts;
  const [base, newest] = [state.snapshots.findLast(isComplete), state.snapshots.at(-1)];
  if (base === undefined || newest?.skipped === undefined || newest.lost !== 0) return false;
  // A bucket with versioning keeps what is removed, so no space would be freed.
  if (await pruner.repository.keepsVersions()) return false;
  const skipped = Object.values(newest.skipped).reduce((sum, bytes) => sum + bytes, 0);
  const minBytes = await reserve.missingFor(skipped * FILE_OVERHEAD + 2 * newest.size);
  return minBytes > 0 && removeSupersededContent(parts, base, { onlyComplete: false, minBytes });
}

/** Takes the snapshot for which `makeSpaceForNewest` has removed content. Rejects unless it is complete. */
async function replaceLastComplete(parts: MaintenanceParts, writePoint: WritePoint) {
  const uncaptured = await renewSnapshot(parts, writePoint, false);
  const newest = parts.state.snapshots.at(-1);
  if (!isComplete(newest)) throw noCompletePoint(newest);
  return uncaptured;
}

/** Takes a new snapshot, and prunes everything before it. */
async function pruneNow(parts: MaintenanceParts, writePoint: WritePoint, allowsIncomplete: boolean) {
  const { source, state, reserve } = parts;
  requireIntactDatabase(source);
  await requireSavedSeal(source);
  if (source.hasRefusedRows() && !allowsIncomplete) throw nothingPruned(ROWS_CONTRADICT_LOG);
  const last = state.snapshots.at(-1);
  let uncaptured = await renewSnapshot(parts, writePoint, allowsIncomplete);
  // Check again, because the snapshot's verification may have found damage.
  requireIntactDatabase(source);
  if (source.hasRefusedRows() && !allowsIncomplete) throw nothingPruned(ROWS_CONTRADICT_LOG);
  if (!allowsIncomplete && (await makeSpaceForNewest(parts)))
    uncaptured = await replaceLastComplete(parts, writePoint);
  const newest = state.snapshots.at(-1);
  if (newest === undefined || newest.id === last?.id || (newest.lost !== 0 && !allowsIncomplete))
    throw nothingPruned(describeSnapshotLoss(newest));
  if (newest.skipped && !allowsIncomplete)
    throw new BackupError(
      'damaged',
      `a new snapshot lacks ${skippedContentText({ since: newest.time, bytes: newest.skipped })}. ` +
        `Add space, or discard the last recovery point that has all its content with ${ALLOW_INCOMPLETE}`,
    );
  if (uncaptured.length > 0 && !allowsIncomplete)
    throw new BackupError(
      'damaged',
      `${uncaptured.join(', ')} could not be read, so nothing is pruned: see the server log, or use ${ALLOW_INCOMPLETE}`,
    );
  const lastCopies = await describeCopiesOfEarlierSeals(parts);
  if (lastCopies !== undefined)
    throw new BackupError('damaged', `that would erase a last copy. ${lastCopies}`);
  const obstacle = await parts.abandoned.findObstacle(newest);
  if (obstacle !== undefined) throw new BackupError('damaged', obstacle);
  await pruneBefore(parts, newest, allowsIncomplete);
  reserve.resume();
}

/** Stops keeping an abandoned history. If it has outlasted the retention period, this prunes it. */
export async function removeAbandoned(parts: PruningParts, range: PointRange): Promise<void> {
  const { abandoned, pruner, state } = parts;
  const { repository } = pruner;
  await requireRepository(repository);
  await abandoned.release(range);
  state.obstacle = undefined;
  const first = await firstRetained(repository);
  if (range.first >= first) return;
  const kept = state.snapshots.find(({ number }) => number === first);
  if (kept !== undefined && (await pruneBefore(parts, kept))) return;
  if ((await repository.size(pointName(range.first))) !== undefined)
    throw new BackupError(
      'damaged',
      'The next pruning removes this history. Repeat this command after it, or after lockholm backup prune --now.',
    );
}

/**
 * Removes what it can without a new snapshot, and so works if the repository refuses all writes. Without
 * `now`, it removes only what is past the retention. It keeps the newest complete recovery point, unless
 * `allowsIncomplete` is set.
 */
export async function freeSpace(parts: PruningParts, now: boolean, allowsIncomplete: boolean): Promise<void> {
  const { source, pruner, state } = parts;
  if (source.store.damage() !== undefined || (needsAllPoints(parts) && !allowsIncomplete)) return;
  const { repository } = pruner;
  const complete = state.snapshots.findLast(isComplete);
  const kept = now ? complete : await findFirstToKeep(parts);
  if (kept !== undefined && kept.number > (await firstRetained(repository)))
    await pruneBefore(parts, kept, allowsIncomplete).catch(
      (error: unknown) => isRefusedWrite(error) || ignoreDamage(error),
    );
  const base = complete ?? (allowsIncomplete ? state.snapshots.at(-1) : undefined);
  if (!now) await removeExpiredContent(parts);
  else if (base !== undefined)
    await removeSupersededContent(parts, base, { onlyComplete: !allowsIncomplete });
}

/**
 * Removes content that was overwritten or deleted before the last complete recovery point, once that point is
 * past the retention. Normal pruning cannot do that while content is being skipped, because no new snapshot
 * is taken then.
 */
async function removeExpiredContent(parts: PruningParts): Promise<boolean> {
  const { source, days, guard, state } = parts;
  const base = state.snapshots.findLast(isComplete);
  const time = source.clock.now();
  const until = time - days() * DAY_MS;
  if (base === undefined || needsAllPoints(parts) || (await guard.check(time)) !== undefined) return false;
  if (state.snapshots.some((each) => each.number <= base.number && each.time > until)) return false;
  return removeSupersededContent(parts, base, { onlyComplete: true, until });
}

/**
 * Runs `removeSuperseded`, and records that earlier recovery points are incomplete. The record changes last,
 * because the data's disk may be full too.
 */
async function removeSupersededContent(
  parts: PruningParts,
  base: RecoveryPoint,
  options: Omit<SupersededOptions, 'requireSoleWriter'>,
) {
  const {
    source,
    writer,
    pruner: { repository },
  } = parts;
  if (source.store.damage() !== undefined || (await source.isRotationUnsaved())) return false;
  const hasRemoved = await removeSuperseded(repository, source, base, {
    ...options,
    requireSoleWriter: () => requireSoleWriter(repository, writer),
  });
  if (hasRemoved) await recordIncomplete(parts);
  return hasRemoved;
}

/** Records that the recovery points from `since`, or from the oldest, until now may lack content. */
function recordIncomplete({ id, source }: PruningParts, since?: number): Promise<void> {
  return updateBackup(source.rows, id, (known) => {
    const record = assertDefined(known, 'record');
    return withIncompletePoints(record, since ?? record.created, source.clock.now());
  });
}

/** Waits until the content of all recovery points is copied, then lists the snapshots again. */
async function listWhenCopied({ source, pruner, writer, state }: MaintenanceParts): Promise<void> {
  await writer.copied();
  state.snapshots = await listSnapshots(pruner.repository, source);
}

/** Copies the content of the snapshots that an earlier session left unfinished. */
async function completeSnapshots(parts: MaintenanceParts): Promise<void> {
  await listWhenCopied(parts);
  const unfinished = parts.state.snapshots.filter(({ lost }) => lost === undefined);
  if (unfinished.length === 0) return;
  parts.writer.adopt(unfinished);
  await listWhenCopied(parts);
  // An index that was there already, and still cannot be read, is damaged.
  for (const { id, lost, content } of parts.state.snapshots)
    if (lost === undefined && content && unfinished.some((each) => each.id === id)) parts.damage.add(content);
}

function isSnapshotDue({ source, state, damage }: MaintenanceParts, intervalMs: number): boolean {
  const last = state.snapshots.at(-1);
  damage.settleBefore(last);
  return (
    state.isSuccessor ||
    last?.timeline !== source.timeline() ||
    damage.due.length > 0 ||
    Math.abs(source.clock.now() - last.time) >= intervalMs
  );
}

/**
 * Takes new captures (frozen copies) of the volumes that need one, and returns the ids of the volumes that
 * were not captured.
 */
async function captureVolumes(
  { source, writer, volumes }: MaintenanceParts,
  writePoint: WritePoint,
  withSnapshot: boolean,
): Promise<readonly string[]> {
  // During a shortfall, no volume counts as captured. The earlier captures must stay, because the repository
  // may lack blocks of their replacements.
  const listAllDisks = async () => [...new Set((await source.captures.list()).map(({ disk }) => disk))];
  if (writer.shortfall.current) return listAllDisks();
  const { obsolete, failed } = await source.captures.take(withSnapshot);
  if (obsolete.length > 0) {
    await writePoint(false);
    await writer.copied();
    if (writer.shortfall.current) return listAllDisks();
  }
  return [...failed, ...(await volumes.replace(obsolete, () => writePoint(false)))];
}

/** Takes a snapshot, waits for its content, and reports the outcome for the damaged files that were due. */
async function takeSnapshot(parts: MaintenanceParts, writePoint: WritePoint): Promise<void> {
  const { source, pruner, writer, state, damage } = parts;
  // The snapshot may end the shortfall, but the recovery points before it stay incomplete.
  if (writer.shortfall.current) await recordIncomplete(parts, writer.shortfall.current.since);
  const { due } = damage;
  await writePoint(true);
  await writer.copied();
  const last = state.snapshots.at(-1);
  state.snapshots = await listSnapshots(pruner.repository, source);
  // The writer discards a snapshot of a corrupt database, and such a snapshot has repaired nothing.
  const isDiscarded = source.store.damage() !== undefined && state.snapshots.at(-1)?.id === last?.id;
  if (isDiscarded) return;
  damage.settle(due);
  state.isSuccessor = false;
}

/**
 * Returns the oldest snapshot that the retention needs: the last complete one from before the retention
 * period. Returns undefined if nothing may be pruned now.
 */
async function findFirstToKeep(parts: PruningParts): Promise<RecoveryPoint | undefined> {
  const { id, source, days, guard, pruner, state } = parts;
  if (source.store.damage() !== undefined) return undefined;
  // Read the clock again. The snapshot may have taken days, and the clock guard would mistake an old reading
  // for a clock jump.
  const time = source.clock.now();
  if ((await guard.check(time)) !== undefined || needsAllPoints(parts)) return undefined;
  const first = await firstRetained(pruner.repository);
  // Include the snapshots of earlier seals. Otherwise all recovery points from before a rotation of the seal
  // would stay for as long as the last of them.
  const earlier = await listSnapshotsOfEarlierSeals(
    pruner.repository,
    source,
    state.snapshots[0]?.number ?? 0,
  );
  const snapshots = [...earlier, ...state.snapshots];
  const retentionStart = time - days() * DAY_MS;
  // A snapshot that was taken while the clock was behind must not displace those before it.
  const firstRecent = snapshots.find((each) => each.time > retentionStart && each.time <= time);
  const isOld = (each: RecoveryPoint) =>
    each.time <= retentionStart && each.number < (firstRecent?.number ?? Infinity);
  // The first retained snapshot qualifies at any age, so that a pruning that was interrupted is finished.
  const kept = snapshots.findLast((each) => isComplete(each) && (each.number === first || isOld(each)));
  const record = await getBackup(source.rows, id);
  return kept === undefined || kept.number <= (record?.value.firstPoint ?? 1) ? undefined : kept;
}

/** Names the last copies that pruning would erase: in a bucket, it removes all files of earlier seals. */
async function describeCopiesOfEarlierSeals({ id, lastCopies, settleLastCopies }: PruningParts) {
  const list = async () =>
    (await lastCopies?.listLeftBehind())?.filter(({ place }) => place.repository === id) ?? [];
  if ((await list()).length === 0) return undefined;
  await settleLastCopies?.();
  return lastCopies?.describe(await list());
}

/**
 * Removes everything before the snapshot `kept`, unless that would erase a last copy. Returns whether it did.
 * Damage in the repository is recorded for repair, and rejects with FileDamage.
 */
async function pruneBefore(
  parts: PruningParts,
  kept: RecoveryPoint,
  allowsIncomplete = false,
): Promise<boolean> {
  const { id, source, pruner, writer, state, damage, abandoned } = parts;
  if (await source.isRotationUnsaved()) return false;
  if ((await describeCopiesOfEarlierSeals(parts)) !== undefined) return false;
  const reason = await abandoned.findObstacle(kept);
  if (reason !== undefined) {
    state.obstacle = { attempt: attemptId(parts, kept), reason };
    return false;
  }
  // Verify the database first, because a scan of it decides which captures of volumes are kept.
  await source.store.verify();
  if (!allowsIncomplete) await requireCurrentRows(source);
  await writer.checkNotReplaced();
  await pruner.prune(kept, writer).catch(async (error: unknown) => {
    if (!(error instanceof FileDamage)) throw error;
    await requireRepository(pruner.repository);
    damage.add(error.file);
    const advice = await abandoned.adviseOnDamage(error.file);
    state.obstacle = {
      attempt: attemptId(parts, kept),
      reason: `the backup's ${printable(error.message)}${advice}`,
    };
    throw error;
  });
  state.obstacle = undefined;
  // The record changes last, so that it never claims less than the repository holds.
  await updateBackup(source.rows, id, (known) => withoutPointsBefore(assertDefined(known, 'record'), kept));
  return true;
}
