/**
 * The backup behavior that differs between a single server and a node of a high-availability cluster. The API
 * process supplies it as part of its `Deployment`: see deployment-kinds.ts. In every method,
 * `data` is the data folder of the API process.
 */

import type { Leader } from '@lockholm/platform/database/leader';
import type { Rows } from '@lockholm/platform/database/rows-contract';

export interface BackupDeployment {
  /**
   * Returns the name that marks this API process's on-demand backups, if other API processes can write some
   * too.
   */
  snapshotOwner(node: string): string | undefined;
  /** Whether another API process may be writing an on-demand backup. */
  isSnapshotRunningElsewhere(rows: Rows): Promise<boolean>;
  /**
   * Calls `recover` whenever a crash may have interrupted an on-demand backup, so that its record is updated.
   */
  recoverSnapshots(
    recover: () => Promise<void>,
    apiProcess: { readonly leader: Leader; readonly closing: AsyncDisposableStack },
  ): Promise<void>;

  /**
   * Whether the data folder records that the server is in recovery mode, because it was found to be behind
   * its repository.
   */
  isInRecoveryMode(data: string): boolean;
  /**
   * Records recovery mode, so that `isInRecoveryMode` returns true. A single server writes a file
   * (stored-recovery-mode.ts). Nodes store that state in their database instead.
   */
  enterRecoveryMode(data: string, time: number, backup: string | null): void;
  /** Whether a rollback of the database is detected before the services start, as nodes do (`recovery`). */
  readonly hasOwnRollbackCheck: boolean;
  /** Whether a failover has lost the recovery point with this hash, and that loss was recorded. */
  isRecordedLoss(rows: Rows, hash: string): Promise<boolean>;
  /** Returns the repository that the leader last reported, and when, in milliseconds since the epoch. */
  leaderProgress(rows: Rows): Promise<{ readonly path: string | null; readonly time: number } | undefined>;
  /**
   * Whether another API process can promote a restored server to production, or resume an account, while this
   * one starts.
   */
  readonly othersMayPromote: boolean;

  /** Whether the disk of the data is so full that deleted content must not wait for the backup. */
  isDiskNearlyFull(data: string): boolean;
  /** Whether the loss of one disk would take both the data and the repository at `path`. */
  sharesDiskWithData(path: string, data: string): boolean;
  /**
   * Whether objects outside a bucket are in this server's own data folder, so that a server that takes over
   * cannot depend on those files.
   */
  readonly hasOwnContent: boolean;
  /** Whether the stored hashes (tiles) of the audit log's Merkle tree are files in the data folder. */
  readonly hasTileFiles: boolean;
  /** Returns the data folder to record in a recovery point, or undefined if the data is not in a folder. */
  pointFolder(data: string): string | undefined;

  /** How long the caller of a change that is already in force waits for the backup, in milliseconds. */
  readonly briefWaitMs: number;
  /** How long a recovery point may make no progress before the repository counts as down, in milliseconds. */
  readonly idleMs: number;
  /**
   * Whether a stop of this API process also ends the writes to volumes and HSMs, because no other API process
   * serves them.
   */
  readonly stopsClients: boolean;
  /**
   * Whether an API process without a repository takes part in a hand-over to a successor, because another API
   * process may have a repository.
   */
  readonly handsOverWithoutRepository: boolean;
}
