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

import type { Operation, Target } from '../../../base/aws/call.ts';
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
import { tagsOf } from './model/stored-object.ts';
import type { S3Answer, S3Operation } from './operation.ts';
import { operationTable } from './operation-table.ts';
import { ACCOUNT_ID } from './operations/shared/account-operation.ts';
import type { S3Request } from './operations/shared/request.ts';
import { conditionsOf, withLock, withObject } from './requests/condition-keys.ts';
import { checkBucketInHost } from './requests/host-checks.ts';
import {
  isAllowed,
  knownMissing,
  listTarget,
  POLICY_ACTIONS,
  policyFor,
  refusedObjects,
} from './requests/permissions.ts';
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

/** Looks up a lowercase name in a list of alternating header names and values. */
const headerIn = (headers: readonly string[], name: string): string | undefined => {
  const at = headers.findIndex((each, i) => i % 2 === 0 && each.toLowerCase() === name);
  return at === -1 ? undefined : headers[at + 1];
};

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
