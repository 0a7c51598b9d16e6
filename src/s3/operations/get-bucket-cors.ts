import { assertDefined } from '@lockholm/base/ids';
import { noSuchCors } from '../errors.ts';
import { corsXml } from '../model/buckets/cors.ts';
import { operation } from '../operation.ts';

/** S3 API reference, "GetBucketCors". */
export const getBucketCors = operation('GetBucketCors', {
  method: 'GET',
  on: 'bucket',
  marker: ['cors'],
  action: 's3:GetBucketCORS',
  readOnly: true,
  decode: () => null,
  run(_, { bucket }) {
    const { id, value } = assertDefined(bucket, 'bucket');
    if (value.cors === undefined) throw noSuchCors(id);
    return { xml: ['CORSConfiguration', corsXml(value.cors)] };
  },
});
