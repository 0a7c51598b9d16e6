import { assertDefined } from '@lockholm/base/ids';
import { NO_DATA, type Range } from '../envelope/content.ts';
import { invalidArgument, invalidRequest } from '../errors.ts';
import { checksumXml } from '../model/body-checksums.ts';
import { customerKeyHeaders, customerKeyReply } from '../model/customer-key.ts';
import { recordMaterial } from '../model/earlier-keys.ts';
import { encryptionReply } from '../model/encryption.ts';
import { putPart } from '../model/multipart/put-part.ts';
import { openUpload, parsePartNumber, requireUpload } from '../model/multipart/uploads.ts';
import { bodyOf } from '../model/writing/write.ts';
import { operation } from '../operation.ts';
import {
  type CopySource,
  copiedFrom,
  copySource,
  copySourceHeaders,
  openSource,
  sourceVersionReply,
} from './shared/copy-source.ts';
import { xmlTime } from './shared/list-reply.ts';

interface Input {
  readonly upload: string;
  readonly number: number;
  readonly source: CopySource;
  readonly range: string | undefined;
}

const RANGE = 'x-amz-copy-source-range';
const PART_MAX = 5 * 1024 ** 3;

/** S3 API reference, "UploadPartCopy". */
export const uploadPartCopy = operation<Input>('UploadPartCopy', {
  method: 'PUT',
  on: 'object',
  marker: ['uploadId'],
  copies: true,
  action: 's3:PutObject',
  readOnly: false,
  isLong: true,
  headers: { ...copySourceHeaders, ...customerKeyHeaders, [RANGE]: 'any' },
  query: ['partNumber'],
  decode: ({ head, query }) => ({
    upload: query.get('uploadId') ?? '',
    number: parsePartNumber(query.get('partNumber')),
    source: copySource(head),
    range: head.get(RANGE),
  }),
  source: ({ source }) => source,
  audit: ({ source, upload, number }) => ({
    'x-amz-copy-source': `${source.bucket}/${source.key}`,
    uploadId: upload,
    partNumber: number,
  }),
  async run({ upload: id, number, range, source: from }, target, call, s3) {
    const upload = await requireUpload(target, id, s3.rows);
    const { source, content } = await openSource(from, target.from, call, s3, (size) =>
      rangeToRead(range, size),
    );
    try {
      const payload = bodyOf(content, parseSourceRange(range, source.row.value.size));
      if (payload.length > PART_MAX)
        throw invalidRequest(
          `The specified copy source is larger than the maximum allowable size for a copy source: ${PART_MAX}`,
        );
      const bucket = assertDefined(target.bucket, 'bucket');
      const objectKey = await openUpload(bucket, target.key, upload, call, s3);
      try {
        const headers = [
          ...encryptionReply(upload.value),
          ...sourceVersionReply(target.from, source.row.value),
        ];
        target.early?.offer([...headers, ...customerKeyReply(call)]);
        const copied = copiedFrom(source.row, target, call);
        recordMaterial(call.record, upload.value.wrap, bucket, s3.clock.now());
        const part = { upload, copied, number, payload, checks: {} };
        const { etag, checksum } = await putPart(part, objectKey, target, call, s3);
        const LastModified = xmlTime(call.time);
        const { ChecksumType: _, ...sum } = checksum ? checksumXml(checksum) : {};
        return {
          headers,
          xml: ['CopyPartResult', { LastModified, ETag: `"${etag}"`, ...sum }],
        };
      } finally {
        objectKey.erase();
      }
    } finally {
      await content.close();
    }
  },
});

/**
 * Returns the range to prefetch, or NO_DATA if it is invalid. The error is thrown only after the source has
 * been opened successfully, because it can reveal the source's size.
 */
function rangeToRead(text: string | undefined, size: number): Range {
  try {
    return parseSourceRange(text, size);
  } catch {
    return NO_DATA;
  }
}

/**
 * Parses `x-amz-copy-source-range`. Unlike a GetObject range, it must have both ends and lie within the
 * source.
 */
function parseSourceRange(text: string | undefined, size: number): Range {
  if (text === undefined) return { start: 0, end: size };
  const [, first, last] = /^bytes=([0-9]{1,15})-([0-9]{1,15})$/.exec(text) ?? [];
  if (first === undefined || Number(last) < Number(first))
    throw invalidArgument(
      'The x-amz-copy-source-range value must be of the form bytes=first-last where first and last are the zero-based offsets of the first and last bytes to copy',
      RANGE,
      text,
    );
  if (Number(first) >= size)
    throw invalidRequest('The specified copy range is invalid for the source object size');
  if (Number(last) >= size)
    throw invalidArgument(`Range specified is not valid for source object of size: ${size}`, RANGE, text);
  return { start: Number(first), end: Number(last) + 1 };
}
