import { assertDefined } from '@lockholm/base/ids';
import { RestXmlError } from '@lockholm/platform/api/rest-xml/error';
import { operation } from '../operation.ts';

/** S3 API reference, "GetObjectLockConfiguration". */
export const getObjectLockConfiguration = operation('GetObjectLockConfiguration', {
  method: 'GET',
  on: 'bucket',
  marker: ['object-lock'],
  action: 's3:GetBucketObjectLockConfiguration',
  readOnly: true,
  decode: () => null,
  run(_, target) {
    const { id, value } = assertDefined(target.bucket, 'bucket');
    if (value.lock === undefined)
      throw new RestXmlError(
        404,
        'ObjectLockConfigurationNotFoundError',
        'Object Lock configuration does not exist for this bucket',
        { elements: { BucketName: id } },
      );
    const { default: byDefault } = value.lock;
    const rule = byDefault && {
      Mode: byDefault.mode,
      ...(byDefault.days !== undefined && { Days: String(byDefault.days) }),
      ...(byDefault.years !== undefined && { Years: String(byDefault.years) }),
    };
    return {
      xml: [
        'ObjectLockConfiguration',
        { ObjectLockEnabled: 'Enabled', ...(rule && { Rule: { DefaultRetention: rule } }) },
      ],
    };
  },
});
