/** The job of `lockholm migrate objects`, which brings a bucket up to date with a source bucket. */
import { sourceHeaders } from '@lockholm/base/aws/migration';
import type { CallLockholm, CopyJob } from '../contract.ts';
import type { Headers, OpenJob } from '../objects/connection.ts';
import type { BucketSettings } from '../objects/copy.ts';
import type { VersionDetails } from '../objects/details.ts';
import type { KeyMap } from './encryption.ts';
import type { ExpiryRule } from './expiry.ts';

export interface SyncJob extends CopyJob {
  /** The name under which the destination records the source: `aws`, or its host and port. */
  readonly sourceName: string;
  /** The name that the source may have in the copy marks of version 0.7.0, if that was another one. */
  readonly formerSourceName?: string | undefined;
  readonly keyMap: KeyMap;
  /** Whether copies are deleted if the source has deleted their originals. */
  readonly deletes: boolean;
  /** Whether an object under the prefix takes part. */
  isSelected(key: string): boolean;
  /** Calls the destination, with retries. */
  readonly lockholm: CallLockholm;
  /** Called for each selected object that the survey, the comparison or the final check has examined. */
  onExamined(): void;
}

export interface OpenSyncJob extends SyncJob, OpenJob, BucketSettings {
  /** Reads tags and locks at the destination. */
  readonly destinationDetails: VersionDetails;
  /** The lifecycle rules of the destination's bucket. */
  readonly expiryRules: readonly ExpiryRule[];
}

/**
 * Returns the headers that identify a version of the source by its name (`nameOf`) and date. The server
 * applies a request with these headers only to the copy of that version.
 */
export const sourceHeadersOf = (
  job: SyncJob,
  { markedSource }: { readonly markedSource: string },
  name: string,
  date: number,
): Headers => ({
  [sourceHeaders.source]: markedSource,
  [sourceHeaders.bucket]: job.sourceBucket,
  [sourceHeaders.version]: encodeURIComponent(name),
  [sourceHeaders.date]: new Date(date).toISOString(),
});
