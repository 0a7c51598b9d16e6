/**
 * Adapts the S3 operations to the request pipeline, and determines which permissions each request needs.
 * Doing that in one place keeps an operation from forgetting a bucket policy, or the source of a copy.
 *
 * `resolve` finds the bucket, and builds the authorization targets from the entry in operation-table.ts. A
 * target is one permission check: an action, a resource, condition keys and the bucket policy. A copy gets a
 * second target for its source, and a batch is authorized object by object. `run` then calls the operation.
 * If the object is missing, only a caller who may list the bucket gets NoSuchKey, so that errors do not
 * reveal which object keys exist.
 */

import type { Caller, Operation, Target } from '../../../base/aws/call.ts';
import type { StructureShape } from '../../../base/aws/shape.ts';
import type { Model } from '../../../base/aws/shapes/operation-model.ts';
import { ServiceError } from '../../../base/errors.ts';
import type { Behaviour, OperationDeclaration } from '../../platform/service/operation.ts';
import {
  accessDenied,
  DeletedKey,
  deleteMarkerNotAllowed,
  methodNotAllowed,
  noSuchBucket,
  wrongRegion,
} from './errors.ts';
import { checkAcl } from './model/buckets/acl.ts';
import { isBlocked, policyReach } from './model/buckets/public-access.ts';
import { isPublicObject } from './model/buckets/public-object.ts';
import { customerKeyReply } from './model/customer-key.ts';
import { reportsAbsence } from './model/database-corruption.ts';
import type { EarlyReply } from './model/early-reply.ts';
import { chooseEncryption, encryptionReply } from './model/encryption.ts';
import { findUpload } from './model/multipart/uploads.ts';
import { bucketArn, type ObjectName, objectArn } from './model/names.ts';
import { ObjectReads } from './model/object-reads.ts';
import { PinnedRows } from './model/pinned-rows.ts';
import { getBucket, type StoredBucket } from './model/rows.ts';
import type { CustomerKeys, S3, S3Call, S3Target } from './model/s3.ts';
import { requireObject, tagsOf } from './model/stored-object.ts';
import type { S3Answer, S3Operation } from './operation.ts';
import { operationTable } from './operation-table.ts';
import { ACCOUNT_ID } from './operations/shared/account-operation.ts';
import type { S3Request } from './operations/shared/request.ts';
import { type ConditionsOf, conditionsOf, withLock, withObject } from './requests/condition-keys.ts';
import { checkBucketInHost } from './requests/host-checks.ts';
import { migrationWriteTargets } from './requests/stated-targets.ts';

/** A request as decoded by protocol.ts. */
export interface S3Input {
  readonly bucket: string;
  readonly key: string;
  /** The value of x-amz-expected-bucket-owner. */
  readonly owner: string | undefined;
  readonly request: Pick<S3Request, 'head' | 'query'>;
  readonly customerKeys: CustomerKeys;
  readonly early?: EarlyReply | undefined;
  /** The result of the operation's own `decode`. */
  readonly input: unknown;
}

/** An empty input schema: S3 operations validate their own input while they decode it. */
const anything: StructureShape = { type: 'structure', members: {}, required: [] };

/**
 * The service model for the pipeline. It has only the operation names, because S3 decodes its own requests.
 */
export const model: Model = {
  metadata: { serviceFullName: 'Amazon Simple Storage Service', apiVersion: '2006-03-01' },
  operations: Object.fromEntries(
    operationTable.map(({ name }) => [name, { name, input: anything, output: anything }]),
  ),
};

/** Converts an S3 operation to the form that the request pipeline runs. */
export const toOperationRow = (row: S3Operation): OperationDeclaration<{ readonly s3: S3 }> => ({
  name: row.name,
  readOnly: row.readOnly,
  actions: [row.action, row.versionAction ?? row.action],
  accepts: 'all',
  audit: [],
  bind: ({ s3 }) => behaviourOf(row, s3),
});

/** What `resolve` has looked up, and passes on to `run`. */
interface Resolved {
  readonly s3: S3;
  readonly bucket: StoredBucket | undefined;
  /** The source bucket, if the request is a copy. */
  readonly from: StoredBucket | undefined;
  /** The encryption for the object that the request writes. */
  readonly choice?: S3Target['choice'];
  /** The objects of a batch that the caller may not access, each with its error. */
  readonly refused?: ReadonlyMap<ObjectName, ServiceError>;
  /** Tests whether the caller has a further permission. `mayFrom` does the same for the source of a copy. */
  readonly may: S3Target['may'];
  readonly mayFrom?: NonNullable<S3Target['mayFrom']>;
  /**
   * The error to throw if the object is missing and the caller is allowed to know that. No read permission is
   * then required.
   */
  readonly missing?: ServiceError | undefined;
}

/** Returns the pipeline's steps for one operation. `row` is its declaration, not a database row. */
function behaviourOf(
  row: S3Operation,
  shared: S3,
): Pick<Operation<S3Input, unknown, Resolved>, keyof Behaviour> {
  return {
    ...(row.runsOnce && { runsOnce: true }),
    async resolve(input, call) {
      const s3 = {
        objectReads: new ObjectReads(),
        ...shared,
        rows: new PinnedRows(shared.rows, shared.catchUp),
      };
      const { bucket, key } = input;
      const resource = bucket === '' ? '*' : key === '' ? bucketArn(bucket) : objectArn(bucket, key);
      if (resource !== '*') call.record.resources.push(resource);
      // S3 Control operations (`on: 'account'`) name their account in a header.
      const named = input.request.head.get(ACCOUNT_ID);
      if (row.on === 'account' && named !== call.account) throw accessDenied('Access Denied');
      if (row.on !== 'account')
        await checkBucketInHost(input.request.head, { account: call.account, bucket }, shared);
      const found =
        bucket === '' || row.createsBucket ? undefined : await requireBucket(row, input, call as S3Call, s3);
      const account = found?.value.account ?? call.account;
      // A bucket policy cannot open the S3 Control API to anonymous callers or other accounts.
      if (row.on === 'account' && (account !== named || call.caller.type === 'Anonymous'))
        throw accessDenied('Access Denied');
      const encryption = row.asked?.(input.input);
      const choice = encryption && found && chooseEncryption(encryption, found, key, call as S3Call, s3);
      const requestConditions = conditionsOf(
        input.request,
        async (header) => {
          const upload = await findUpload(
            { name: bucket, key },
            input.request.query.get('uploadId') ?? '',
            s3.rows,
          );
          return upload && headerIn(encryptionReply(upload.value), header);
        },
        () => ({
          tags: row.tags?.(input.input),
          bucketTags: row.bucketTags?.(input.input),
          removedBucketTags: row.removedBucketTags?.(input.input),
          location: row.location?.(input.input, call as S3Call),
          kmsKey: choice?.requestedKey,
          encryption: row.encryption?.(input.input),
        }),
      );
      const conditions = withLock(requestConditions, row.lock?.(input.input), call.time);
      const policy = found && (await policyFor(row, found, call.caller, s3));
      const action = (input.request.query.has('versionId') && row.versionAction) || row.action;
      const version = input.request.query.get('versionId');
      const asked: ObjectName = { key, version };
      const objectConditions = (name: string, object = asked) =>
        withObject(conditions, name, object, async () => found && tagsOf(found, object, s3));
      const target: Target = { action, resource, account, conditions: objectConditions(action), ...policy };
      const may: S3Target['may'] = (wanted, object = asked) =>
        isAllowed(
          call as S3Call,
          {
            ...target,
            action: wanted,
            resource: object.key === '' ? resource : objectArn(bucket, object.key),
            conditions: objectConditions(wanted, object),
          },
          s3,
        );
      const needed = (row.alsoNeeds?.(input.input) ?? []).map((other) => ({
        ...target,
        action: other,
        conditions: objectConditions(other),
      }));
      const objects = row.objects?.(input.input);
      if (objects !== undefined) {
        const refused = await refusedObjects(row, objects, target, objectConditions, call as S3Call, s3);
        // The objects were authorized individually, so the batch itself needs no permission.
        const allowed: Target = { ...target, needsNoPermission: true };
        return { resolved: { s3, bucket: found, from: undefined, refused, may }, targets: [allowed] };
      }
      const source = row.source?.(input.input);
      if (source === undefined) {
        const missing = found && (await knownMissing(row, asked, found, call as S3Call, s3));
        const read: Target = missing ? { ...target, needsNoPermission: true } : target;
        const write = { bucket: found, key, conditions, tags: encryption && (row.tags?.(input.input) ?? {}) };
        // The extra permissions for headers that only migrations and retrievals from the backup send.
        const stated = migrationWriteTargets(input.request.head, target, write, call, s3);
        return {
          resolved: { s3, bucket: found, from: undefined, choice, may, missing },
          targets: [read, ...needed, ...(stated instanceof Promise ? await stated : stated)],
        };
      }
      const from = await requireBucket({ ...row, anyRegion: true }, source, call as S3Call, s3);
      const read = objectArn(source.bucket, source.key);
      call.record.resources.push(read);
      const reads = source.version === undefined ? 's3:GetObject' : 's3:GetObjectVersion';
      const copied: Target = {
        action: reads,
        resource: read,
        account: from.value.account,
        conditions: withObject(conditions, reads, source, () => tagsOf(from, source, s3)),
        ...(await policyFor(row, from, call.caller, s3)),
      };
      return {
        resolved: {
          s3,
          bucket: found,
          from,
          choice,
          may,
          mayFrom: (wanted) => isAllowed(call as S3Call, { ...copied, action: wanted }, s3),
        },
        targets: [target, copied, ...needed],
      };
    },
    async run({ bucket: name, key, request, input, customerKeys, early }, call, resolved) {
      const { s3 } = resolved;
      if (resolved.missing !== undefined || row.needsAllRows) s3.corruption.check(row, call.caller);
      // The read was not authorized, so it must fail even if the object has been created since.
      if (resolved.missing !== undefined) throw resolved.missing;
      const { account = call.caller.account } = resolved.bucket?.value ?? {};
      if (call.caller.account !== account && POLICY_ACTIONS.has(row.action)) throw methodNotAllowed();
      const { bucket } = resolved;
      const isPublic = async () =>
        bucket !== undefined && isPublicObject(bucket, key, row.tags?.(input), call, s3);
      await checkAcl(row, request.head, bucket?.value, call.caller.account, s3.rows, isPublic);
      const withKeys: S3Call = Object.assign(call as S3Call, customerKeys);
      let answer: S3Answer;
      try {
        answer = await row.run(input, { name, key, early, ...resolved }, withKeys, s3);
      } catch (error) {
        await checkMayKnow(error, row.source?.(input)?.key ?? key, resolved, withKeys, s3);
        if (reportsAbsence(error)) s3.corruption.check(row, call.caller);
        // Tagging operations treat a current delete marker as if the request had specified its version id.
        if (error instanceof DeletedKey && row.marker?.[0] === 'tagging')
          throw deleteMarkerNotAllowed(error.marker.version, error.marker.modified);
        throw error;
      }
      const reply = customerKeyReply(customerKeys);
      return reply.length === 0 ? answer : { ...answer, headers: [...(answer.headers ?? []), ...reply] };
    },
    audit: ({ bucket, key, input }) => ({
      ...(bucket !== '' && { bucketName: bucket }),
      ...(key !== '' && { key }),
      ...row.audit?.(input),
    }),
  };
}

/**
 * Returns NoSuchKey if the request reads a missing object and the caller may list the bucket. S3 returns that
 * error even if the caller would not be allowed to read the object.
 */
async function knownMissing(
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
const listTarget = async (key: string, bucket: StoredBucket, call: S3Call, s3: S3): Promise<Target> => ({
  action: 's3:ListBucket',
  resource: bucketArn(bucket.id),
  account: bucket.value.account,
  conditions: (name) => (name === 's3:prefix' ? [key] : undefined),
  ...(await policyFor({ action: 's3:ListBucket' }, bucket, call.caller, s3)),
});

/**
 * Throws AccessDeniedException instead of NoSuchKey if the caller may not list the bucket (S3 API reference,
 * "GetObject", "Permissions").
 */
async function checkMayKnow(
  error: unknown,
  key: string,
  { bucket, from }: Resolved,
  call: S3Call,
  s3: S3,
): Promise<void> {
  const read = from ?? bucket;
  if (!(error instanceof ServiceError) || error.code !== 'NoSuchKey' || read === undefined) return;
  await s3.authorizer.authorize(call, await listTarget(key, read, call, s3));
}

/**
 * Returns the bucket policy for a target, and a function that rereads it. In a high-availability cluster, the
 * reread sees policy changes that were acknowledged while the body was arriving. The reason is that every
 * write first reads its object or upload, which makes `PinnedRows` refresh the cache.
 */
async function policyFor(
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
const POLICY_ACTIONS: ReadonlySet<string> = new Set([
  's3:GetBucketPolicy',
  's3:PutBucketPolicy',
  's3:DeleteBucketPolicy',
]);

/** Looks up a lowercase name in a list of alternating header names and values. */
const headerIn = (headers: readonly string[], name: string): string | undefined => {
  const at = headers.findIndex((each, i) => i % 2 === 0 && each.toLowerCase() === name);
  return at === -1 ? undefined : headers[at + 1];
};

/**
 * Authorizes each object of a batch separately, and returns the denials. `bucket` is the target of the
 * request.
 */
async function refusedObjects(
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
async function isAllowed(call: S3Call, target: Target, { authorizer }: S3): Promise<boolean> {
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

/**
 * Returns the bucket. Throws if it does not exist, is not owned by the expected owner, or is in another
 * Region.
 */
async function requireBucket(
  row: Pick<S3Operation, 'anyRegion' | 'readOnly'>,
  { bucket: name, owner }: Pick<S3Input, 'bucket' | 'owner'>,
  call: S3Call,
  { rows, corruption }: Pick<S3, 'corruption'> & { readonly rows: PinnedRows },
): Promise<StoredBucket> {
  const bucket = await getBucket(rows, name);
  if (bucket === undefined) {
    corruption.check(row, call.caller);
    throw noSuchBucket(name);
  }
  const { account, region } = bucket.value;
  if (owner !== undefined && owner !== account) throw accessDenied('Access Denied');
  if (region !== call.region && !row.anyRegion) throw wrongRegion(call.region, region);
  rows.pin(bucket);
  return bucket;
}
