import { assertDefined } from '@lockholm/base/ids';
import { noSuchLifecycle } from '../errors.ts';
import { lifecycleXml, MINIMUM_SIZE } from '../model/lifecycle/lifecycle.ts';
import { operation } from '../operation.ts';

/** S3 API reference, "GetBucketLifecycleConfiguration". */
export const getBucketLifecycleConfiguration = operation('GetBucketLifecycleConfiguration', {
  method: 'GET',
  on: 'bucket',
  marker: ['lifecycle'],
  action: 's3:GetLifecycleConfiguration',
  readOnly: true,
  decode: () => null,
  run(_, { bucket }) {
    const { id, value } = assertDefined(bucket, 'bucket');
    if (value.lifecycle === undefined) throw noSuchLifecycle(id);
    const { rules, minimumSize } = value.lifecycle;
    return { headers: [MINIMUM_SIZE, minimumSize], xml: ['LifecycleConfiguration', lifecycleXml(rules)] };
  },
});
