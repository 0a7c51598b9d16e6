import { assertDefined } from '@lockholm/base/ids';
import { checkPutAcl } from '../model/buckets/acl.ts';
import { type RequestedAcl, requestedAcl } from '../model/buckets/acl-request.ts';
import { isPublicObject } from '../model/buckets/public-object.ts';
import { requireObject, tagsOf } from '../model/stored-object.ts';
import { operation } from '../operation.ts';
import { requestedVersion, versionReply } from './shared/object-read.ts';

interface Input {
  readonly asked: RequestedAcl;
  readonly version: string | undefined;
}

/**
 * S3 API reference, "PutObjectAcl". It changes nothing, because it accepts only an ACL that grants no new
 * access.
 */
export const putObjectAcl = operation<Input>('PutObjectAcl', {
  method: 'PUT',
  on: 'object',
  marker: ['acl'],
  versionAction: 's3:PutObjectVersionAcl',
  readOnly: false,
  body: 'document',
  headers: { 'x-amz-': 'any' },
  query: ['versionId'],
  decode: (request) => ({
    asked: requestedAcl(request.head, request.body),
    version: requestedVersion(request),
  }),
  async run({ asked, version }, { key, bucket: found }, call, s3) {
    const bucket = assertDefined(found, 'bucket');
    const isRedundant =
      asked.canned === 'public-read' &&
      version === undefined &&
      (await isPublicObject(bucket, key, await tagsOf(bucket, { key }, s3), call, s3));
    if (!isRedundant) await checkPutAcl(asked, bucket.value, s3.rows);
    const { value } = await requireObject(bucket, { key, version }, s3);
    return { headers: versionReply(bucket, value) };
  },
});
