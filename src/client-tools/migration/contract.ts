/** The options of a migration, the callbacks through which it reports progress, and its results. */
import type { Readable } from 'node:stream';
import type { Totals } from '../copier/contract.ts';
import type { ProblemGroup } from '../copier/problems.ts';
import type { Decision } from './decisions.ts';

export type { Decision };

/** The options of one run. They are named after the flags of `lockholm migrate`. */
export interface MigrationOptions {
  /** The destination's profile, for the commands that are suggested to the user. */
  readonly profile?: string | undefined;
  /** The Regions whose keys and buckets are copied. The default is all. */
  readonly region?: readonly string[] | undefined;
  /** Whether to open the keys and buckets to applications if both sides match. */
  readonly cutover?: boolean | undefined;
  /** Whether to compare the encryption, tags, ACLs and locks of every copied version. */
  readonly compareDetails?: boolean | undefined;
  /** The IDs of the decisions that the user has accepted in advance. */
  readonly accept?: readonly string[] | undefined;
  /** The folder for policies that cannot be translated. It has the proposals and the user's versions. */
  readonly policies?: string | undefined;
  /** The other accounts that have the same owner at the destination. */
  readonly keepAccount?: readonly string[] | undefined;
  /** The custom key store in which encryption keys are created. */
  readonly keyStore?: string | undefined;
  /** The folders whose files are searched for ciphertexts to adopt. */
  readonly scan?: readonly string[] | undefined;
  /** The encryption context of files that do not store theirs. */
  readonly context?: Readonly<Record<string, string>> | undefined;
  /** Further ciphertexts to adopt, with a line of JSON for each. */
  readonly ciphertexts?: Readable | undefined;
  /** The CSV file that receives the old and new ID of each version. */
  readonly versionIds?: string | undefined;
}

/** A run's current task in a bucket. */
export type Progress =
  | { readonly task: 'listing' | 'comparing'; readonly bucket: string }
  | {
      readonly task: 'copying';
      readonly bucket: string;
      /** The number of versions and delete markers that the run has copied, in all buckets. */
      readonly count: number;
      readonly bytes: number;
      readonly planned: Totals;
    };

export interface MigrationListener {
  /** Called at the start of a long task. The task calls `end` even if it fails. */
  startProgress(): { show(progress: Progress): void; end(): void };
  /** Called repeatedly while writes wait for the destination's backup to catch up. */
  onPause(reason: string): void;
}

export interface PlanSummary {
  /** The number of things that this run writes, by their kind in the plural, such as `users`. */
  readonly comes: Readonly<Record<string, number>>;
  /** The numbers of versions and delete markers that this run deletes, by the ARN of their bucket. */
  readonly deletions: Readonly<Record<string, number>>;
  /** The names of the identities and settings that this run removes, and of the keys that it disables. */
  readonly removals: readonly string[];
  readonly isCutover: boolean;
  /** The number of selected keys and buckets that were not cut over before this run. */
  readonly mirrored: number;
  readonly bytes: number;
  /** The estimated fees in US dollars, or 0 unless the source is AWS. */
  readonly feesUsd: number;
}

/** The result, as `--json` prints it. */
export interface Outcome {
  readonly plan: PlanSummary;
  /** The questions that the user has not accepted. */
  readonly decisions: readonly Decision[];
  readonly copied: Totals;
  /** The number of versions and delete markers that were deleted. */
  readonly deleted: number;
  /** The number of updates to the encryption, tags and locks of versions that earlier runs copied. */
  readonly updated: number;
  /** The ARNs of the keys and buckets that this run has cut over. */
  readonly opened: readonly string[];
  /** The number of the source's KMS ciphertexts that were made decryptable at the destination, by key ARN. */
  readonly adopted: Readonly<Record<string, number>>;
  readonly problems: readonly ProblemGroup[];
  /** The ARNs of the source's keys that must not be deleted yet. */
  readonly keysToKeep: readonly string[];
}
