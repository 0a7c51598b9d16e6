/**
 * The interface of the continuous backup. It is the same whether this process writes the repository
 * (continuous.ts) or the leader of a high-availability cluster does (../nodes/shared-backup.ts).
 */

import type { RepairedFile } from '../copies/contract.ts';
import type { Archive } from '../repository/archive.ts';
import type { PointRange } from '../repository/histories.ts';
import type { RecoveryPoint, SkippedContent } from '../repository/recovery-point.ts';
import type { RepositoryAccess } from '../repository/removals.ts';
import type { VolumeAge } from '../volumes/changes.ts';
import type { SaveWait } from './deadlines.ts';

/** The `problem` of a backup whose repository works, but whose next recovery point is slow. */
export const POINT_IS_WAITING = 'a recovery point is waiting for the database, an engine or an HSM';

/**
 * The bytes that re-encryptions and migrations could add, measured once all content from before `time` was
 * copied (bulk-space.ts).
 */
export interface MeasuredSpace {
  readonly bytes: number;
  /** Milliseconds since the epoch. */
  readonly time: number;
}

export interface BackupState {
  /** Why the repository is not up to date. */
  readonly problem?: string;
  /** True if `problem` is only that the next recovery point is slow. The repository then works. */
  readonly isWaiting?: boolean;
  /** When that wait began, in milliseconds since the epoch. */
  readonly since?: number;
  /** The id of the repository, once it has been opened. */
  readonly id?: string;
  readonly newest?: Pick<RecoveryPoint, 'time' | 'clusters' | 'staleClusters'> & {
    /** The number of audit log entries in that recovery point. */
    readonly logSize: number;
  };
  /** The images of HSM clusters that only a former repository has, or only an earlier seal can read. */
  readonly leftImages?: RecoveryPoint['clusters'];
  /** The content that was skipped because the repository was full. */
  readonly shortfall?: SkippedContent;
  /** Describes what the newest recovery point lacks, because the server could not read it. */
  readonly lacking?: string;
  readonly space?: MeasuredSpace;
  /** The number of recovery points and snapshots whose content is still being copied. */
  readonly incomplete: number;
  /** The volumes whose backed-up content is oldest, oldest first. */
  readonly volumes?: readonly VolumeAge[];
  /** The reason why damage prevents the pruning of old recovery points, if it does. */
  readonly pruningStopped?: string;
  /**
   * Whether pruning has stopped only because the newest snapshot is incomplete, which another snapshot may
   * fix.
   */
  readonly awaitsRetry?: boolean;
  /**
   * If the newest recovery point depends on a snapshot of a damaged database, the time to restore to instead,
   * in milliseconds since the epoch.
   */
  readonly lastGoodTime?: number;
}

/** A recovery point can wait this long for HSMs that are starting, as after a promotion. */
const PATIENCE_MS = 120_000;

/** Returns why the backup is failing, if it is. */
export const describeFailure = (
  { problem, isWaiting, since = 0 }: BackupState,
  now: number,
): string | undefined => (isWaiting && now - since < PATIENCE_MS ? undefined : problem);

interface DrainResult {
  readonly point: RecoveryPoint;
  /** Describes the content that the server could not read, if there is any. */
  readonly lost: string | undefined;
}

/**
 * Completes the backup for a stop or for a hand-over to a successor. If a method cannot finish, it rejects
 * with the reason.
 */
export interface BackupWriter {
  /** Describes the work that is left, for the operator. */
  readonly progress: string;
  /**
   * Resolves when the newest recovery point has every commit and every write to a volume from before this
   * call.
   */
  drain(signal: AbortSignal): Promise<DrainResult>;
  /** Copies what is pending while clients may still be writing, so that a later `drain` has less to do. */
  catchUp(signal: AbortSignal): Promise<void>;
  /**
   * Writes the last recovery point of a hand-over, with all its content. `isFinal` marks the point as
   * complete, unless it lacks something.
   */
  writeLastPoint(isFinal: boolean): Promise<RecoveryPoint>;
  /** Writes a recovery point. It is skipped if nothing has changed, unless the last point was final. */
  writePoint(): Promise<void>;
  /** Stops keeping an abandoned history, and removes its files unless the retention period still covers them. */
  removeAbandoned(range: PointRange): Promise<void>;
}

export interface Backup {
  readonly state: BackupState;
  /** Whether the repository still lacks a change whose wait has reached its deadline. */
  readonly hasLateChanges: boolean;
  /** Undefined unless this process writes the repository now. */
  readonly writer: BackupWriter | undefined;
  /**
   * Starts the backup. Resolves when the repository has been compared with the server, or has proved
   * unavailable. The call can be repeated.
   */
  start(): Promise<void>;
  stop(): Promise<void>;
  /** Returns the newest recovery point, without writing to the repository. */
  peek(): Promise<Archive<RecoveryPoint> | undefined>;
  /** Runs `work`, which MUST only read from the repository. */
  read<T>(work: (repository: RepositoryAccess) => Promise<T>): Promise<T>;
  /** Starts a recovery point soon, if this process writes the repository. */
  wake(): void;
  /**
   * Returns whether all commits so far to the tables that are backed up synchronously have become durable in
   * the repository before the deadline. The default is the long wait.
   */
  save(wait?: SaveWait): Promise<boolean>;
  /** Returns whether the repository accepts writes. */
  probe(): Promise<boolean>;
  /** Returns whether the server has been compared with the repository, and is not behind it. */
  isCompared(): Promise<boolean>;
  /** Returns whether deleted content may be removed, because the backup no longer has to copy it. */
  mayRemove(): Promise<boolean>;
  /**
   * Takes a snapshot, removes everything before it, and returns its time. Unless
   * `allowsIncomplete` is set, it rejects if the snapshot lacks content.
   */
  prune(allowsIncomplete?: boolean): Promise<number>;
  /**
   * Repairs the named files of the repository from the server's data, and copies what the newest recovery
   * point lacks. Rejects unless this process writes the repository.
   */
  repair(names: readonly string[]): Promise<readonly RepairedFile[]>;
}
