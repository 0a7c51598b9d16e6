/**
 * The types between the command and its two parts that handle data: `objects/` copies buckets, and
 * `ciphertexts/` adopts the KMS blobs that it finds. Neither part prints results or reads a profile.
 */
import type { KMSClient } from '@aws-sdk/client-kms';
import type * as model from '../../base/aws/shapes/lockholm.ts';
import type { InputOf, NameIn, OutputOf } from '../../base/aws/shapes/operation-model.ts';

/** One side's S3 API. */
export interface Endpoint {
  /** If this is undefined, calls go to AWS's own endpoint for the Region. */
  readonly url: URL | undefined;
  /** If this is set, connections go to this Unix socket. */
  readonly socketPath?: string;
  readonly region: string;
  /** The certificates to trust instead of the system's, in PEM. */
  readonly ca: string | undefined;
  /** It is called for every request, so it must cache. If it rejects, the run ends with that error. */
  credentials(): Promise<{ accessKeyId: string; secretAccessKey: string; sessionToken?: string | undefined }>;
}

/** Something that did not come over, or that differs between the two sides. */
export interface Problem {
  /** A short name, such as `archived`. The command prints one line for each cause. */
  readonly cause: string;
  /** An ARN, `s3://bucket/key` or a path. It comes from the source, and is not escaped. */
  readonly subject: string;
  /** Says what happened and what to do. It is the same for all problems of a cause. */
  readonly advice: string;
  /** The command that follows the advice for this subject. It is quoted for a shell, and safe to print. */
  readonly command?: string;
  /** Whether the selection is incomplete because of it. Other problems are only listed. */
  readonly isIncomplete: boolean;
}

export type Report = (problem: Problem) => void;

export interface Totals {
  versions: number;
  markers: number;
  bytes: number;
  /** The number of versions whose storage class needs a restore. They also count as `versions`. */
  archived: number;
}

/** Looks for KMS blobs in objects. */
export interface Scanner {
  /** The number of an object's first bytes that `scan` needs at most. */
  readonly limit: number;
  /**
   * Adopts the blobs in an object's first bytes and in its user metadata, whose names have no `x-amz-meta-`.
   * Resolves to false if it has reported a blob that a later run must try again.
   */
  scan(subject: string, head: Uint8Array, metadata: Readonly<Record<string, string>>): Promise<boolean>;
}

/** Calls Lockholm's own API at the destination, with retries. Rejects with ApiFailure after a refusal. */
export type CallLockholm = <N extends NameIn<typeof model>>(
  name: N,
  input: InputOf<typeof model, N>,
) => Promise<OutputOf<typeof model, N>>;

/** The copy of one bucket. */
export interface CopyJob {
  /** Each side has the Region of its bucket. */
  readonly from: Endpoint;
  readonly to: Endpoint;
  readonly bucket: string;
  readonly toBucket: string;
  /** The number of the account that must own `toBucket`. */
  readonly toAccount: string;
  readonly prefix: string;
  /** The source's name: `aws`, or its host and port. */
  readonly source: string;
  /** A Lockholm knows which earlier sources have had each version, and that is passed on. */
  readonly isSourceLockholm: boolean;
  /**
   * Returns the destination's key for a version that the source encrypts under this KMS key, or `aws/s3` for
   * the AWS managed key. If it returns undefined, the version is listed and not copied.
   */
  keyFor(sourceKeyArn: string): string | undefined;
  /** Whether noncurrent versions in an archive storage class are left out, even if they are restored. */
  readonly skipsArchived?: boolean;
  /** The most copies that the job may delete because the source has deleted them. The default is none. */
  readonly maxDeletions?: number;
  /** The details of earlier copies that are compared and updated. Each costs requests for every version. */
  readonly details?: { readonly tags: boolean; readonly locks: boolean; readonly acls: boolean };
  /** Whether the destination's bucket existed before the migration, and so may have objects of its own. */
  readonly isSharedBucket?: boolean;
  /**
   * Whether the destination's bucket is cut over. Differences in details are then reported, and not updated.
   */
  readonly isCutOver?: boolean;
  /** It is called after the tags, the legal hold or the retention period of an earlier copy are updated. */
  onUpdated?(): void;
  /** It is awaited before a version is written under this customer managed key of the destination. */
  onKeyUsed?(keyArn: string): Promise<unknown>;
  readonly lockholm: CallLockholm;
  readonly scanner?: Scanner;
  readonly report: Report;
  /** It is called after each version and each delete marker. */
  onCopied(copied: { key: string; sourceVersion: string; version: string; bytes: number }): void;
  /** It is called repeatedly while writes wait for the destination's backup. Without it, they do not wait. */
  onPause?(reason: string): void;
  readonly signal: AbortSignal;
}

/** The two sides of an adoption. */
export interface AdoptJob {
  sourceKms(region: string): KMSClient;
  kms(region: string): KMSClient;
  /** The Regions of the selected keys. Each is tried for a blob that names no key. */
  readonly regions: readonly string[];
  /** Returns the ARN that a key of the source has at the destination, or undefined if it did not come. */
  keyFor(sourceKeyArn: string): string | undefined;
  /** The encryption contexts to try, after the empty one, for files that do not store theirs. */
  readonly contexts: readonly Readonly<Record<string, string>>[];
  readonly lockholm: CallLockholm;
  readonly report: Report;
}
