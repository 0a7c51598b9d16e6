/** The input of the collector: a subject, with its keys and their history. */

import type { Exposure } from '../../../base/aws/migration.ts';
import type { Subject } from '../../../custody/judge.ts';
import type { Disk } from '../../services/ec2/index.ts';
import type { StoredBucket } from '../../services/s3/index.ts';
import type { BucketKeyOf } from './secrets/bucket-keys.ts';
import type { KeyHistory } from './secrets/key-history.ts';

/** The subject to judge, with its keys. */
export interface Question {
  readonly subject: Subject;
  readonly keys: readonly KeyHistory[];
  readonly caller?: NamedCaller | undefined;
  /**
   * The materials that protect a bucket or object. Absent for a key, which is evaluated with all its
   * materials.
   */
  readonly materials?: readonly string[];
  /** The other materials that its objects were under before. */
  readonly earlier?: readonly EarlierMaterial[];
  readonly earlierBuckets?: readonly EarlierBucket[];
  /** The sources from which the content, or a key that is itself the subject, was migrated. */
  readonly exposures?: readonly SubjectExposure[];
  /**
   * The earliest time at which content of the bucket or object can have existed, in milliseconds since the
   * epoch.
   */
  readonly contentSince?: number;
  /** Set for a bucket that serves nothing, but whose deleted objects are still on the disk or in a backup. */
  readonly isEmptied?: boolean;
  /** The keys of the buckets that the report is about. */
  readonly bucketKeys?: readonly BucketKeyOf[];
  readonly disk?: DiskSubject | undefined;
  /**
   * The collector adds these: the disks that may have content of `disk`, or the attached volumes of a key.
   */
  readonly relatives?: readonly Disk[];
  /**
   * The collector adds an item for each source of `disk` that only backups have: the last time at which one
   * received its blocks, or undefined if that is not recorded yet.
   */
  readonly deletedSources?: readonly (number | undefined)[];
  /**
   * The collector adds the earliest time at which a data key of the content of `disk` can have existed, in
   * milliseconds since the epoch. It is infinite if there is no such key.
   */
  readonly dataKeysSince?: number;
}

/** The caller that a question is about. It becomes a party, even if it has no access. */
export interface NamedCaller {
  /** An origin, or the ARN of a user or role. */
  readonly origin: string;
  /** For a user or role, its name in deliveries. */
  readonly holder?: string;
}

export interface DiskSubject extends Disk {
  /**
   * The remedy that is being tried. `replaced` means that the owner has deleted all of its earlier copies.
   * `expired` means that no backup has its deleted sources any more.
   */
  readonly supposed?: 'replaced' | 'expired';
  /** Whether to judge the replacement as attached, even if this disk is not. */
  readonly willBeAttached?: boolean;
}

/** Times are milliseconds since the epoch. */
export interface EarlierMaterial {
  /** Undefined if the history is not known. */
  readonly under: { readonly key: KeyHistory; readonly material: string } | undefined;
  /** Undefined while the database may have a row under it. */
  readonly lastStored: number | undefined;
  /** Whether an object still has the object key of that time. */
  readonly isRewrapped: boolean;
  /**
   * The bucket that may still serve content under this material, as an older version or as the source of a
   * copy.
   */
  readonly servedBy?: StoredBucket | undefined;
}

/** A bucket that the content has been in. Its readers count even after the last row there is erased. */
export interface EarlierBucket {
  /** Undefined if the history was too long, or if its key is hidden from the tenant who asks. */
  readonly name: string | undefined;
  /** Milliseconds since the epoch, or 0 if the bucket has been deleted. */
  readonly created: number;
  /** False if it has been deleted, or is hidden from the tenant who asks. */
  readonly isVisible: boolean;
}

export interface SubjectExposure extends Exposure {
  /** Set if a key was not migrated from there itself, but was the destination of a ReEncrypt. */
  readonly isInherited?: boolean;
}
