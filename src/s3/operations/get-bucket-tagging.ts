import { assertDefined } from '@lockholm/base/ids';
import { noSuchTagSet } from '../errors.ts';
import { taggingXml } from '../model/tags.ts';
import { operation } from '../operation.ts';

/** S3 API reference, "GetBucketTagging". */
export const getBucketTagging = operation('GetBucketTagging', {
  method: 'GET',
  on: 'bucket',
  marker: ['tagging'],
  readOnly: true,
  decode: () => null,
  run(_, { bucket }) {
    const { id, value } = assertDefined(bucket, 'bucket');
    if (value.tags === undefined || Object.keys(value.tags).length === 0) throw noSuchTagSet(id);
    return { xml: ['Tagging', taggingXml(value.tags)] };
  },
});
