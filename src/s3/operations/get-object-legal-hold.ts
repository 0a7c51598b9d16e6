import { assertDefined } from '@lockholm/base/ids';
import { noSuchObjectLock } from '../errors.ts';
import { missingLockConfiguration } from '../model/lock.ts';
import { requireObject } from '../model/stored-object.ts';
import { operation } from '../operation.ts';
import { requestedVersion } from './shared/object-read.ts';

/** S3 API reference, "GetObjectLegalHold". */
export const getObjectLegalHold = operation<string | undefined>('GetObjectLegalHold', {
  method: 'GET',
  on: 'object',
  marker: ['legal-hold'],
  readOnly: true,
  query: ['versionId'],
  decode: requestedVersion,
  async run(version, { key, bucket: found }, _call, s3) {
    const bucket = assertDefined(found, 'bucket');
    if (bucket.value.lock === undefined) throw missingLockConfiguration();
    const { value } = await requireObject(bucket, { key, version }, s3);
    const hold = value.lock?.hold;
    if (hold === undefined) throw noSuchObjectLock(key);
    return { xml: ['LegalHold', { Status: hold ? 'ON' : 'OFF' }] };
  },
});
