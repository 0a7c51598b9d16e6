/**
 * The upkeep of a repository during a session: it takes the snapshots that are due, and prunes old points.
 */

import { DAY_MS } from '../../../base/clock.ts';
import { assertDefined } from '../../../base/ids.ts';
import { printable } from '../../../base/text/printable.ts';
import type { ClockGuard } from '../../platform/jobs/clock-guard.ts';
import { BackupError } from '../errors.ts';
import { getBackup, updateBackup, withoutPointsBefore } from '../record.ts';
import type { Point } from '../repository/point.ts';
import type { Repository } from '../repository/repository.ts';
import { firstRetained, listNumbered, pointNumberOf } from '../repository/repository.ts';
import type { VolumeChanges } from '../volumes/changes.ts';
import type { PointWriter } from './point-writer.ts';
import type { KnownSnapshot } from './prune.ts';
import { listSnapshots, type Pruner } from './prune.ts';
import type { BackupSource } from './source.ts';

/** What a session knows about its repository. It changes as points are written. */
export interface SessionState {
  snapshots: readonly KnownSnapshot[];
  /** Whether content could not be copied since the last snapshot began. */
  hasLostContent: boolean;
  /**
   * Set until the first snapshot of a server that has replaced another. The other may still prune the copies
   * that this snapshot needs.
   */
  isSuccessor: boolean;
}

export interface MaintenanceParts {
  /** The repository's id. */
  readonly id: string;
  readonly source: BackupSource;
  readonly days: () => number;
  readonly guard: Pick<ClockGuard, 'check'>;
  readonly pruner: Pruner;
  readonly writer: PointWriter;
  readonly volumes: VolumeChanges;
  readonly state: SessionState;
}

export type WritePoint = (withSnapshot: boolean) => Promise<void>;

/** A snapshot that lacks content is repeated after this time. */
const RETRY_SNAPSHOT_MS = 3_600_000;

const examplesOf = ({ lostRows }: Pick<KnownSnapshot, 'lostRows'> = {}): string =>
  lostRows ? ` (${printable(lostRows.join(', '))})` : '';

/** See `BackupSession.maintain`. */
export async function maintain(parts: MaintenanceParts, writePoint: WritePoint, now: boolean): Promise<void> {
  const { pruner, state } = parts;
  await completeSnapshots(parts);
  const last = state.snapshots.at(-1);
  const interval = last?.lost === 0 && !state.hasLostContent ? DAY_MS : RETRY_SNAPSHOT_MS;
  if (state.isSuccessor) pruner.repository.rereadRemovals();
  const isDue = now || (await isSnapshotDue(parts, last, interval));
  const unread = await captureVolumes(parts, writePoint, isDue);
  if (isDue) await takeSnapshot(parts, writePoint);
  const newest = state.snapshots.at(-1);
  if (newest?.lost !== 0 || (now && newest.id === last?.id))
    throw new BackupError(
      'damaged',
      `the newest snapshot lacks content that is lost or damaged${examplesOf(newest)}, so nothing is pruned: ` +
        'lockholm backup verify names all of it; restore or delete it',
    );
  if (now && unread.length > 0)
    throw new BackupError(
      'damaged',
      `${unread.join(', ')} could not be read, so nothing is pruned: see the server's output`,
    );
  const kept = now ? newest : await findFirstToKeep(parts);
  if (kept !== undefined) await pruneBefore(parts, kept);
}

/** Waits until the content of all points is copied, then lists the snapshots again. */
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
}

async function isSnapshotDue(
  { source, pruner, state }: MaintenanceParts,
  last: KnownSnapshot | undefined,
  intervalMs: number,
): Promise<boolean> {
  return (
    state.isSuccessor ||
    last?.timeline !== source.timeline() ||
    (await hasGapAfter(pruner.repository, last)) ||
    Math.abs(source.clock.now() - last.time) >= intervalMs
  );
}

/** The points after a missing one cannot be restored until there is a new snapshot. */
async function hasGapAfter(repository: Repository, { number }: Point): Promise<boolean> {
  const numbers = (await listNumbered(repository, 'points')).map(pointNumberOf);
  return numbers.filter((each) => each >= number).some((each, i) => each !== number + i);
}

/** Captures the volumes that need it, and returns those that could not be read. */
async function captureVolumes(
  { source, writer, volumes }: MaintenanceParts,
  writePoint: WritePoint,
  withSnapshot: boolean,
): Promise<readonly string[]> {
  const { obsolete, failed } = await source.captures.take(withSnapshot);
  if (obsolete.length > 0) {
    await writePoint(false);
    await writer.copied();
  }
  return [...failed, ...(await volumes.replace(obsolete, () => writePoint(false)))];
}

async function takeSnapshot(
  { source, pruner, writer, state }: MaintenanceParts,
  writePoint: WritePoint,
): Promise<void> {
  state.hasLostContent = false;
  await writePoint(true);
  await writer.copied();
  state.isSuccessor = false;
  state.snapshots = await listSnapshots(pruner.repository, source);
}

/** Returns the oldest snapshot that the retention needs, or undefined if nothing may be pruned now. */
async function findFirstToKeep(parts: MaintenanceParts): Promise<Point | undefined> {
  const { id, source, days, guard, pruner, state } = parts;
  // The snapshot may have taken days, and the guard would take an old reading for a jump of the clock.
  const time = source.clock.now();
  if ((await guard.check(time)) !== undefined) return undefined;
  const first = await firstRetained(pruner.repository);
  const { snapshots } = state;
  const limit = time - days() * DAY_MS;
  // A snapshot that was taken while the clock was behind must not displace those before it.
  const recent = snapshots.find((each) => each.time > limit && each.time <= time)?.number ?? Infinity;
  const kept = snapshots.findLast(
    (each) => each.lost === 0 && (each.number === first || (each.time <= limit && each.number < recent)),
  );
  const record = await getBackup(source.rows, id);
  return kept === undefined || kept.number <= (record?.value.firstPoint ?? 1) ? undefined : kept;
}

async function pruneBefore({ id, source, pruner, writer }: MaintenanceParts, kept: Point): Promise<void> {
  await writer.checkNotReplaced();
  await pruner.prune(kept, writer);
  // The record changes last, so that it never claims less than the repository holds.
  await updateBackup(source.rows, id, (known) => withoutPointsBefore(assertDefined(known, 'record'), kept));
}
