/**
 * An image is a backup of a cluster that is in the server's repository, and has no row until a restore uses
 * it.
 */
import type { BackupTargetKind } from '../../../../keys/hsm-host/backup-target.ts';
import type { BackupContent } from '../backup.ts';

export interface ClusterImage {
  readonly clusterId: string;
  readonly backupId: string;
  /** Milliseconds since the epoch. */
  readonly created: number;
  readonly content: BackupContent;
  /** Set if the HSMs are on another machine: docs/internals/formats/hsm-image.md. */
  readonly remote?: {
    readonly target: Exclude<BackupTargetKind, 'none'>;
    readonly machine: string;
    readonly recipient?: string;
  };
}

export interface StoredImage extends ClusterImage {
  /** The name of the copy in the repository. */
  readonly copy: string;
}

export interface ImageWithBytes {
  readonly image: ClusterImage;
  readonly bytes: Buffer;
}

/** Whether the image has all of these changes, which are counted by HSM id. */
export const hasChanges = ({ content }: ClusterImage, changes: Readonly<Record<string, number>>): boolean =>
  Object.entries(changes).every(([id, made]) => made <= (content.changes[id] ?? 0));

/** The server's repository, as any node sees it. */
export interface ImageRepository {
  /** The images of its newest point. */
  readonly images: readonly StoredImage[];
  /** Whether new keys are refused while they cannot be backed up. */
  readonly refusesInOutage: boolean;
  readonly isFailing: boolean;
  /** Whether it would be lost with the disk of the server's data. */
  readonly isOnDataDisk: boolean;
  /**
   * Returns bytes of a copy, fewer at its end. Resolves with undefined if the copy is damaged or cannot be
   * read. Parties take turns, and one with too many open reads gets ThrottlingException.
   */
  read(party: string, copy: string, at: number, size: number): Promise<Buffer | undefined>;
  /** Starts a point soon, if this node writes the repository. */
  wake(): void;
}
