/** The job that a caller gives to the object copier, and the problems that the copier reports. */

import type { Endpoint } from '@lockholm/aws-clients/clients';
import type * as model from '@lockholm/base/aws/shapes/lockholm';
import type { InputOf, NameIn, OutputOf } from '@lockholm/base/aws/shapes/operation-model';

/** Something that was not migrated, or that differs between the source and the destination. */
export interface Problem {
  /** A short name, such as `archived`. The command prints one line for each cause. */
  readonly cause: string;
  /** An ARN, `s3://bucket/key` or a path. The text comes from the source, and is not escaped. */
  readonly subject: string;
  /** An explanation and the next step. All problems with the same cause have the same advice. */
  readonly advice: string;
  /** Whether the problem leaves the migration incomplete. Other problems are only notes. */
  readonly isIncomplete: boolean;
  /** Whether the report must name every subject, because a repeated run would report the same ones. */
  readonly namesAll?: true;
}

export type Report = (problem: Problem) => void;

/** Calls Lockholm's own API, by default in the profile's Region. Rejects with ApiFailure after a refusal. */
export type CallLockholm = <N extends NameIn<typeof model>>(
  name: N,
  input: InputOf<typeof model, N>,
  region?: string,
) => Promise<OutputOf<typeof model, N>>;

/** The parameters and callbacks for copying from one bucket to another. */
export interface CopyJob {
  /** Each endpoint has the Region of its bucket. */
  readonly sourceEndpoint: Endpoint;
  readonly sourceBucket: string;
  /**
   * Whether the source is a Lockholm server. Such a server records where each version was migrated from, and
   * that history is copied too.
   */
  readonly isSourceLockholm: boolean;
  readonly destinationEndpoint: Endpoint;
  readonly destinationBucket: string;
  /** The number of the account that must own `destinationBucket`. */
  readonly destinationAccount: string;
  readonly prefix: string;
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
