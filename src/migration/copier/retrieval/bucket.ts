/**
 * Checks the bucket into which `lockholm backup retrieve` restores objects, and creates it if it is missing.
 */
import { rm } from 'node:fs/promises';
import type { BucketLocationConstraint, S3 } from '@aws-sdk/client-s3';
import { ApiFailure } from '@lockholm/base/aws/api-failure';
import { DAY_MS } from '@lockholm/base/clock';
import { messageOf } from '@lockholm/base/errors';
import { Failure } from '@lockholm/base/failure';
import { replaceFileDurably } from '@lockholm/base/files/durable-file';
import { parseLongXml } from '@lockholm/platform/api/rest-xml/xml';
import type { BucketRow, Expirable, Expiry, LifecycleRule } from '@lockholm/s3';
import { addressOf, VersionDetails } from '../objects/details.ts';
import type { ListedVersion } from '../objects/page.ts';
import type { RetrievalJob } from './plan.ts';
import { planRetrieval, type RetrievalPlan } from './plan.ts';

/** Reads a bucket's settings at the live server. It rejects with ApiFailure after a refusal. */
interface BucketReader {
  readonly region: string;
  s3(request: {
    readonly method: 'GET';
    readonly bucket: string;
    readonly query: Readonly<Record<string, string>>;
    readonly headers: Readonly<Record<string, string>>;
  }): Promise<{ readonly body: Buffer }>;
}

export interface TargetBucket {
  readonly Bucket: string;
  readonly ExpectedBucketOwner: string;
}

/**
 * The command refuses to run if a lifecycle rule would expire a restored version within this many days,
 * because the retrieval itself may take that long.
 */
const SOON_DAYS = 7;

/** Loads the S3 service on demand, so that commands start without loading any service. */
const loadS3 = () => import('@lockholm/s3');

/**
 * Returns the bucket's lifecycle rules, or undefined if the bucket is missing. Rejects if the bucket is in
 * another Region or account, or if access is denied.
 */
export async function readRules(
  api: BucketReader,
  { Bucket: bucket, ExpectedBucketOwner }: TargetBucket,
): Promise<readonly LifecycleRule[] | undefined> {
  try {
    const headers = { 'x-amz-expected-bucket-owner': ExpectedBucketOwner };
    const { body } = await api.s3({ method: 'GET', bucket, query: { lifecycle: '' }, headers });
    return (await loadS3()).parseLifecycle(await parseLongXml(body, 'LifecycleConfiguration'));
  } catch (error) {
    const code = error instanceof ApiFailure && error.code;
    if (code === 'NoSuchBucket') return undefined;
    if (code === 'NoSuchLifecycleConfiguration') return [];
    if (code === 'AuthorizationHeaderMalformed')
      throw new Failure(
        `The bucket ${bucket} is not in ${api.region}, where the keys are. Name another with --to.`,
      );
    if (code !== 'AccessDenied') throw error;
    throw new Failure(
      `The bucket ${bucket} belongs to another account, or the profile lacks s3:GetLifecycleConfiguration. Name another with --to, or allow that.`,
    );
  }
}

/**
 * Returns the earliest time at which the lifecycle rules will expire a restored version. Restored versions
 * keep their original dates. Rejects with Failure if that time is within `SOON_DAYS`.
 */
export async function checkExpiry(
  job: RetrievalJob,
  rules: readonly LifecycleRule[],
): Promise<Expiry | undefined> {
  if (!rules.some(({ isEnabled, expires, noncurrent }) => isEnabled && (expires ?? noncurrent)))
    return undefined;
  const details = await VersionDetails.open(job.source);
  let first: Expiry | undefined;
  for await (const plan of planRetrieval(job))
    for (const version of plan.pending) {
      const address = addressOf(plan.key, version, false);
      const tags = async () =>
        Object.fromEntries(new URLSearchParams((await details.readTags(address)).join('&')));
      const expiry = await findExpiry(rules, plan, version, { key: plan.key, size: version.size, tags });
      if (expiry !== undefined && expiry.at <= Date.now() + SOON_DAYS * DAY_MS)
        throw new Failure(
          `The lifecycle rule ${JSON.stringify(expiry.rule)} of ${job.destinationBucket} would expire retrieved versions within ${SOON_DAYS} days. Disable it, or name another bucket with --to.`,
        );
      first = earlierOf(first, expiry);
    }
  return first;
}

const earlierOf = (a: Expiry | undefined, b: Expiry | undefined): Expiry | undefined =>
  a === undefined || (b !== undefined && b.at < a.at) ? b : a;

async function findExpiry(
  rules: readonly LifecycleRule[],
  { pending }: RetrievalPlan,
  version: ListedVersion,
  object: Expirable,
): Promise<Expiry | undefined> {
  if (version.size === undefined) return undefined;
  const { applies, expiryOf, midnightAfter } = await loadS3();
  if (version === pending.at(-1)) return expiryOf(rules, object, version.date);
  let first: Expiry | undefined;
  // A noncurrent version ages from the time when the next version is written, which is now.
  for (const rule of rules) {
    if (rule.noncurrent === undefined) continue;
    const { days = 0, newer = 0 } = rule.noncurrent;
    if (!pending.slice(-1 - newer).includes(version) && (await applies(rule, object)))
      first = earlierOf(first, { at: midnightAfter(Date.now(), days), rule: rule.id });
  }
  return first;
}

/**
 * Creates the bucket, with Object Lock if the old bucket had it.
 *
 * The other settings need further calls (`finishBucket`). The marker file `unfinished` exists until those
 * have succeeded, so that the next run applies the settings if this run is killed or denied.
 */
export async function createBucket(
  s3: S3,
  { Bucket }: TargetBucket,
  { region, lock }: BucketRow,
  unfinished: string,
): Promise<void> {
  const LocationConstraint = region as BucketLocationConstraint;
  await replaceFileDurably(unfinished, '', 0o600);
  try {
    await s3.createBucket({
      Bucket,
      ...(region !== 'us-east-1' && { CreateBucketConfiguration: { LocationConstraint } }),
      ...(lock && { ObjectLockEnabledForBucket: true }),
    });
  } catch (error) {
    // Remove the marker, so that a later run does not change the settings of a bucket that an administrator
    // creates instead.
    if (error instanceof Error && error.name === 'AccessDenied') await rm(unfinished);
    throw error;
  }
}

/**
 * Applies the old bucket's default KMS key and versioning to a new bucket, unless they are already
 * configured.
 */
export async function finishBucket(s3: S3, target: TargetBucket, old: BucketRow): Promise<void> {
  const { versioning, encryption } = old;
  try {
    if (encryption.algorithm !== 'AES256' && !(await hasDefaultKey(s3, target))) {
      const ApplyServerSideEncryptionByDefault = {
        SSEAlgorithm: encryption.algorithm,
        KMSMasterKeyID: encryption.key,
      };
      const Rules = [{ ApplyServerSideEncryptionByDefault, BucketKeyEnabled: encryption.bucketKey }];
      await s3.putBucketEncryption({ ...target, ServerSideEncryptionConfiguration: { Rules } });
    }
    // Enable versioning even if the old bucket had suspended it. Otherwise only one version of each object
    // would be kept.
    if (versioning !== undefined && (await s3.getBucketVersioning(target)).Status === undefined)
      await s3.putBucketVersioning({ ...target, VersioningConfiguration: { Status: 'Enabled' } });
  } catch (error) {
    throw new Failure(
      `The new bucket ${target.Bucket} did not get its settings: ${messageOf(error)} Remove the cause, and run the command again before you use the bucket.`,
    );
  }
}

async function hasDefaultKey(s3: S3, target: TargetBucket): Promise<boolean> {
  const [rule] = (await s3.getBucketEncryption(target)).ServerSideEncryptionConfiguration?.Rules ?? [];
  return rule?.ApplyServerSideEncryptionByDefault?.SSEAlgorithm !== 'AES256';
}
