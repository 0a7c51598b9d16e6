/**
 * The copier's operations for `lockholm backup retrieve`, which copies objects from a temporary copy of the
 * server, restored from the backup, to the live server. See docs/internals/decisions/retrieval.md.
 *
 * Call `readRules` before the restore, so that an unusable bucket is refused early, and `retrieveObjects`
 * after the restore.
 */
import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import type { BucketRow, Expiry, LifecycleRule } from '@lockholm/s3';
import type { CopyJob } from './contract.ts';
import type { Destination } from './destination.ts';
import { type OpenJob, withConnections } from './objects/connection.ts';
import { reportError } from './objects/errors.ts';
import { checkExpiry, createBucket, finishBucket } from './retrieval/bucket.ts';
import { copySelection } from './retrieval/copy.ts';
import { withRetrievalAdvice } from './retrieval/problems.ts';

export { readRules } from './retrieval/bucket.ts';

/**
 * The objects to retrieve. `prefix` is empty for a bucket, ends in `/` for a folder, or is an object's key.
 */
interface Retrieval extends Pick<CopyJob, 'prefix' | 'signal'> {
  readonly bucket: string;
  readonly toBucket: string;
  /** The Unix socket of the temporary copy. */
  readonly socketPath: string;
  readonly live: Destination;
  readonly overwrites: boolean;
  /** The bucket as it was at the recovery point. */
  readonly old: BucketRow;
  /** The result of `readRules`. If it is undefined, `toBucket` is created. */
  readonly rules: readonly LifecycleRule[] | undefined;
  /** The path of the file that exists while a new bucket may lack its settings. */
  readonly unfinishedMarker: string;
  /**
   * Returns the token that authorizes the writes. It is called after every check that can refuse the
   * retrieval, because it may use up a multi-party approval.
   */
  authorize(): Promise<string>;
}

export interface RetrievalListener extends Pick<CopyJob, 'report' | 'onCopied'> {
  /** Called if this run or an interrupted run has created the bucket, before it gets its settings. */
  onBucketCreated(): void;
  /** Called with the old bucket's policy, which a new bucket does not get. A later run does not repeat it. */
  onPolicyLeftOut(policy: string): void;
  /** Called before the first version is written. */
  onCopyStarted(): void;
}

interface PreparedBucket {
  readonly isCreated: boolean;
  /** The policy that the old bucket had, if the bucket was created. */
  readonly policy: string | undefined;
}

interface RetrievalResult extends PreparedBucket {
  /** When a lifecycle rule first expires a retrieved version. */
  readonly expiry: Expiry | undefined;
}

/**
 * Copies the selected versions, and reports those that cannot be copied. Rejects if a lifecycle rule would
 * soon expire them, or if the run cannot continue at all.
 */
export function retrieveObjects(retrieval: Retrieval, listener: RetrievalListener): Promise<RetrievalResult> {
  return withConnections(jobOf(retrieval, listener), async (connected) => {
    const job = { ...connected, overwrites: retrieval.overwrites };
    const expiry = await checkExpiry(job, retrieval.rules ?? []);
    const token = await retrieval.authorize();
    const bucket = await prepareBucket(job, retrieval, listener);
    listener.onCopyStarted();
    await copySelection(job, token).catch((error: unknown) => reportError(job, error));
    return { ...bucket, expiry };
  });
}

/** Creates the bucket if it is missing, and gives a new bucket its settings. */
async function prepareBucket(
  { source, destinationBucket, destinationAccount }: OpenJob,
  { live, old, rules, unfinishedMarker }: Retrieval,
  listener: RetrievalListener,
): Promise<PreparedBucket> {
  const target = { Bucket: destinationBucket, ExpectedBucketOwner: destinationAccount };
  const s3 = live.s3(old.region);
  if (rules === undefined) await createBucket(s3, target, old, unfinishedMarker);
  const isCreated = existsSync(unfinishedMarker);
  let policy: string | undefined;
  if (isCreated) {
    listener.onBucketCreated();
    if (old.policy) policy = String(await source.fetch({ method: 'GET', query: { policy: '' } }));
    await finishBucket(s3, target, old);
  }
  // Report the policy now, because a later run would find that the bucket exists, and would not report it.
  if (policy !== undefined) listener.onPolicyLeftOut(policy);
  await rm(unfinishedMarker, { force: true });
  return { isCreated, policy };
}

/** Returns the job that copies from the temporary server on `socketPath` to the live server. */
function jobOf(
  { socketPath, live, old, bucket, toBucket, prefix, signal }: Retrieval,
  { report, onCopied }: RetrievalListener,
): CopyJob {
  const { region } = old;
  const { onOutage } = live.endpoint;
  // The temporary copy does not check request signatures.
  const credentials = async () => ({ accessKeyId: 'unused', secretAccessKey: 'unused' });
  return {
    sourceEndpoint: {
      url: new URL('http://localhost'),
      socketPath,
      region,
      ca: undefined,
      credentials,
      onOutage,
    },
    destinationEndpoint: { ...live.endpoint, region },
    sourceBucket: bucket,
    destinationBucket: toBucket,
    destinationAccount: live.identity.account,
    prefix,
    isSourceLockholm: true,
    report: (problem) => report(withRetrievalAdvice(problem)),
    onCopied,
    signal,
  };
}
