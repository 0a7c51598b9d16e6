import { BULK_HEADER } from '@lockholm/base/aws/bulk-work';
import { assertDefined } from '@lockholm/base/ids';
import type { Payload } from '@lockholm/platform/api/rest-xml/payload';
import { type BodyChecks, bodyChecks, checksumHeaders, checksumReply } from '../model/body-checksums.ts';
import { conditionActions, type WriteConditions, writeConditions } from '../model/conditions.ts';
import {
  contextReply,
  encryptionHeaders,
  encryptionReply,
  type RequestedEncryption,
  requestedEncryption,
} from '../model/encryption.ts';
import { expirationReply } from '../model/lifecycle/expiry.ts';
import { checkLockable, lockActions, lockHeaders, requestedLock, requireDigest } from '../model/lock.ts';
import { prepareCopy } from '../model/migration/copy-marks.ts';
import { requireOldKey } from '../model/migration/retrieval.ts';
import {
  requestedSourceVersion,
  type SourceVersion,
  sourceVersionAudit,
  sourceVersionHeaders,
} from '../model/migration/source-version.ts';
import { existsBefore, putRow } from '../model/objects/put-row.ts';
import type { ObjectLock } from '../model/rows.ts';
import { TAGGING, tagActions } from '../model/tags.ts';
import { VersionChange } from '../model/versions/version-change.ts';
import { bulkHeaders, claimingBody } from '../model/writing/bulk-work.ts';
import { etagOf, writeObject } from '../model/writing/write.ts';
import { operation } from '../operation.ts';
import { type KeptHeaders, keptHeaders, storageClasses } from './shared/headers.ts';
import { putVersionReply } from './shared/object-read.ts';

interface Input {
  readonly payload: Payload;
  readonly checks: BodyChecks;
  readonly asked: RequestedEncryption;
  /** The headers, user metadata and tags to store with the object. */
  readonly kept: KeptHeaders;
  readonly conditions: WriteConditions;
  readonly lock: ObjectLock | undefined;
  /** The original's id and date, if the write copies a version from another service or from the backup. */
  readonly sourceVersion: SourceVersion | undefined;
  /**
   * Whether this is a form upload. A form needs no digest under Object Lock, because S3 documents no such
   * requirement.
   */
  readonly isForm: boolean;
  /**
   * Whether the write is part of bulk work, such as a migration. It is then refused if the backup lacks
   * space.
   */
  readonly isBulk: boolean;
}

/**
 * If a migration writes more than this many bytes, the check for a duplicate or conflicting version runs
 * before its body is read, as well as at the commit.
 */
const LARGE_BODY = 1024 ** 2;

/** S3 API reference, "PutObject". */
export const putObject = operation<Input>('PutObject', {
  method: 'PUT',
  on: 'object',
  readOnly: false,
  body: 'object',
  headers: {
    ...encryptionHeaders,
    ...checksumHeaders,
    ...lockHeaders,
    ...bulkHeaders,
    ...sourceVersionHeaders,
    [TAGGING]: 'any',
    'x-amz-meta-': 'any',
    'x-amz-acl': ['private', 'bucket-owner-full-control'],
    'x-amz-storage-class': storageClasses,
    'x-amz-decoded-content-length': 'any',
    'x-amz-trailer': 'any',
    'if-match': 'any',
    'if-none-match': 'any',
  },
  decode({ head, payload, form }) {
    const body = assertDefined(payload, 'payload');
    return {
      payload: body,
      checks: bodyChecks(head, body.trailer),
      asked: requestedEncryption(head),
      kept: keptHeaders(head),
      conditions: writeConditions(head),
      lock: requestedLock(head),
      sourceVersion: requestedSourceVersion(head),
      isForm: form !== undefined,
      isBulk: head.get(BULK_HEADER) !== undefined,
    };
  },
  audit: ({ asked: { encryption }, sourceVersion }) => ({
    ...sourceVersionAudit(sourceVersion),
    ...(encryption && { 'x-amz-server-side-encryption': encryption.algorithm }),
  }),
  asked: ({ asked }) => asked,
  lock: ({ lock }) => lock,
  alsoNeeds: ({ lock, kept: { tags }, conditions }) => [
    ...lockActions(lock),
    ...tagActions(tags),
    ...conditionActions(conditions),
  ],
  tags: ({ kept }) => kept.tags,
  async run(input, target, call, s3) {
    const { payload, checks, asked, kept, conditions, lock, sourceVersion, isForm, isBulk } = input;
    const { key } = target;
    const bucket = assertDefined(target.bucket, 'bucket');
    checkLockable(bucket.value.lock, lock, call.time);
    if (!isForm) requireDigest('Object', bucket.value.lock, lock, checks);
    const choice = assertDefined(target.choice, 'encryption');
    const existed = await existsBefore(conditions, target, s3);
    if (sourceVersion?.retrieved)
      await requireOldKey(sourceVersion.retrieved, asked, { bucket, key }, call, s3);
    if (sourceVersion && payload.length > LARGE_BODY) {
      const versions = await VersionChange.begin(bucket, key, s3.rows);
      await prepareCopy(sourceVersion, { bucket, key, versions }, call.time, s3.rows);
    }
    using claim = isBulk ? s3.backupSpace.claim() : undefined;
    const body = claim ? claimingBody(payload, claim) : payload;
    const written = await writeObject({ payload: body, isForm, checks, ...choice }, key, bucket, call, s3);
    const { checksum } = written.manifest;
    const etag = etagOf(choice.encryption.algorithm, written.manifest);
    const head = { etag, ...kept, ...(asked.context && { context: asked.context }) };
    const row = await putRow({ written, head, conditions, existed, lock, sourceVersion }, target, call, s3);
    return {
      headers: [
        'ETag',
        `"${etag}"`,
        ...putVersionReply(row),
        ...encryptionReply(row),
        ...contextReply(asked),
        ...(await expirationReply(bucket, key, row, kept.tags)),
        ...(checksum ? checksumReply(checksum) : []),
      ],
    };
  },
});
