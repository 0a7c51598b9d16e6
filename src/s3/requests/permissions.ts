/**
 * Builds and tests single permission checks for authorization.ts, which determines the permissions that a
 * request needs. A *target* is one such check: an action, a resource, condition keys and the bucket policy.
 */

import type { Caller, Target } from '@lockholm/base/aws/call';
import { ServiceError } from '@lockholm/base/errors';
import { isAllowed } from '@lockholm/platform/auth/authorizer';
import type { S3, S3Call, S3Target } from '../dependencies.ts';
import { accessDenied } from '../errors.ts';
import { isBlocked, policyReach } from '../model/buckets/public-access.ts';
import { bucketArn, type ObjectName, objectArn } from '../model/names.ts';
import { getBucket, type StoredBucket } from '../model/rows.ts';
import { requireObject, tagsOf } from '../model/stored-object.ts';
import type { S3Operation } from '../operation.ts';
import type { CopySource } from '../operations/shared/copy-source.ts';
import { type ConditionsOf, withObject } from './condition-keys.ts';

/** What all permission checks of one request have in common. */
export interface RequestScope {
  readonly call: S3Call;
  readonly s3: S3;
  readonly bucketName: string;
  /** Undefined if the request names no bucket, or creates it. */
  readonly bucket: StoredBucket | undefined;
  /** The object that the request addresses. Its key is empty if the request addresses no object. */
  readonly object: ObjectName;
  /** The condition keys that do not depend on the action or the object. */
  readonly conditions: ConditionsOf;
}

type TargetPolicy = Pick<Target, 'policy' | 'currentPolicy'>;

/** Returns the condition keys for an action on an object of the request's bucket. */
export function conditionsFor(scope: RequestScope, action: string, object = scope.object): ConditionsOf {
  const { conditions, bucket, s3 } = scope;
  return withObject(conditions, action, object, async () => bucket && tagsOf(bucket, object, s3));
}

/** Returns a copy of the request's `target` for each further action that the request needs. */
export function furtherTargets(
  scope: RequestScope,
  target: Target,
  actions: readonly string[] = [],
): readonly Target[] {
  return actions.map((action) => ({ ...target, action, conditions: conditionsFor(scope, action) }));
}

/** Returns the target for reading the source of a copy. `resource` is its ARN, and `from` is its bucket. */
export function copySourceTarget(
  { conditions, s3 }: RequestScope,
  source: CopySource,
  resource: string,
  from: StoredBucket,
  policy: TargetPolicy,
): Target {
  const action = source.version === undefined ? 's3:GetObject' : 's3:GetObjectVersion';
  return {
    action,
    resource,
    account: from.value.account,
    conditions: withObject(conditions, action, source, () => tagsOf(from, source, s3)),
    ...policy,
  };
}

/** Returns the function with which an operation tests a permission other than the request's `target`. */
export function createPermissionTest(scope: RequestScope, target: Target): S3Target['may'] {
  return (action, object = scope.object, need?: 'required') => {
    const resource = object.key === '' ? target.resource : objectArn(scope.bucketName, object.key);
    const conditions = conditionsFor(scope, action, object);
    return isAllowed(scope.s3.authorizer, scope.call, { ...target, action, resource, conditions }, need);
  };
}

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
    return (await isAllowed(s3.authorizer, call, await listTarget(key, bucket, call, s3)))
      ? error
      : undefined;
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
  declaration: Pick<S3Operation, 'action'>,
  bucket: StoredBucket,
  caller: Caller,
  s3: S3,
): Promise<TargetPolicy> {
  const currentPolicy = async () => {
    const now = await getBucket(s3.rows, bucket.id);
    // If the bucket was deleted and its name reused, the new bucket's policy must not apply.
    return applicablePolicy(declaration, now?.value.key === bucket.value.key ? now : bucket, caller, s3);
  };
  return { policy: await applicablePolicy(declaration, bucket, caller, s3), currentPolicy };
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
  scope: RequestScope,
): Promise<ReadonlyMap<ObjectName, ServiceError>> {
  const { call, s3 } = scope;
  const refused = new Map<ObjectName, ServiceError>();
  for (const object of objects) {
    await call.budget.nextItem();
    const { key, version } = object;
    const resource = `${bucket.resource}/${key}`;
    const wanted = version === undefined ? action : versionAction;
    const conditions = conditionsFor(scope, wanted, object);
    try {
      await s3.authorizer.authorize(call, { ...bucket, action: wanted, resource, conditions });
    } catch (error) {
      if (!isRefusal(error)) throw error;
      refused.set(object, accessDenied(error.message));
    }
  }
  return refused;
}

const isRefusal = (error: unknown): error is ServiceError =>
  error instanceof ServiceError && error.code === 'AccessDeniedException';
