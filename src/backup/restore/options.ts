/** The options and the result of `restoreBackup` (restore.ts). */

import type { OnOutage } from '@lockholm/base/net/outage';
import type { BackupKey, SealedRecoveryPoint } from '@lockholm/keys/seal/state';
import type { BucketSettings } from '@lockholm/platform/bucket/settings';
import type { Row, RowRef } from '@lockholm/platform/database/contract';
import type { Database } from '@lockholm/platform/database/postgres';
import type { Table } from '@lockholm/platform/database/table';
import type { Repository } from '../repository/repository.ts';
import type { RestoredVolumes } from '../volumes/restore.ts';
import type { PendingRestore } from './pending-restore.ts';

/**
 * The part of a recovery point that `lockholm backup retrieve` needs. The result has no volumes and no HSMs,
 * so it can never become a production server.
 */
interface Selection {
  /** Whether to restore a row. */
  keeps(row: Row): boolean;
  /**
   * Called with the folder that has the rows, and with their later changes, before content is copied. It may
   * reject.
   */
  check(folder: string, laterStates: (ref: RowRef) => AsyncIterable<Row | undefined>): Promise<void>;
}

export interface RestoreOptions {
  readonly backup: string;
  /** The repository to read. The default is the folder at the path `backup`. */
  readonly repository?: Repository | undefined;
  /** The data folder to create. It must be empty or not exist. */
  readonly data: string;
  /** The tables whose content is restored. Without `selection`, these MUST be all tables. */
  readonly tables: readonly Table<object>[];
  /** Milliseconds since the epoch. Default: the newest recovery point. */
  readonly at?: number | undefined;
  readonly selection?: Selection;
  /**
   * Set for a copy of a repository. Its newest recovery point is not the server's, so the restore counts as a
   * rollback.
   */
  readonly isCopy?: boolean;
  /** Set if a restored server has continued in another repository, which may have later declarations. */
  readonly hasSuccessor?: boolean;
  /** Rejects if damage hides the newest recovery point, instead of restoring an earlier one. */
  readonly needsNewest?: boolean;
  /**
   * An unused prefix of a bucket. If it is set, the content of objects goes there, not into the data folder.
   */
  readonly objectBucket?: BucketSettings | undefined;
  /** If this is set, the restore waits during an outage of `objectBucket`. */
  readonly onOutage?: OnOutage;
  /** An empty database for the rows. If it is set, `data` becomes the folder of the first node. */
  readonly database?: Database | undefined;
  /** Keeps downloaded objects for the next run, if a bucket fails or the process is killed (downloads.ts). */
  readonly isResumable?: boolean;
  /** With `database`, an empty folder for a new volume host. Otherwise nodes keep the host that they had. */
  readonly volumeData?: string | undefined;
  /**
   * The data folder of a single server whose objects stay in their bucket. Its claim (the record that it owns
   * the bucket's prefix) is carried over.
   */
  readonly keepsBucketOf?: string | undefined;
  /** Set by `lockholm recover`, which also promotes the restored server to production. */
  readonly isRecovery?: true;
  /** Makes the first start record that the original server was stolen, and create a new local CA. */
  readonly isStolen?: boolean;
  /** See `PendingRestore.keepsRetention`. */
  readonly keepsRetention?: true;
  /** Makes a rollback look for `PendingRestore.laterSettings`. */
  readonly needsLaterSettings?: boolean;
  /**
   * When the latest theft that the operator's files show was reported, in milliseconds since the epoch. The
   * backup may have no record of it.
   */
  readonly knownTheft?: number | undefined;
  /** Waits for the content that a running server is still copying, instead of reporting it as missing. */
  readonly waitsForContent?: true;
  /** Called before the long work, with the time that will be restored and the losses known so far. */
  readonly chosen?: (time: number, losses: readonly string[]) => void;
  /**
   * Returns the backup key of the operator's seal, or undefined if that seal is absent or stays sealed. It
   * rejects if the server could not start with that seal. It is not needed if `repository` has a cipher.
   */
  readonly openSeal?: (point: SealedRecoveryPoint) => Promise<BackupKey | undefined>;
  /** Called with the number of bytes read so far. */
  readonly progress?: (bytes: number) => void;
}

export interface RestoreResult {
  readonly pendingRestore: PendingRestore;
  readonly losses: readonly string[];
  /** The losses that are not due to damage: the server had not backed up these HSM clusters and disks yet. */
  readonly unsaved?: { readonly clusters: number; readonly disks: RestoredVolumes['uncaptured'] };
  /**
   * Whether the restored recovery point is the last one of a hand-over, and so lacks nothing. It is false if
   * the repository has a later recovery point.
   */
  readonly isFinal?: boolean;
  readonly volumeTimes?: RestoredVolumes['volumeTimes'];
  /** Whether the rows have volumes or snapshots whose content was left on their host. */
  readonly keepsVolumeHost?: boolean;
  /** If content is missing, the time of the last recovery point that has all of its content. */
  readonly lastComplete?: number | undefined;
}
