/**
 * The input of the collector, which gathers the facts for the custody report: a subject (the key, bucket,
 * object, volume or cluster to evaluate), with the keys that protect it now and those that protected it
 * before.
 */

import type { Exposure } from '@lockholm/base/aws/migration';
import type { Subject } from '@lockholm/custody-rules/evaluate-facts';
import type { Disk } from '@lockholm/ebs';
import type { StoredBucket } from '@lockholm/s3';
import type { BucketKeyOf } from './bucket-keys.ts';
import type { KeyHistory } from './key-history.ts';

/** The subject to evaluate, with its keys. */
export interface Question {
  readonly subject: Subject;
  readonly keys: readonly KeyHistory[];
  readonly caller?: NamedCaller | undefined;
  /**
   * The IDs of the key materials that protect a bucket or object. Absent for a key, which is evaluated with
   * all its materials.
   */
  readonly materials?: readonly string[];
  /** The other materials that the subject's objects were encrypted under before. */
  readonly earlier?: readonly EarlierMaterial[];
  readonly earlierBuckets?: readonly EarlierBucket[];
  /** The systems from which the content, or the key itself, was migrated. */
  readonly exposures?: readonly SubjectExposure[];
  /**
   * The earliest time at which content of the bucket or object can have existed, in milliseconds since the
   * epoch.
   */
  readonly contentSince?: number;
  /** Set for an empty bucket whose deleted objects are still on the disk or in a backup. */
  readonly isEmptied?: boolean;
  /** The buckets that the report is about, each with the key that encrypts its objects' metadata. */
  readonly bucketKeys?: readonly BucketKeyOf[];
  readonly disk?: DiskSubject | undefined;
  /**
   * The volumes and snapshots ("disks") that may have content of `disk`, or the attached volumes of a key.
   * The collector fills this in.
   */
  readonly relatives?: readonly Disk[];
  /**
   * One item for each source of `disk` that exists only in backups: the last time at which a backup received
   * its blocks, or undefined if that is not recorded yet. The collector fills this in.
   */
  readonly deletedSources?: readonly (number | undefined)[];
  /**
   * The earliest time at which a data key of `disk`'s content can have existed, in milliseconds since the
   * epoch, or infinity if there is no such key. The collector fills this in.
   */
  readonly dataKeysSince?: number;
}

/** The API caller that a question is about. It is added to the facts even if it has no access. */
export interface NamedCaller {
  /** An account ID, `issuer HOST`, `*` for any account, `anybody`, or the ARN of a user or role. */
  readonly origin: string;
  /** For a user or role, its name in the audit log's record of who received data (`Delivery.holder`). */
  readonly holder?: string;
}

export interface DiskSubject extends Disk {
  /**
   * The recommended change that is being simulated. `replaced` means that the owner has deleted all earlier
   * copies of the disk. `expired` means that no backup has its deleted sources any more.
   */
  readonly supposed?: 'replaced' | 'expired';
  /** Whether to evaluate the replacement as attached, even if this disk is not. */
  readonly willBeAttached?: boolean;
}

/** A key material that objects were encrypted under in the past. */
export interface EarlierMaterial {
  /** The key and the material, or undefined if the history is not known. */
  readonly under: { readonly key: KeyHistory; readonly material: string } | undefined;
  /**
   * The last time at which the database had a row under the material, in milliseconds since the epoch.
   * Undefined while the database may still have such a row.
   */
  readonly lastStored: number | undefined;
  /** Whether an object kept its data key, which was only encrypted again under another KMS key. */
  readonly isRewrapped: boolean;
  /**
   * The bucket that may still serve content under this material, as an older version or as the source of a
   * copy.
   */
  readonly servedBy?: StoredBucket | undefined;
}

/**
 * A bucket that the content has been in. Its past readers count even after the content has been erased there.
 */
export interface EarlierBucket {
  /** Undefined if the history was truncated, or if the key used there is hidden from the tenant who asks. */
  readonly name: string | undefined;
  /** Milliseconds since the epoch, or 0 if the bucket has been deleted. */
  readonly created: number;
  /** False if the bucket has been deleted, or is hidden from the tenant who asks. */
  readonly isVisible: boolean;
}

/** A migration from another system, which has had the data or its data keys. */
export interface SubjectExposure extends Exposure {
  /** Set if the key was not migrated itself, but was the destination of a ReEncrypt from a migrated key. */
  readonly isInherited?: boolean;
}
