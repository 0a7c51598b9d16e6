import { assertDefined } from '@lockholm/base/ids';
import { noSuchObjectLock } from '../errors.ts';
import { missingLockConfiguration } from '../model/lock.ts';
import { requireObject } from '../model/stored-object.ts';
import { operation } from '../operation.ts';
import { requestedVersion } from './shared/object-read.ts';

/** S3 API reference, "GetObjectRetention". */
export const getObjectRetention = operation<string | undefined>('GetObjectRetention', {
  method: 'GET',
  on: 'object',
  marker: ['retention'],
  readOnly: true,
  query: ['versionId'],
  decode: requestedVersion,
  async run(version, { key, bucket: found }, _call, s3) {
    const bucket = assertDefined(found, 'bucket');
    if (bucket.value.lock === undefined) throw missingLockConfiguration();
    const { value } = await requireObject(bucket, { key, version }, s3);
    const retention = value.lock?.retention;
    if (retention === undefined) throw noSuchObjectLock(key);
    const RetainUntilDate = new Date(retention.until).toISOString();
    return { xml: ['Retention', { Mode: retention.mode, RetainUntilDate }] };
  },
});
