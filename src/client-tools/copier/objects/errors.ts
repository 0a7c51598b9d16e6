/**
 * The errors that can occur while a bucket is copied. Most are reported as a problem of one object or bucket,
 * with advice for the user. Errors that would recur for every object end the run.
 */

import { ApiFailure } from '../../../base/aws/api-failure.ts';
import { Failure } from '../../../base/failure.ts';
import { printable } from '../../../base/text/printable.ts';
import type { CopyJob, Problem } from '../contract.ts';

export type Side = 'source' | 'destination';

/** A request that one side refused, or did not answer properly. It concerns one object key or one bucket. */
export class RequestError extends Error {
  override readonly name = 'RequestError';
  readonly side: Side;
  /** The HTTP status, or 0 if there was no complete reply from the store. */
  readonly status: number;
  readonly code: string;

  constructor(side: Side, status: number, code: string, message = '', cause?: unknown) {
    super(printable(`${code} ${message}`.trim().slice(0, 300)), { cause });
    this.side = side;
    this.status = status;
    this.code = /^[\w.]{1,64}$/.test(code) ? code : 'Unknown';
  }
}

/** The reason why an object or bucket is not copied, although no request failed. */
export class Obstacle extends Error {
  override readonly name = 'Obstacle';
  override readonly cause: Cause;

  constructor(cause: Cause) {
    super(cause);
    this.cause = cause;
  }
}

const AGAIN = 'Then run the command again.';

const UNTIL_DELETED = 'They are listed until you delete those versions at the source.';

const LEAVE_OUT = 'To continue without such a bucket, add --except arn:aws:s3:::BUCKET.';

/** The advice for each cause that leaves the migration incomplete. */
const incomplete = {
  archived:
    'These objects have archived versions, and their newer versions wait. Restore those with aws s3api restore-object, ' +
    `or accept the plan's decision to skip them, if it has one. ${AGAIN}`,
  'customer-key': `These objects have versions under a key that their client supplies (SSE-C). Copy them with that client. ${UNTIL_DELETED}`,
  'event-hold': `These objects have versions under an event hold, which Lockholm lacks. Release it at the source. ${AGAIN}`,
  'key-missing': `These objects have versions under a KMS key that was not migrated. Select that key too. If it belongs to another account, migrate that account first, and add --keep-account NUMBER to both migrations. ${AGAIN}`,
  'not-versioned': `These objects have versions, but their bucket here would keep only one. Enable its versioning. ${AGAIN}`,
  'changed-here': `These objects have versions here that this migration did not copy, and are left as they are. Save what you need, and delete those versions here. ${AGAIN}`,
  'out-of-order':
    'These objects lack a version behind one that was copied already, as after a slow multipart upload. ' +
    `Delete the newer versions here, so that all are copied again in order. ${AGAIN}`,
  'size-differs': `These objects have a version with another size here than at the source. Delete all their versions here. ${AGAIN}`,
  'encryption-differs':
    'These objects have a version whose encryption has changed at the source, and whose copy could not be re-encrypted. ' +
    'Check here that the copy is not locked, and that its old and new keys are enabled and allow you to use them. ' +
    `Or, if you can still read all their versions at the source, delete those versions here. ${AGAIN}`,
  'readable-here':
    "These objects are deleted at the source, but the order of the source's listing makes them readable here. " +
    `Restore them at the source, or delete their versions there. ${AGAIN}`,
  'not-deleted':
    'These objects have versions here that the source no longer lists. If no other line gives a cause, they were ' +
    'deleted during the run: run the command again.',
  'deletion-waits':
    "These objects have versions that the source no longer lists. Their deletion needs the plan's decision: run the command again to see it.",
  unlisted:
    "These objects have versions that the source still has, but that its listing omits. They were not deleted here. Run the command again. If this remains, repair the source's listing.",
  'locked-here': `These objects have versions that were deleted at the source, but are locked here. Remove the lock here, or wait until it ends. ${AGAIN}`,
  'written-after-cutover': `These objects were written at the source, but their bucket is cut over and is no longer mirrored. Stop the writer, and copy what you need by hand. ${UNTIL_DELETED}`,
  'differs-after-cutover':
    'These objects differ between the source and Lockholm. Their bucket is already cut over, so the command does not ' +
    'change them. Check which side has changed, and repeat any change of the source here that you need. ' +
    LEAVE_OUT,
  'unchecked-after-cutover':
    'These buckets or objects are already cut over, and Lockholm denies you access, so they could not be checked. ' +
    `Allow yourself to read them, or check them in another way. ${LEAVE_OUT}`,
  'changed-at-source': 'These objects changed at the source while they were read. Run the command again.',
  'not-copied':
    'These objects have versions that are not here yet. If no other line gives a cause, they were written during ' +
    'the run: run the command again.',
  'bad-listing': 'The listing of these buckets is malformed, out of order or endless. Copy them with rclone.',
  corrupt: `These objects have versions whose content does not match the source's size or checksum. Check them there. ${AGAIN}`,
  refused: `The source refuses to show these objects, or their tags or locks. Check the permissions of its profile. ${AGAIN}`,
  'refused-here': `Lockholm refuses access to these objects. Check your permissions, the bucket policy and the key policy. ${AGAIN}`,
};

/** The advice for each cause that is only a note. */
const listed = {
  'archived-skipped':
    'These objects have archived noncurrent versions that you chose to skip. Those exist only at the source.',
  'locked-longer':
    'These objects have a version whose retention was shortened at the source. It keeps the longer retention here.',
  'held-here':
    'These objects have a version with a legal hold here, but not at the source. The hold stays. ' +
    'If it is no longer needed, remove it with aws s3api put-object-legal-hold.',
  'acl-grants':
    'These objects have ACL grants for principals other than their owner, which are not copied. If you need them, write a bucket policy.',
  'acl-unread':
    'These objects may have ACL grants, which are not copied. To find out, allow s3:GetObjectAcl and s3:GetObjectVersionAcl ' +
    'at the source.',
  'storage-class': 'These objects have a storage class that Lockholm lacks, and are STANDARD here.',
  'metadata-dropped':
    'These objects were copied without their website redirect, or without metadata that HTTP cannot carry.',
};

export type Cause = keyof typeof incomplete | keyof typeof listed;

const subjectOf = ({ bucket }: CopyJob, key: string | undefined): string =>
  key === undefined ? `s3://${bucket}` : `s3://${bucket}/${key}`;

function problemOfCause(cause: Cause): Omit<Problem, 'subject'> {
  return { cause, advice: { ...incomplete, ...listed }[cause], isIncomplete: cause in incomplete };
}

export function reportCause(job: CopyJob, cause: Cause, key: string, command?: string): void {
  job.report({ ...problemOfCause(cause), subject: subjectOf(job, key), ...(command && { command }) });
}

/**
 * Reports an error as a problem of an object key, or of the bucket. Throws if the error would affect all
 * other objects too.
 */
export function reportError(job: CopyJob, error: unknown, key?: string): void {
  job.signal.throwIfAborted();
  const failed = error instanceof ApiFailure ? fromApiFailure(error) : error;
  if (failed instanceof RequestError) throwIfFatal(failed);
  else if (!(failed instanceof Obstacle)) throw error;
  if (key === undefined && failed instanceof RequestError && isTransient(failed)) throw unavailable(failed);
  const problem = failed instanceof Obstacle ? problemOfCause(failed.cause) : problemOfRequest(failed);
  const isUnchecked = job.isCutOver && problem.cause === 'refused-here';
  job.report({
    ...(isUnchecked ? problemOfCause('unchecked-after-cutover') : problem),
    subject: subjectOf(job, key),
  });
}

const LOGIN_CODES = [
  'ExpiredToken',
  'ExpiredTokenException',
  'InvalidAccessKeyId',
  'InvalidToken',
  'TokenRefreshRequired',
  'UnrecognizedClientException',
];

/** The codes for a full quota: that of the S3 API, and that of Lockholm's own API. */
const NO_SPACE_CODES = ['QuotaExceeded', 'LimitExceededException'];

/** Throws Failure if the error would recur for every key. */
export function throwIfFatal({ side, status, code, message }: RequestError): void {
  if (LOGIN_CODES.includes(code))
    throw new Failure(`The login for the ${side} is not valid any more (${code}). Renew it. ${AGAIN}`);
  if (side === 'destination' && code === 'BucketCutOver')
    throw new Failure('Another run has cut this bucket over. Run the command again to see what remains.');
  if (code === 'RequestTimeTooSkewed')
    throw new Failure(`The clocks of this machine and the ${side} differ too much. Set them. ${AGAIN}`);
  if (side === 'destination' && (status === 507 || NO_SPACE_CODES.includes(code)))
    throw new Failure(`Lockholm has no space left (${message}). Ask its operator for more. ${AGAIN}`);
}

/** Throws Failure if a refusal by Lockholm's own API would recur for every later call. */
export const throwIfFatalRefusal = (refusal: ApiFailure): void => throwIfFatal(fromApiFailure(refusal));

const fromApiFailure = ({ status, code, message }: ApiFailure) =>
  new RequestError('destination', status, code, message);

function causeOf({ side, status, code, message }: RequestError): Cause | undefined {
  if (code === 'BadDigest') return 'corrupt';
  if (side === 'destination') {
    if (code === 'ChangedSinceCopy') return 'changed-here';
    // A reply to HEAD has only a status.
    return code.startsWith('AccessDenied') || code === 'HTTP403' ? 'refused-here' : undefined;
  }
  if (code === 'InvalidObjectState') return 'archived';
  // S3 has no specific error code for a missing SSE-C key.
  if (status === 400 && message.includes('Server Side Encryption')) return 'customer-key';
  if (status === 412 || code === 'NoSuchKey' || code === 'NoSuchVersion') return 'changed-at-source';
  return status === 403 ? 'refused' : undefined;
}

function problemOfRequest(error: RequestError): Omit<Problem, 'subject'> {
  const cause = causeOf(error);
  if (cause !== undefined) return problemOfCause(cause);
  const { side, code } = error;
  return {
    cause: `failed-at-${side}:${code}`,
    advice: `For these objects, requests to the ${side} failed with ${code}. Remove the cause. ${AGAIN}`,
    isIncomplete: true,
  };
}

export const unavailable = ({ side, message }: RequestError): Failure =>
  new Failure(`The ${side} is not available: ${message}. Check it and the network. ${AGAIN}`);

/** Whether an error means that the object or version does not exist. */
export const isDeleted = (error: unknown): boolean =>
  error instanceof RequestError && ['NoSuchKey', 'NoSuchVersion'].includes(error.code);

const TRANSIENT_STATUSES = [0, 408, 429, 500, 502, 503, 504];
const TRANSIENT_CODES = ['RequestTimeout', 'IncompleteBody', 'OperationAborted', 'ThrottlingException'];

/** Whether the same request could succeed a little later. */
export const isTransient = (error: unknown): boolean =>
  error instanceof RequestError &&
  (TRANSIENT_STATUSES.includes(error.status) || TRANSIENT_CODES.includes(error.code));
