import { BULK_HEADER } from '@lockholm/base/aws/bulk-work';
import { assertDefined } from '@lockholm/base/ids';
import type { Payload } from '@lockholm/platform/api/rest-xml/payload';
import { invalidRequest } from '../errors.ts';
import { type BodyChecks, bodyChecks, checksumHeader, checksumHeaders } from '../model/body-checksums.ts';
import { customerKeyHeaders } from '../model/customer-key.ts';
import { encryptionReply } from '../model/encryption.ts';
import { requireDigest } from '../model/lock.ts';
import { putPart } from '../model/multipart/put-part.ts';
import type { StoredUpload } from '../model/multipart/upload-rows.ts';
import { openUpload, parsePartNumber, requireUpload } from '../model/multipart/uploads.ts';
import { bulkHeaders, claimingBody } from '../model/writing/bulk-work.ts';
import { operation } from '../operation.ts';

interface Input {
  readonly upload: string;
  readonly number: number;
  readonly payload: Payload;
  readonly checks: BodyChecks;
  /**
   * Whether the upload is part of bulk work, such as a migration. It is then refused if the backup lacks
   * space.
   */
  readonly isBulk: boolean;
}

/** S3 API reference, "UploadPart". */
export const uploadPart = operation<Input>('UploadPart', {
  method: 'PUT',
  on: 'object',
  marker: ['uploadId'],
  action: 's3:PutObject',
  readOnly: false,
  body: 'object',
  headers: {
    ...checksumHeaders,
    ...customerKeyHeaders,
    ...bulkHeaders,
    'x-amz-decoded-content-length': 'any',
    'x-amz-trailer': 'any',
  },
  query: ['partNumber'],
  decode({ head, query, payload }) {
    const body = assertDefined(payload, 'payload');
    return {
      upload: query.get('uploadId') ?? '',
      number: parsePartNumber(query.get('partNumber')),
      payload: body,
      checks: bodyChecks(head, body.trailer),
      isBulk: head.get(BULK_HEADER) !== undefined,
    };
  },
  audit: ({ upload, number }) => ({ uploadId: upload, partNumber: number }),
  async run({ upload: id, isBulk, ...part }, target, call, s3) {
    const upload = await requireUpload(target, id, s3.rows);
    checkAlgorithm(upload, part.checks);
    const bucket = assertDefined(target.bucket, 'bucket');
    requireDigest('Part', bucket.value.lock, undefined, part.checks);
    using claim = isBulk ? s3.backupSpace.claim() : undefined;
    const payload = claim ? claimingBody(part.payload, claim) : part.payload;
    const objectKey = await openUpload(bucket, target.key, upload, call, s3);
    try {
      const { etag, checksum } = await putPart({ ...part, payload, upload }, objectKey, target, call, s3);
      const sum = checksum ? checksumHeader(checksum) : [];
      return { headers: ['ETag', `"${etag}"`, ...encryptionReply(upload.value), ...sum] };
    } finally {
      objectKey.erase();
    }
  },
});

/**
 * A part must use the upload's checksum algorithm. It may omit its checksum only if the type is FULL_OBJECT.
 */
function checkAlgorithm({ value }: StoredUpload, { checksum: given }: BodyChecks): void {
  if (value.checksum === undefined) return;
  const { algorithm, type } = value.checksum;
  if (given === undefined ? type === 'FULL_OBJECT' : given.algorithm === algorithm) return;
  throw invalidRequest(
    `Checksum Type mismatch occurred, expected checksum Type: ${algorithm}, actual checksum Type: ${given?.algorithm ?? 'null'}`,
  );
}
