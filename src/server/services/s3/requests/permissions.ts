/**
 * Builds and tests single permission checks for ../behaviour.ts, which determines the permissions that a
 * request needs. A *target* is one such check: an action, a resource, condition keys and the bucket policy.
 */

import type { Caller, Target } from '../../../../base/aws/call.ts';
import { ServiceError } from '../../../../base/errors.ts';
import { accessDenied } from '../errors.ts';
import { isBlocked, policyReach } from '../model/buckets/public-access.ts';
import { bucketArn, type ObjectName } from '../model/names.ts';
import { getBucket, type StoredBucket } from '../model/rows.ts';
import type { S3, S3Call } from '../model/s3.ts';
import { requireObject } from '../model/stored-object.ts';
import type { S3Operation } from '../operation.ts';
import type { ConditionsOf } from './condition-keys.ts';

/**
 * Returns NoSuchKey if the request reads a missing object and the caller may list the bucket. S3 returns that
 * error even if the caller would not be allowed to read the object.
 */
export async function knownMissing(
  { action, readOnly }: S3Operation,
  { key, version }: ObjectName,
  bucket: StoredBucket,
  call: S3Call,
  s3: S3,
): Promise<ServiceError | undefined> {
  if (action !== 's3:GetObject' || !readOnly || version !== undefined) return undefined;
  try {
    await requireObject(bucket, { key }, s3);
    return undefined;
  } catch (error) {
    if (!(error instanceof ServiceError) || error.code !== 'NoSuchKey') throw error;
    return (await isAllowed(call, await listTarget(key, bucket, call, s3), s3)) ? error : undefined;
  }
}

/** Returns the permission that a caller needs in order to learn whether the key exists. */
export const listTarget = async (
  key: string,
  bucket: StoredBucket,
  call: S3Call,
  s3: S3,
): Promise<Target> => ({
  action: 's3:ListBucket',
  resource: bucketArn(bucket.id),
  account: bucket.value.account,
  conditions: (name) => (name === 's3:prefix' ? [key] : undefined),
  ...(await policyFor({ action: 's3:ListBucket' }, bucket, call.caller, s3)),
});

/**
 * Returns the bucket policy for a target, and a function that rereads it. In a high-availability cluster, the
 * reread sees policy changes that were acknowledged while the body was arriving. The reason is that every
 * write first reads its object or upload, which makes `PinnedRows` refresh the cache.
 */
export async function policyFor(
  row: Pick<S3Operation, 'action'>,
  bucket: StoredBucket,
  caller: Caller,
  s3: S3,
): Promise<Pick<Target, 'policy' | 'currentPolicy'>> {
  const currentPolicy = async () => {
    const now = await getBucket(s3.rows, bucket.id);
    // If the bucket was deleted and its name reused, the new bucket's policy must not apply.
    return applicablePolicy(row, now?.value.key === bucket.value.key ? now : bucket, caller, s3);
  };
  return { policy: await applicablePolicy(row, bucket, caller, s3), currentPolicy };
}

/**
 * Returns the bucket policy if it applies to this call. The owner's root user can always read, replace and
 * delete the policy, which prevents a permanent lockout (S3 user guide, "Bucket policies"). With
 * RestrictPublicBuckets, a public policy grants other accounts nothing ("Blocking public access").
 */
async function applicablePolicy(
  { action }: Pick<S3Operation, 'action'>,
  { value }: StoredBucket,
  caller: Caller,
  { rows }: S3,
): Promise<string | undefined> {
  const { policy, account } = value;
  if (policy === undefined) return undefined;
  if (caller.account === account)
    return caller.type === 'Root' && POLICY_ACTIONS.has(action) ? undefined : policy;
  const isRestricted = policyReach(value).isPublic && (await isBlocked('RestrictPublicBuckets', value, rows));
  return isRestricted ? undefined : policy;
}
/** No policy can grant these actions to another account (S3 API reference, "PutBucketPolicy"). */
export const POLICY_ACTIONS: ReadonlySet<string> = new Set([
  's3:GetBucketPolicy',
  's3:PutBucketPolicy',
  's3:DeleteBucketPolicy',
]);

/**
 * Authorizes each object of a batch separately, and returns the denials. `bucket` is the target of the
 * request.
 */
export async function refusedObjects(
  { action, versionAction = action }: S3Operation,
  objects: readonly ObjectName[],
  bucket: Target,
  conditionsFor: (action: string, object: ObjectName) => ConditionsOf,
  call: S3Call,
  { authorizer }: S3,
): Promise<ReadonlyMap<ObjectName, ServiceError>> {
  const refused = new Map<ObjectName, ServiceError>();
  for (const object of objects) {
    await call.budget.nextItem();
    const { key, version } = object;
    const resource = `${bucket.resource}/${key}`;
    const wanted = version === undefined ? action : versionAction;
    const conditions = conditionsFor(wanted, object);
    try {
      await authorizer.authorize(call, { ...bucket, action: wanted, resource, conditions });
    } catch (error) {
      if (!isRefusal(error)) throw error;
      refused.set(object, accessDenied(error.message));
    }
  }
  return refused;
}

/** Tests a permission. A denial does not fail the call and is not recorded in its event. */
export async function isAllowed(call: S3Call, target: Target, { authorizer }: S3): Promise<boolean> {
  const { refusal } = call.record;
  try {
    await authorizer.authorize(call, target);
    return true;
  } catch (error) {
    if (!isRefusal(error)) throw error;
    call.record.refusal = refusal;
    return false;
  }
}

const isRefusal = (error: unknown): error is ServiceError =>
  error instanceof ServiceError && error.code === 'AccessDeniedException';
