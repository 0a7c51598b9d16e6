import { assertDefined } from '@lockholm/base/ids';
import { useObject } from '../model/stored-object.ts';
import { taggingXml } from '../model/tags.ts';
import { operation } from '../operation.ts';
import { requestedVersion, versionReply } from './shared/object-read.ts';

/** S3 API reference, "GetObjectTagging". */
export const getObjectTagging = operation<string | undefined>('GetObjectTagging', {
  method: 'GET',
  on: 'object',
  marker: ['tagging'],
  versionAction: 's3:GetObjectVersionTagging',
  readOnly: true,
  query: ['versionId'],
  decode: requestedVersion,
  run(version, target, _, s3) {
    const bucket = assertDefined(target.bucket, 'bucket');
    return useObject(bucket, { key: target.key, version }, s3, ({ row, head }) => ({
      headers: versionReply(bucket, row.value),
      xml: ['Tagging', taggingXml(head.tags ?? {})],
    }));
  },
});
