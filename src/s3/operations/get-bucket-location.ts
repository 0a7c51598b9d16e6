import { assertDefined } from '@lockholm/base/ids';
import { operation } from '../operation.ts';

/** S3 API reference, "GetBucketLocation". The location constraint of us-east-1 is empty. */
export const getBucketLocation = operation('GetBucketLocation', {
  method: 'GET',
  on: 'bucket',
  marker: ['location'],
  readOnly: true,
  anyRegion: true,
  decode: () => null,
  run(_, { bucket }) {
    const { region, location = region } = assertDefined(bucket, 'bucket').value;
    return { xml: ['LocationConstraint', region === 'us-east-1' ? {} : { '#text': location }] };
  },
});
