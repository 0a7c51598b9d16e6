import { sourceHeaders } from '@lockholm/base/aws/migration';
import { assertDefined } from '@lockholm/base/ids';
import type { HttpHead } from '@lockholm/base/net/http-head';
import { getPastDamage } from '@lockholm/platform/database/scan-all';
import { joinChanges } from '@lockholm/platform/database/table';
import { isAlgorithm } from '../content/digests.ts';
import { invalidRequest } from '../errors.ts';
import {
  contextReply,
  encryptionHeaders,
  encryptionReply,
  type RequestedEncryption,
  requestedEncryption,
} from '../model/encryption.ts';
import { abortReply } from '../model/lifecycle/expiry.ts';
import { checkLockable, lockActions, lockHeaders, requestedLock } from '../model/lock.ts';
import { type Retrieved, requestedRetrieval, requireOldKey } from '../model/migration/retrieval.ts';
import { canCombine } from '../model/multipart/crc-combine.ts';
import { newUploadId } from '../model/multipart/upload-ids.ts';
import { type UploadChecksum, type UploadRow, uploadTable } from '../model/multipart/upload-rows.ts';
import { uploadRowId } from '../model/multipart/uploads.ts';
import { bindingOf, bucketTable, type ObjectLock, objectRowId, objectTable } from '../model/rows.ts';
import { bucketKeyOf } from '../model/stored-object.ts';
import { TAGGING, tagActions } from '../model/tags.ts';
import { createObjectKey } from '../model/writing/write.ts';
import { operation } from '../operation.ts';
import { type KeptHeaders, keptHeaders, storageClasses } from './shared/headers.ts';

interface Input {
  readonly asked: RequestedEncryption;
  /** The headers, user metadata and tags to store with the object. */
  readonly kept: KeptHeaders;
  readonly checksum: UploadChecksum | undefined;
  readonly lock: ObjectLock | undefined;
  /**
   * Set if `lockholm backup retrieve` starts the upload. The permission to restore the version is checked
   * now, before any part is stored, because any writer could complete the upload.
   */
  readonly retrieved: Retrieved | undefined;
}

const ALGORITHM = 'x-amz-checksum-algorithm';
const TYPE = 'x-amz-checksum-type';

/**
 * S3 API reference, "CreateMultipartUpload". It generates the object key under which all parts are encrypted.
 */
export const createMultipartUpload = operation<Input>('CreateMultipartUpload', {
  method: 'POST',
  on: 'object',
  marker: ['uploads'],
  action: 's3:PutObject',
  readOnly: false,
  headers: {
    ...encryptionHeaders,
    ...lockHeaders,
    [sourceHeaders.retrieval]: 'any',
    [sourceHeaders.history]: 'any',
    [TAGGING]: 'any',
    [ALGORITHM]: ['CRC32', 'CRC32C', 'CRC64NVME', 'SHA1', 'SHA256'],
    [TYPE]: ['COMPOSITE', 'FULL_OBJECT'],
    'x-amz-meta-': 'any',
    'x-amz-acl': ['private', 'bucket-owner-full-control'],
    'x-amz-storage-class': storageClasses,
  },
  decode: ({ head }) => ({
    asked: requestedEncryption(head),
    kept: keptHeaders(head),
    checksum: askedChecksum(head),
    lock: requestedLock(head),
    retrieved: requestedRetrieval(head),
  }),
  audit: ({ asked: { encryption } }) => ({
    ...(encryption && { 'x-amz-server-side-encryption': encryption.algorithm }),
  }),
  asked: ({ asked }) => asked,
  lock: ({ lock }) => lock,
  alsoNeeds: ({ lock, kept: { tags } }) => [...lockActions(lock), ...tagActions(tags)],
  tags: ({ kept }) => kept.tags,
  async run({ asked, kept, checksum, lock, retrieved }, { name, key, bucket: found, choice }, call, s3) {
    const bucket = assertDefined(found, 'bucket');
    checkLockable(bucket.value.lock, lock, call.time);
    if (retrieved) await requireOldKey(retrieved, asked, { bucket, key }, call, s3);
    const { context } = asked;
    const id = newUploadId(call.time);
    const how = assertDefined(choice, 'encryption');
    const { objectKey, wrap } = createObjectKey(how, key, id, bucket, call, s3);
    const head = { etag: '', ...kept, ...(context && { context }) };
    const bucketKey = await bucketKeyOf(bucket, s3);
    const { type, account, arn } = call.caller;
    const value: UploadRow = {
      ...(checksum && { checksum }),
      created: call.time,
      ...((await getPastDamage(s3.rows, objectTable, objectRowId(name, key))) && { existed: true }),
      head: bucketKey.sealMetadata(bindingOf(name, key, id), head).toString('base64'),
      ...(type !== 'Anonymous' && { initiator: type === 'Root' ? account : arn }),
      ...(lock && { lock }),
      wrap: await wrap.finally(() => objectKey.erase()),
    };
    await call.commit(
      joinChanges(bucketTable.expect(bucket), uploadTable.insert(uploadRowId(name, key, id), value)),
    );
    const sums = checksum ? [ALGORITHM, checksum.algorithm.toUpperCase(), TYPE, checksum.type] : [];
    return {
      headers: [
        ...encryptionReply(value),
        ...contextReply(asked),
        ...abortReply(bucket, key, call.time),
        ...sums,
      ],
      xml: ['InitiateMultipartUploadResult', { Bucket: name, Key: key, UploadId: id }],
    };
  },
});

/** Parses the checksum headers. Only CRCs support FULL_OBJECT, and CRC64NVME supports nothing else. */
function askedChecksum(head: HttpHead): UploadChecksum | undefined {
  const algorithm = head.get(ALGORITHM)?.toLowerCase();
  const asked = head.get(TYPE)?.toUpperCase();
  if (!isAlgorithm(algorithm)) {
    if (asked !== undefined)
      throw invalidRequest(`The ${TYPE} header can only be used with the ${ALGORITHM} header.`);
    return undefined;
  }
  const type = asked ?? (algorithm === 'crc64nvme' ? 'FULL_OBJECT' : 'COMPOSITE');
  if (type === 'FULL_OBJECT' ? canCombine(algorithm) : algorithm !== 'crc64nvme')
    return { algorithm, type: type as UploadChecksum['type'] };
  throw invalidRequest(`The ${type} checksum type cannot be used with the ${algorithm} checksum algorithm.`);
}
