import { assertDefined } from '@lockholm/base/ids';
import { noSuchOwnershipControls } from '../errors.ts';
import { DEFAULT_OWNERSHIP } from '../model/buckets/acl.ts';
import { operation } from '../operation.ts';

/** S3 API reference, "GetBucketOwnershipControls". */
export const getBucketOwnershipControls = operation('GetBucketOwnershipControls', {
  method: 'GET',
  on: 'bucket',
  marker: ['ownershipControls'],
  readOnly: true,
  decode: () => null,
  run(_, { bucket }) {
    const { id, value } = assertDefined(bucket, 'bucket');
    const { ownership = DEFAULT_OWNERSHIP } = value;
    if (ownership === null) throw noSuchOwnershipControls(id);
    return { xml: ['OwnershipControls', { Rule: { ObjectOwnership: ownership } }] };
  },
});
