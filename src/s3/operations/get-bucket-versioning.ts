import { assertDefined } from '@lockholm/base/ids';
import { operation } from '../operation.ts';

/** S3 API reference, "GetBucketVersioning": empty if versioning was never enabled. */
export const getBucketVersioning = operation('GetBucketVersioning', {
  method: 'GET',
  on: 'bucket',
  marker: ['versioning'],
  readOnly: true,
  decode: () => null,
  run(_, target) {
    const { versioning, mfaDelete } = assertDefined(target.bucket, 'bucket').value;
    return { xml: ['VersioningConfiguration', { Status: versioning, MfaDelete: mfaDelete }] };
  },
});
