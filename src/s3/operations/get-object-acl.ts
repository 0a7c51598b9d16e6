import { assertDefined } from '@lockholm/base/ids';
import { ownersAcl } from '../model/buckets/acl.ts';
import { useObject } from '../model/stored-object.ts';
import { operation } from '../operation.ts';
import { requestedVersion, versionReply } from './shared/object-read.ts';

interface Input {
  readonly version: string | undefined;
}

/** S3 API reference, "GetObjectAcl". */
export const getObjectAcl = operation<Input>('GetObjectAcl', {
  method: 'GET',
  on: 'object',
  marker: ['acl'],
  versionAction: 's3:GetObjectVersionAcl',
  readOnly: true,
  query: ['versionId'],
  decode: (request) => ({ version: requestedVersion(request) }),
  run({ version }, { key, bucket: found }, _call, s3) {
    const bucket = assertDefined(found, 'bucket');
    return useObject(bucket, { key, version }, s3, async ({ row }) => ({
      headers: versionReply(bucket, row.value),
      xml: ['AccessControlPolicy', ownersAcl(bucket.value)],
    }));
  },
});
