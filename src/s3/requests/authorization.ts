/**
 * Adapts the S3 operations to the request pipeline, and determines which permissions each request needs.
 * Doing that in one place keeps an operation from forgetting a bucket policy, or the source of a copy.
 *
 * `resolve` finds the bucket, and builds the authorization targets from the entry in operations/index.ts. A
 * target is one permission check: an action, a resource, condition keys and the bucket policy. A copy gets a
 * second target for its source, and a batch is authorized object by object. `run` then calls the operation.
 * If the object is missing, only a caller who may list the bucket gets NoSuchKey, so that errors do not
 * reveal which object keys exist.
 */

import type { Operation, Resolution, Target } from '@lockholm/base/aws/call';
import type { StructureShape } from '@lockholm/base/aws/shape';
import type { Model } from '@lockholm/base/aws/shapes/operation-model';
import { ServiceError } from '@lockholm/base/errors';
import { isAllowed } from '@lockholm/platform/auth/authorizer';
import type { Behaviour, OperationDeclaration } from '@lockholm/platform/service/operation';
import type { CustomerKeys, S3, S3Call, S3Target } from '../dependencies.ts';
import {
  accessDenied,
  DeletedKey,
  deleteMarkerNotAllowed,
  methodNotAllowed,
  noSuchBucket,
  wrongRegion,
} from '../errors.ts';
import { checkAcl } from '../model/buckets/acl.ts';
import { isPublicObject } from '../model/buckets/public-object.ts';
import { customerKeyReply } from '../model/customer-key.ts';
import { reportsAbsence } from '../model/database-corruption.ts';
import type { EarlyReply } from '../model/early-reply.ts';
import { chooseEncryption, encryptionReply } from '../model/encryption.ts';
import { findUpload } from '../model/multipart/uploads.ts';
import { bucketArn, type ObjectName, objectArn } from '../model/names.ts';
import { ObjectReads } from '../model/object-reads.ts';
import { PinnedRows } from '../model/pinned-rows.ts';
import { getBucket, type StoredBucket } from '../model/rows.ts';
import type { S3Answer, S3Operation } from '../operation.ts';
import { operationTable } from '../operations/index.ts';
import { ACCOUNT_ID } from '../operations/shared/account-operation.ts';
import type { S3Request } from '../operations/shared/request.ts';
import { type ConditionsOf, conditionsOf, withLock } from './condition-keys.ts';
import { checkBucketInHost } from './host-checks.ts';
import {
  conditionsFor,
  copySourceTarget,
  createPermissionTest,
  furtherTargets,
  knownMissing,
  listTarget,
  POLICY_ACTIONS,
  policyFor,
  type RequestScope,
  refusedObjects,
} from './permissions.ts';
import { migrationWriteTargets } from './stated-targets.ts';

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
export const toPipelineDeclaration = (
  declaration: S3Operation,
): OperationDeclaration<{ readonly s3: S3 }> => ({
  name: declaration.name,
  readOnly: declaration.readOnly,
  actions: [declaration.action, declaration.versionAction ?? declaration.action],
  accepts: 'all',
  audit: [],
  bind: ({ s3 }) => behaviourOf(declaration, s3),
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

/** Returns the pipeline's steps for one operation. */
function behaviourOf(
  declaration: S3Operation,
  shared: S3,
): Pick<Operation<S3Input, unknown, Resolved>, keyof Behaviour> {
  return {
    ...(declaration.runsOnce && { runsOnce: true }),
    resolve: (input, call) => resolve(declaration, input, call as S3Call, shared),
    run: (input, call, resolved) => run(declaration, input, call as S3Call, resolved),
    audit: ({ bucket, key, input }) => ({
      ...(bucket !== '' && { bucketName: bucket }),
      ...(key !== '' && { key }),
      ...declaration.audit?.(input),
    }),
  };
}

/** Looks up the request's buckets, and returns the targets that the pipeline must authorize before `run`. */
async function resolve(
  declaration: S3Operation,
  decoded: S3Input,
  call: S3Call,
  shared: S3,
): Promise<Resolution<Resolved>> {
  const s3 = { objectReads: new ObjectReads(), ...shared, rows: new PinnedRows(shared.rows, shared.catchUp) };
  const { bucket: bucketName, key, input } = decoded;
  const { head, query } = decoded.request;
  const resource = resourceOf(decoded);
  if (resource !== NO_RESOURCE) call.record.resources.push(resource);

  // Find the bucket and its owner. S3 Control operations (`on: 'account'`) name their account in a header.
  const namedAccount = head.get(ACCOUNT_ID);
  if (declaration.on !== 'account')
    await checkBucketInHost(head, { account: call.account, bucket: bucketName }, shared);
  else if (namedAccount !== call.account) throw accessDenied('Access Denied');
  const bucket = needsBucket(declaration, decoded)
    ? await requireBucket(declaration, decoded, call, s3)
    : undefined;
  const account = bucket?.value.account ?? call.account;
  if (declaration.on === 'account') checkControlAccess(account, namedAccount, call);

  // Build the targets for the resource that the request addresses.
  const encryption = declaration.asked?.(input);
  const choice = encryption && bucket && chooseEncryption(encryption, bucket, key, call, s3);
  const conditions = requestConditions(declaration, decoded, choice, call, s3);
  const policy = bucket && (await policyFor(declaration, bucket, call.caller, s3));
  const action = actionOf(declaration, decoded);
  const object: ObjectName = { key, version: query.get('versionId') };
  const scope: RequestScope = { call, s3, bucketName, bucket, object, conditions };
  const target: Target = { action, resource, account, conditions: conditionsFor(scope, action), ...policy };
  const may = createPermissionTest(scope, target);
  const further = furtherTargets(scope, target, declaration.alsoNeeds?.(input));

  const batch = declaration.objects?.(input);
  if (batch !== undefined) {
    const refused = await refusedObjects(declaration, batch, target, scope);
    // The objects were authorized individually, so the batch itself needs no permission.
    return { resolved: { s3, bucket, from: undefined, refused, may }, targets: [waive(target)] };
  }

  const source = declaration.source?.(input);
  if (source !== undefined) {
    const from = await requireBucket({ ...declaration, anyRegion: true }, source, call, s3);
    const sourceArn = objectArn(source.bucket, source.key);
    call.record.resources.push(sourceArn);
    const sourcePolicy = await policyFor(declaration, from, call.caller, s3);
    const sourceTarget = copySourceTarget(scope, source, sourceArn, from, sourcePolicy);
    const mayFrom = (wanted: string) => isAllowed(s3.authorizer, call, { ...sourceTarget, action: wanted });
    return {
      resolved: { s3, bucket, from, choice, may, mayFrom },
      targets: [target, sourceTarget, ...further],
    };
  }

  const missing = bucket && (await knownMissing(declaration, object, bucket, call, s3));
  const { readsBackup } = declaration;
  const write = {
    bucket,
    key,
    conditions,
    tags: (encryption ?? readsBackup) && (declaration.tags?.(input) ?? {}),
  };
  // The extra permissions for headers that only migrations and retrievals from the backup send.
  const migration = migrationWriteTargets(head, target, write, call, s3);
  const migrationTargets = migration instanceof Promise ? await migration : migration;
  return {
    resolved: { s3, bucket, from: undefined, choice, may, missing },
    targets: [missing || readsBackup ? waive(target) : target, ...further, ...migrationTargets],
  };
}

/** The resource of a request that addresses no bucket. */
const NO_RESOURCE = '*';

function resourceOf({ bucket, key }: S3Input): string {
  if (bucket === '') return NO_RESOURCE;
  return key === '' ? bucketArn(bucket) : objectArn(bucket, key);
}

/** Whether the request addresses a bucket that must exist. */
const needsBucket = ({ createsBucket }: S3Operation, { bucket }: S3Input): boolean =>
  bucket !== '' && !createsBucket;

const actionOf = ({ action, versionAction = action }: S3Operation, { request }: S3Input): string =>
  request.query.has('versionId') ? versionAction : action;

/** Returns the target in a form for which the pipeline requires no permission. */
const waive = (target: Target): Target => ({ ...target, needsNoPermission: true });

/** Refuses anonymous callers and other accounts. A bucket policy cannot open the S3 Control API to them. */
function checkControlAccess(owner: string, namedAccount: string | undefined, { caller }: S3Call): void {
  if (owner !== namedAccount || caller.type === 'Anonymous') throw accessDenied('Access Denied');
}

/** Returns the condition keys that come from the request's headers, query and decoded input. */
function requestConditions(
  declaration: S3Operation,
  { bucket, key, request, input }: S3Input,
  choice: S3Target['choice'],
  call: S3Call,
  s3: S3,
): ConditionsOf {
  const uploadHeader = async (header: string) => {
    const upload = await findUpload({ name: bucket, key }, request.query.get('uploadId') ?? '', s3.rows);
    return upload && headerIn(encryptionReply(upload.value), header);
  };
  const requested = () => ({
    tags: declaration.tags?.(input),
    bucketTags: declaration.bucketTags?.(input),
    removedBucketTags: declaration.removedBucketTags?.(input),
    location: declaration.location?.(input, call),
    kmsKey: choice?.requestedKey,
    encryption: declaration.encryption?.(input),
  });
  return withLock(conditionsOf(request, uploadHeader, requested), declaration.lock?.(input), call.time);
}

/** Runs the operation of an authorized request. */
async function run(
  declaration: S3Operation,
  { bucket: name, key, request, input, customerKeys, early }: S3Input,
  call: S3Call,
  resolved: Resolved,
): Promise<S3Answer> {
  const { s3, bucket } = resolved;
  checkRunnable(declaration, resolved, call);
  const isPublic = async () =>
    bucket !== undefined && isPublicObject(bucket, key, declaration.tags?.(input), call, s3);
  await checkAcl(declaration, request.head, bucket?.value, call.caller.account, s3.rows, isPublic);
  const withKeys: S3Call = Object.assign(call, customerKeys);
  let answer: S3Answer;
  try {
    answer = await declaration.run(input, { name, key, early, ...resolved }, withKeys, s3);
  } catch (error) {
    await checkMayKnow(error, declaration.source?.(input)?.key ?? key, resolved, withKeys, s3);
    if (reportsAbsence(error)) s3.corruption.check(declaration, call.caller);
    // Tagging operations treat a current delete marker as if the request had specified its version id.
    if (error instanceof DeletedKey && declaration.marker?.[0] === 'tagging')
      throw deleteMarkerNotAllowed(error.marker.version, error.marker.modified);
    throw error;
  }
  return withHeaders(answer, customerKeyReply(customerKeys));
}

/** Throws if the operation must not run, although the pipeline has accepted the request's targets. */
function checkRunnable(
  declaration: S3Operation,
  { s3, bucket, missing }: Resolved,
  { caller }: S3Call,
): void {
  if (missing !== undefined || declaration.needsAllRows) s3.corruption.check(declaration, caller);
  // The read was not authorized, so it must fail even if the object has been created since.
  if (missing !== undefined) throw missing;
  const isCrossAccount = bucket !== undefined && bucket.value.account !== caller.account;
  if (isCrossAccount && POLICY_ACTIONS.has(declaration.action)) throw methodNotAllowed();
}

const withHeaders = (answer: S3Answer, headers: readonly string[]): S3Answer =>
  headers.length === 0 ? answer : { ...answer, headers: [...(answer.headers ?? []), ...headers] };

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
  declaration: Pick<S3Operation, 'anyRegion' | 'readOnly'>,
  { bucket: name, owner }: Pick<S3Input, 'bucket' | 'owner'>,
  call: S3Call,
  { rows, corruption }: Pick<S3, 'corruption'> & { readonly rows: PinnedRows },
): Promise<StoredBucket> {
  const bucket = await getBucket(rows, name);
  if (bucket === undefined) {
    corruption.check(declaration, call.caller);
    throw noSuchBucket(name);
  }
  const { account, region } = bucket.value;
  if (owner !== undefined && owner !== account) throw accessDenied('Access Denied');
  if (region !== call.region && !declaration.anyRegion) throw wrongRegion(call.region, region);
  rows.pin(bucket);
  return bucket;
}
