import { assertDefined } from '@lockholm/base/ids';
import { changeMetadata } from '../model/versions/change-metadata.ts';
import { operation } from '../operation.ts';
import { requestedVersion, versionReply } from './shared/object-read.ts';

/** S3 API reference, "DeleteObjectTagging". */
export const deleteObjectTagging = operation<string | undefined>('DeleteObjectTagging', {
  method: 'DELETE',
  on: 'object',
  marker: ['tagging'],
  versionAction: 's3:DeleteObjectVersionTagging',
  readOnly: false,
  query: ['versionId'],
  decode: requestedVersion,
  async run(version, target, call, s3) {
    const bucket = assertDefined(target.bucket, 'bucket');
    const row = await changeMetadata(bucket, { key: target.key, version }, { tags: {} }, call, s3);
    return { status: 204, headers: versionReply(bucket, row) };
  },
});
