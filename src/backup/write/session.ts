/**
 * Opens backup sessions. A session is the use of a repository, from opening it until the first failure. It
 * opens only if the server is not behind the repository (rollback-check.ts).
 *
 * An open session writes recovery points, takes a snapshot every day, and prunes what is past the retention.
 * It caches what the repository contains. After a failure the cache may be wrong, so continuous.ts opens a
 * new session.
 *
 * A *timeline* is one history of the database. A restore starts a new one, so a repository whose newest
 * recovery point has another timeline was last written by the server that this one has replaced.
 */

import { coalesceRuns } from '@lockholm/base/scheduling/coalesce-runs';
import { copyPlace } from '../last-copies/records.ts';
import { leaveOtherRepositories, listBackups, updateBackup, withPoint } from '../record.ts';
import type { PointRange } from '../repository/histories.ts';
import type { RecoveryPoint } from '../repository/recovery-point.ts';
import type { RepositoryAccess } from '../repository/removals.ts';
import { Reserve } from '../repository/reserve.ts';
import { VolumeChanges } from '../volumes/changes.ts';
import { HourlyEvictor, type NameTest } from '../volumes/hourly.ts';
import { AbandonedHistories, keepAbandoned } from './abandoned.ts';
import type { BackupState } from './backup.ts';
import { SpaceGauge } from './bulk-space.ts';
import { KnownDamage } from './damage.ts';
import { LastCopyTracker } from './last-copy-tracker.ts';
import { lossesText } from './losses.ts';
import {
  canCatchUp,
  freeSpace,
  type MaintenanceParts,
  maintain,
  needsSnapshotForLosses,
  removeAbandoned,
  type SessionState,
  type WritePoint,
} from './maintenance.ts';
import { type KnownSnapshot, listSnapshots, Pruner, requireSoleWriter } from './prune.ts';
import { awaitsRetry, findLastGoodTime, whyPruningStopped } from './prune-errors.ts';
import { firstOfHistory, RecoveryPointWriter } from './recovery-point-writer.ts';
import { requireCurrentHead, type SessionParts } from './rollback-check.ts';
import { isAbandonedBy } from './source.ts';

export interface BackupSession {
  /** The repository's id. */
  readonly id: string;
  readonly writer: RecoveryPointWriter;
  readonly volumes: VolumeChanges;
  readonly gauge: Pick<SpaceGauge, 'update'>;
  snapshots(): readonly KnownSnapshot[];
  /**
   * Whether the newest recovery point lacks content or rows that the server could not read. Await
   * `writer.copied` first.
   */
  lacksContent(): boolean;
  /** Whether a snapshot is due at once, because losses have ended. */
  needsSnapshot(): boolean;
  /** Ends the records of the last copies that this repository has by now. */
  settleLastCopies(): Promise<void>;
  describe(): BackupState;
  /** Rejects if the repository cannot be written. */
  probe(): Promise<void>;
  /**
   * Takes a snapshot if one is due, and prunes by retention. With `prunesAll`, only a new snapshot is kept.
   * The writer MUST have written a recovery point.
   */
  maintain(writePoint: WritePoint, prunesAll: boolean, allowsIncomplete?: boolean): Promise<void>;
  removeAbandoned(range: PointRange): Promise<void>;
  /** Whether content was skipped, and there is now space for it. */
  canCatchUp(): Promise<boolean>;
}

/**
 * Opens a session. Rejects with BackupError `behind` if the repository has changes that this server lacks,
 * and with `target` if it is a new one that would lack a last copy.
 */
export async function openSession(
  parts: SessionParts,
  access: RepositoryAccess,
  failed: (error: unknown) => void,
  damage = new KnownDamage(parts.source),
): Promise<BackupSession> {
  const { source, days, guard, lastCopies } = parts;
  const isInBucket = parts.bucket !== undefined;
  const pruner = prunerOf(damage.guard(access), source);
  const { repository } = pruner;
  const { id, head, damaged } = await requireCurrentHead(repository, parts);
  for (const name of damaged) damage.add(name);
  // Forget how far the recovery points were verified if one of them has been lost, because it is written
  // again with another hash.
  if ((damage.checked?.number ?? 0) > (head?.summary.number ?? 0)) damage.checked = undefined;
  const place = copyPlace(id, parts.path, source.domain.inForce.sealGeneration);
  const tracker = lastCopies && new LastCopyTracker({ source, repository, lastCopies, place });
  // This precedes the removal of uploads, which would disturb the `carry-over` that a refusal asks for.
  await tracker?.begin();
  await repository.removeUploads();
  const state: SessionState = {
    snapshots: await listSnapshots(repository, source),
    isSuccessor: head !== undefined && head.summary.timeline !== source.timeline(),
    historyFrom: firstOfHistory(head?.summary, source),
  };
  const abandoned = await openAbandoned(parts, repository, id, head?.summary, state.snapshots);
  async function remove(names: readonly string[], isNeeded: NameTest = abandoned.needsCopy): Promise<void> {
    // A server that has just replaced another leaves these files to pruning, because its `rereadRemovals`
    // must not overlap with a removal.
    if (state.isSuccessor) return;
    const checks = { requireSoleWriter: () => requireSoleWriter(repository, writer), isNeeded };
    await repository.removeCopies(names, checks);
  }
  // The last recovery point of an earlier session may need a capture whose row has been replaced since.
  const canRemove = () => !state.isSuccessor && writer.head !== head;
  const evictor = new HourlyEvictor({ source, repository, canRemove, remove });
  evictor.protect(abandoned.needsCopy);
  const reserve = new Reserve(repository, () => evictor.evict());
  const recordPoint = pointRecorder(parts, repository, id, state, () => writer.head?.summary.seal ?? 1);
  // The writer calls `announce` before it writes a recovery point, so that the server records the point.
  const writer: RecoveryPointWriter = new RecoveryPointWriter({
    source,
    repository,
    id,
    head,
    damaged,
    damage,
    isOnDemand: false,
    reserve,
    findNewerImages: async (known, number) => (await tracker?.findNewerImages(known, number)) ?? [],
    async announce(point) {
      await recordPoint(point);
      // A full disk must not stop the backup. The next recovery point tries again.
      await tracker?.recordImages(point.clusters).catch(() => undefined);
    },
    failed,
  });
  const settleContent = coalesceRuns(async () => tracker?.settleContent(writer));
  const settleLastCopies = async () => void (await Promise.all([tracker?.settleCopies(), settleContent()]));
  if (damage.breaksChain(state.snapshots.at(-1))) writer.breakChain();
  writer.resume();
  const volumes = new VolumeChanges({
    source,
    repository,
    reserve,
    evictor,
    hasShortfall: () => writer.shortfall.current !== undefined,
    copied: () => writer.copied(),
    remove,
  });
  const maintenance = {
    id,
    source,
    days,
    guard,
    pruner,
    reserve,
    writer,
    volumes,
    state,
    damage,
    isInBucket,
    lastCopies,
    settleLastCopies,
    abandoned,
  };
  const gauge = new SpaceGauge(() => measureForBulkWork(maintenance, evictor));
  return {
    id,
    writer,
    volumes,
    gauge,
    snapshots: () => state.snapshots,
    lacksContent: () => writer.lacksContent || state.snapshots.at(-1)?.isVerified === false,
    needsSnapshot: () => needsSnapshotForLosses(maintenance),
    settleLastCopies,
    describe: () => ({
      ...describeSession(maintenance),
      ...(tracker?.leftImages.length && { leftImages: tracker.leftImages }),
      ...(gauge.current && { space: gauge.current }),
    }),
    probe: () => repository.probe(),
    maintain: (writePoint, prunesAll, allowsIncomplete = false) =>
      maintain(maintenance, writePoint, prunesAll, allowsIncomplete),
    removeAbandoned: (range) => removeAbandoned(maintenance, range),
    canCatchUp: async () => writer.incomplete === 0 && canCatchUp(maintenance, false).catch(() => false),
  };
}

/** Keeps the history that ends with `head` if the server has just rolled it back, and loads all such histories. */
async function openAbandoned(
  parts: SessionParts,
  repository: RepositoryAccess,
  id: string,
  head: RecoveryPoint | undefined,
  snapshots: readonly KnownSnapshot[],
): Promise<AbandonedHistories> {
  const { source } = parts;
  const { time, isKept } = source.lastRestore?.() ?? {};
  // A restore of the newest recovery point abandons nothing, even if it counts as a rollback.
  if (head !== undefined && isAbandonedBy(source, head) && (isKept || head.time !== time))
    await keepAbandoned(repository, source, head, snapshots);
  const abandoned = new AbandonedHistories(repository, id);
  await abandoned.load(parts);
  return abandoned;
}

/**
 * Returns the bytes that re-encryptions and migrations may add. It leaves space for two snapshots, as
 * `canCatchUp` does. A bucket does not report its free space, so it has no limit.
 *
 * It first evicts hourly captures if bulk work is about to pause, or if content has been skipped. In a
 * bucket, skipped content is the first sign that space is short.
 */
async function measureForBulkWork(parts: MaintenanceParts, evictor: HourlyEvictor): Promise<number> {
  const { writer, volumes, pruner, state, isInBucket } = parts;
  const { repository } = pruner;
  await writer.copied();
  const isShort =
    volumes.addSkippedTo(writer.shortfall.current) !== undefined ||
    (!isInBucket && (await repository.spaceForContent(true)) < (await repository.spaceForContent()) / 2);
  if (isShort) await evictor.evict();
  if (isInBucket) return Number.MAX_SAFE_INTEGER;
  return (await repository.spaceForContent(true)) - 2 * (state.snapshots.at(-1)?.size ?? 0);
}

function describeSession(parts: MaintenanceParts): BackupState {
  const { id, writer, volumes } = parts;
  const point = writer.head?.summary;
  const shortfall = volumes.addSkippedTo(writer.shortfall.current);
  const { count = 0 } = writer.losses;
  const pruningStopped = whyPruningStopped(parts);
  const lastGoodTime = findLastGoodTime(parts.state.snapshots);
  return {
    id,
    ...(point && {
      newest: {
        time: point.time,
        clusters: point.clusters,
        staleClusters: point.staleClusters,
        logSize: point.journal.size,
      },
    }),
    ...(shortfall && { shortfall }),
    ...(count > 0 && { lacking: lossesText(count) }),
    incomplete: writer.incomplete,
    volumes: volumes.oldest,
    ...(pruningStopped !== undefined && { pruningStopped, awaitsRetry: awaitsRetry(parts) }),
    ...(lastGoodTime !== undefined && { lastGoodTime }),
  };
}

/** Removes what it can from a repository that is too full for a session. No session may be open meanwhile. */
export async function freeFullRepository(
  parts: SessionParts,
  access: RepositoryAccess,
  prunesAll: boolean,
  allowsIncomplete: boolean,
): Promise<void> {
  const { source } = parts;
  const pruner = prunerOf(access, source);
  const { id, head, damaged } = await requireCurrentHead(access, parts);
  await access.removeUploads();
  const historyFrom = firstOfHistory(head?.summary, source);
  const state = { snapshots: await listSnapshots(access, source), isSuccessor: false, historyFrom };
  const abandoned = new AbandonedHistories(access, id);
  // This writer only checks that no other server has continued the repository.
  const unused = async () => undefined;
  const writer = new RecoveryPointWriter({
    source,
    repository: access,
    id,
    head,
    damaged,
    isOnDemand: false,
    announce: unused,
    failed: unused,
  });
  await freeSpace(
    { ...parts, id, pruner, writer, state, abandoned, damage: new KnownDamage(source) },
    prunesAll,
    allowsIncomplete,
  );
}

/**
 * Returns a function that adds a point to the server's record of the repository `id`. It also marks that
 * repository as in use again, and at its first call marks all other repositories as no longer in use.
 */
function pointRecorder(
  { source, path, days, bucket }: SessionParts,
  repository: Pick<RepositoryAccess, 'keepsVersions'>,
  id: string,
  state: SessionState,
  sealGeneration: () => number,
): (point: RecoveryPoint) => Promise<void> {
  const provider = bucket && { provider: new URL(bucket.endpoint).host };
  let hasLeftOtherRepositories = false;
  const addToRecord = async (point: RecoveryPoint): Promise<void> => {
    const isVersioned = bucket !== undefined && (await repository.keepsVersions());
    await updateBackup(source.rows, id, (known) => {
      const seal = sealGeneration();
      const {
        deleted: _,
        isLeft: _isLeft,
        ...record
      } = known ?? { id, created: state.snapshots[0]?.time ?? point.time };
      const isNewTimeline = point.timeline !== (known?.timeline?.id ?? '');
      return withPoint(
        {
          ...record,
          kind: 'repository',
          status: 'Complete',
          path,
          days: days(),
          ...provider,
          ...(isVersioned && { isVersioned }),
          ...(seal > 1 && { seal }),
          ...(isNewTimeline && { timeline: { id: point.timeline, from: point.number } }),
        },
        point,
      );
    });
    if (!hasLeftOtherRepositories) await leaveOtherRepositories(source.rows, id);
    hasLeftOtherRepositories = true;
  };
  // If corruption has made the record unreadable, new changes must still be saved. The custody report cannot
  // understate anything then, because it fails on the same row.
  return (point) =>
    addToRecord(point).catch(async (error: unknown) => {
      const isReadable = () =>
        listBackups(source.rows).then(
          () => true,
          () => false,
        );
      if (source.store.damage() === undefined || (await isReadable())) throw error;
    });
}

const prunerOf = (access: RepositoryAccess, { captures, data }: SessionParts['source']): Pruner =>
  new Pruner(access, async () => new Set((await captures.list()).map(({ id }) => id)), data);
