/** The state of the backup, for `lockholm status`. */

import type { ValueOf } from '@lockholm/base/aws/operator-shapes';
import { count, flag, isoTime, listOf, structure, text } from '@lockholm/base/aws/operator-shapes';
import type { Clock } from '@lockholm/base/clock';
import type { Suspension } from '@lockholm/platform/auth/suspension';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import type { LiveSettings } from '@lockholm/settings/live';
import { isAtRisk, type LastCopies } from './last-copies/list.ts';
import { listBackups } from './record.ts';
import { skippedContentText, staleClusterText } from './repository/recovery-point.ts';
import type { Succession } from './restore/succession.ts';
import type { HandOver } from './stop/hand-over.ts';
import { capturedTimes, oldestVolumeCapture } from './volumes/captures.ts';
import { type Backup, describeFailure } from './write/backup.ts';
import type { OnDemandBackups } from './write/on-demand-backups.ts';
import type { TargetBounds } from './write/on-demand-target.ts';

/** The dependencies of the operator operations on backups. */
export interface BackupParts {
  readonly rows: Rows;
  readonly live: LiveSettings;
  readonly clock: Clock;
  /** The path of the repository in the settings. */
  readonly path: string | null;
  /** The writer of the repository. */
  readonly continuous: Backup | undefined;
  readonly succession: Succession;
  /** The writer of on-demand backups. */
  readonly onDemand: OnDemandBackups;
  readonly lastCopies: LastCopies;
  readonly handOver: HandOver;
  /** Returns the limits on where on-demand backups may be written. */
  readonly onDemandBounds: () => TargetBounds;
  readonly suspension: Suspension;
  /**
   * Starts the work that a restored server must not do until it is promoted to production
   * (restore/activation.ts).
   */
  readonly goLive: () => Promise<void>;
}

export const backupStatusShape = structure(
  {
    Repository: text,
    /** Why the repository is not up to date. */
    Problem: text,
    NewestPoint: text,
    /** A restore would give each volume all its writes up to this time. */
    VolumesAsOf: text,
    /** The number of recovery points whose content is still being copied. */
    IncompletePoints: count,
    /**
     * The bytes that re-encryptions and migrations may add before they pause. Absent if no limit is known.
     */
    BulkSpace: count,
    NotBackedUp: listOf(text),
    /** The histories that rollbacks have abandoned, each with the time of its newest recovery point. */
    Abandoned: listOf(structure({ BackupId: text, Time: text })),
    /** Whether the server was restored and has not been promoted. */
    Drill: flag,
    SuspendedAccounts: listOf(text),
  },
  ['Repository', 'Problem', 'NewestPoint', 'VolumesAsOf', 'BulkSpace'],
);

/** A repository whose size is unknown reports more space than this. */
const NO_LIMIT = Number.MAX_SAFE_INTEGER / 2;

export type BackupStatus = ValueOf<typeof backupStatusShape>;

export async function backupStatus({
  rows,
  path,
  continuous,
  suspension,
  lastCopies,
  clock,
}: BackupParts): Promise<BackupStatus> {
  // The status must also be available while rows cannot be read.
  const disks = continuous ? await capturedTimes(rows).catch(() => []) : [];
  const left = (await lastCopies.listLeftBehind().catch(() => [])).filter(isAtRisk);
  const records = await listBackups(rows).catch(() => []);
  const { newest: point, incomplete = 0, shortfall, lacking, volumes, space } = continuous?.state ?? {};
  const problem = continuous && describeFailure(continuous.state, clock.now());
  const ids = new Set(disks.map(({ id }) => id));
  // Prefer the writer's times. The database rows cannot show that a volume is unchanged since it was last
  // backed up.
  const oldest = volumes?.find(([id]) => ids.has(id))?.[1] ?? oldestVolumeCapture(disks);
  const since =
    point === undefined
      ? 'possibly everything, since no recovery point has been read'
      : `changes since ${isoTime(point.time)}`;
  return {
    ...(path !== null && { Repository: path }),
    ...(problem !== undefined && { Problem: problem }),
    ...(point && { NewestPoint: isoTime(point.time) }),
    ...(Number.isFinite(oldest) &&
      !left.some(({ kind }) => kind === 'disk') && { VolumesAsOf: isoTime(oldest) }),
    IncompletePoints: incomplete,
    ...(space && space.bytes < NO_LIMIT && { BulkSpace: shortfall ? 0 : space.bytes }),
    NotBackedUp: [
      ...(problem === undefined ? [] : [since]),
      ...(shortfall ? [skippedContentText(shortfall)] : []),
      ...(lacking === undefined ? [] : [lacking]),
      ...left.map(({ description }) => description),
      ...(point?.staleClusters ?? []).map(staleClusterText),
      ...disks.flatMap(({ id, captured }) => (captured === undefined ? `the content of ${id}` : [])),
      'the seal, the credentials file, settings such as paths and listeners, unlock codes, and HSMs on other machines',
    ],
    Abandoned: records.flatMap(({ id, value: { abandoned, status, completed = 0 } }) =>
      abandoned && abandoned.repository === continuous?.state.id && status === 'Complete'
        ? { BackupId: id, Time: new Date(completed).toISOString() }
        : [],
    ),
    Drill: !suspension.serverAllows('production'),
    SuspendedAccounts: suspension.accountsIn('restored'),
  };
}
