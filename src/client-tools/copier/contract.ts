/** The job that a caller gives to the object copier, and the problems and totals that the copier reports. */
import type * as model from '../../base/aws/shapes/lockholm.ts';
import type { InputOf, NameIn, OutputOf } from '../../base/aws/shapes/operation-model.ts';
import type { Endpoint } from '../sdk/clients.ts';

/** Something that was not migrated, or that differs between the source and the destination. */
export interface Problem {
  /** A short name, such as `archived`. The command prints one line for each cause. */
  readonly cause: string;
  /** An ARN, `s3://bucket/key` or a path. The text comes from the source, and is not escaped. */
  readonly subject: string;
  /** An explanation and the next step. All problems with the same cause have the same advice. */
  readonly advice: string;
  /** A command that carries out the advice for this subject, quoted for a shell and safe to print. */
  readonly command?: string;
  /** Whether the problem leaves the migration incomplete. Other problems are only notes. */
  readonly isIncomplete: boolean;
}

export type Report = (problem: Problem) => void;

/** Counts of object versions, delete markers (`markers`) and their bytes. */
export interface Totals {
  versions: number;
  markers: number;
  bytes: number;
  /** The number of versions whose storage class needs a restore. They also count as `versions`. */
  archived: number;
}

/** Looks for KMS blobs in objects. */
export interface Scanner {
  /** The maximum number of bytes that `scan` needs from the start of an object. */
  readonly limit: number;
  /**
   * Adopts the blobs in an object's first bytes and in its user metadata.
   * @param subject The object's name in problem reports.
   * @param metadata The user metadata, without the prefix `x-amz-meta-` in its names.
   * @returns False if a blob was reported as a problem, and a later run must try it again.
   */
  scan(subject: string, head: Uint8Array, metadata: Readonly<Record<string, string>>): Promise<boolean>;
}

/** Calls Lockholm's own API. Rejects with ApiFailure after a refusal. */
export type CallLockholm = <N extends NameIn<typeof model>>(
  name: N,
  input: InputOf<typeof model, N>,
) => Promise<OutputOf<typeof model, N>>;

/**
 * Returns whether the destination's key `keyArn` corresponds to a source version's KMS key. `sourceKey` is
 * undefined if the source names no key, which means the AWS managed key.
 */
export type IsSameKey = (sourceKey: string | undefined, keyArn: string) => boolean;

/** Selects among the properties of a version that listings do not show. */
export interface Details {
  readonly tags: boolean;
  readonly locks: boolean;
  readonly acls: boolean;
  readonly encryption: false | { readonly isSameKey: IsSameKey };
}

/** The parameters and callbacks for copying one bucket. */
export interface CopyJob {
  /** The source and the destination. Each endpoint has the Region of its bucket. */
  readonly from: Endpoint;
  readonly to: Endpoint;
  readonly bucket: string;
  readonly toBucket: string;
  /** The number of the account that must own `toBucket`. */
  readonly toAccount: string;
  readonly prefix: string;
  /** The source's name: `aws`, or its host and port. */
  readonly source: string;
  /**
   * Whether the source is a Lockholm server. Such a server records where each version was migrated from, and
   * that history is copied too.
   */
  readonly isSourceLockholm: boolean;
  /**
   * Maps the KMS key of a source version to the destination's key, or to `aws/s3` for the AWS managed key. If
   * the result is undefined, the version is reported and not copied.
   */
  keyFor(sourceKeyArn: string): string | undefined;
  /** Whether noncurrent versions in an archive storage class are left out, even if they are restored. */
  readonly skipsArchived?: boolean;
  /**
   * The maximum number of copies that the job may delete because the source has deleted them. The default is
   * 0.
   */
  readonly maxDeletions?: number;
  /**
   * The details to compare and update on versions that were copied earlier. Each costs requests per version.
   */
  readonly details?: Details;
  /** Whether the destination's bucket existed before the migration, and so may have objects of its own. */
  readonly isSharedBucket?: boolean;
  /**
   * Whether the destination's bucket is cut over, that is, already in use by applications. Differences in
   * details are then reported, and not updated.
   */
  readonly isCutOver?: boolean;
  /**
   * Called after the encryption, the tags, the legal hold or the retention period of an earlier copy are
   * updated.
   */
  onUpdated?(): void;
  /** Called and awaited before a version is written under this customer managed key of the destination. */
  onKeyUsed?(keyArn: string): Promise<unknown>;
  /** Calls the destination, with retries. */
  readonly lockholm: CallLockholm;
  readonly scanner?: Scanner;
  readonly report: Report;
  /** Called after each version or delete marker is copied. */
  onCopied(copied: { key: string; sourceVersion: string; version: string; bytes: number }): void;
  /**
   * Called repeatedly while writes wait for the destination's backup to catch up. Without this callback,
   * writes do not wait.
   */
  onPause?(reason: string): void;
  readonly signal: AbortSignal;
}
