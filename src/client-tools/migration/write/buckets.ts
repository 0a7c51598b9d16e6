/**
 * Writes migrated buckets, their settings and the account's Block Public Access setting to the destination.
 */

import type { BucketLocationConstraint, S3 } from '@aws-sdk/client-s3';
import type { Destination } from '../../copier/destination.ts';
import { type Item, type ItemOf, type Kind, lastPartOf, tagList, type Values } from '../items.ts';
import { interimBucketPolicy } from '../permissions/interim.ts';
import { settingsOf } from '../read/buckets.ts';
import { allPages } from '../read/inventory.ts';
import { policyText, type WriteContext, type Writers } from './writer.ts';

interface Target {
  readonly Bucket: string;
  /**
   * The account that must own the bucket. Without it, a write could reach another account's bucket of this
   * name.
   */
  readonly ExpectedBucketOwner: string;
}

const targetOf = (arn: string, to: Destination): Target => ({
  Bucket: lastPartOf(arn),
  ExpectedBucketOwner: to.identity.account,
});

/**
 * Returns the writer of a bucket setting. Without `remove`, the setting cannot be undone and stays in place.
 */
const setting =
  <K extends Kind>(
    put: (s3: S3, target: Target, value: Values[K]) => Promise<unknown>,
    remove?: (s3: S3, target: Target) => Promise<unknown>,
  ) =>
  async ({ arn, region, value }: ItemOf<K>, _: unknown, { to }: WriteContext) =>
    value === undefined
      ? remove?.(to.s3(region), targetOf(arn, to))
      : put(to.s3(region), targetOf(arn, to), value);

const setVersioning = (Status: 'Enabled' | 'Suspended') => (s3: S3, target: Target) =>
  s3.putBucketVersioning({ ...target, VersioningConfiguration: { Status } });

const setLock = (s3: S3, target: Target, DefaultRetention?: Values['retention']) =>
  s3.putObjectLockConfiguration({
    ...target,
    ObjectLockConfiguration: { ObjectLockEnabled: 'Enabled', Rule: DefaultRetention && { DefaultRetention } },
  });

export const bucketWriters = {
  'account-block': ({ value }, _, { to }) => {
    const AccountId = to.identity.account;
    return value === undefined
      ? to.s3Control().deletePublicAccessBlock({ AccountId })
      : to.s3Control().putPublicAccessBlock({ AccountId, PublicAccessBlockConfiguration: value });
  },
  async bucket({ arn, region }, present, { to }) {
    const target = targetOf(arn, to);
    const CreateBucketConfiguration =
      region === 'us-east-1' ? undefined : { LocationConstraint: region as BucketLocationConstraint };
    if (present === undefined)
      await to.s3(region).createBucket({ Bucket: target.Bucket, CreateBucketConfiguration });
    await to
      .s3(region)
      .putBucketPolicy({ ...target, Policy: policyText(interimBucketPolicy(to.identity, arn)) });
  },
  block: setting<'block'>(
    (s3, target, PublicAccessBlockConfiguration) =>
      s3.putPublicAccessBlock({ ...target, PublicAccessBlockConfiguration }),
    (s3, target) => s3.deletePublicAccessBlock(target),
  ),
  ownership: setting<'ownership'>((s3, target, OwnershipControls) =>
    s3.putBucketOwnershipControls({ ...target, OwnershipControls }),
  ),
  versioning: setting<'versioning'>(setVersioning('Enabled')),
  suspension: setting<'suspension'>(setVersioning('Suspended'), setVersioning('Enabled')),
  lock: setting<'lock'>((s3, target) => setLock(s3, target)),
  retention: setting<'retention'>(setLock, setLock),
  encryption: setting<'encryption'>(
    (s3, target, rule) =>
      s3.putBucketEncryption({ ...target, ServerSideEncryptionConfiguration: { Rules: [rule] } }),
    (s3, target) => s3.deleteBucketEncryption(target),
  ),
  'bucket-tags': setting<'bucket-tags'>((s3, target, tags) =>
    Object.keys(tags).length === 0
      ? s3.deleteBucketTagging(target)
      : s3.putBucketTagging({ ...target, Tagging: { TagSet: tagList(tags) } }),
  ),
  cors: setting<'cors'>(
    (s3, target, CORSRules) => s3.putBucketCors({ ...target, CORSConfiguration: { CORSRules } }),
    (s3, target) => s3.deleteBucketCors(target),
  ),
  'bucket-policy': setting<'bucket-policy'>(
    (s3, target, policy) => s3.putBucketPolicy({ ...target, Policy: policyText(policy) }),
    (s3, target) => s3.deleteBucketPolicy(target),
  ),
  lifecycle: setting<'lifecycle'>(
    (s3, target, Rules) =>
      s3.putBucketLifecycleConfiguration({ ...target, LifecycleConfiguration: { Rules } }),
    (s3, target) => s3.deleteBucketLifecycle(target),
  ),
} satisfies Partial<Writers<Kind>>;

/**
 * Reads an item's value back after a write. It can differ from the written value, because the server fills in
 * the defaults of a bucket's settings.
 */
export async function readBack(item: Item, to: Destination): Promise<unknown> {
  const { kind, arn, region } = item;
  const Bucket = lastPartOf(arn);
  if (kind === 'bucket') {
    const pages = await allPages(
      (ContinuationToken) => to.s3().listBuckets({ Prefix: Bucket, ContinuationToken }),
      (page) => page.ContinuationToken,
    );
    const found = pages.flatMap((page) => page.Buckets ?? []).find(({ Name }) => Name === Bucket);
    return { region: found?.BucketRegion, created: found?.CreationDate?.toISOString() };
  }
  if (!['block', 'encryption', 'cors', 'lifecycle'].includes(kind)) return item.value;
  const read = settingsOf(to.s3(region), Bucket, arn, region).find(({ words }) => words.includes(kind))?.read;
  // Fall back to the written value, because the bucket policy may now deny the read.
  return read?.().then(
    ([stored]) => stored?.value,
    () => item.value,
  );
}
