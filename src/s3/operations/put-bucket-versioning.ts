import { assertDefined } from '@lockholm/base/ids';
import type { HttpHead } from '@lockholm/base/net/http-head';
import { RestXmlError } from '@lockholm/platform/api/rest-xml/error';
import { malformedXml, parseXml } from '@lockholm/platform/api/rest-xml/xml';
import { invalidBucketState, notImplemented } from '../errors.ts';
import { checkDocument, checksumHeaders } from '../model/body-checksums.ts';
import { changeBucket } from '../model/buckets/change-bucket.ts';
import type { BucketRow } from '../model/rows.ts';
import { operation } from '../operation.ts';

interface Input {
  readonly head: HttpHead;
  readonly body: Buffer;
  readonly status: NonNullable<BucketRow['versioning']>;
  readonly hasMfaDelete: boolean;
}

/**
 * S3 API reference, "PutBucketVersioning". A concurrent write cannot commit under the previous setting,
 * because its commit is conditional on the bucket's database row.
 */
export const putBucketVersioning = operation<Input>('PutBucketVersioning', {
  method: 'PUT',
  on: 'bucket',
  marker: ['versioning'],
  readOnly: false,
  body: 'document',
  headers: checksumHeaders,
  decode({ head, body }) {
    const document = parseXml(body, 'VersioningConfiguration').only('Status', 'MfaDelete', 'MFADelete');
    const mfa = document.one('MfaDelete') ?? document.one('MFADelete');
    if (mfa !== undefined && mfa.token !== 'Disabled') throw notImplemented('MfaDelete other than Disabled');
    const status = document.one('Status')?.token;
    if (status === undefined)
      throw new RestXmlError(
        400,
        'IllegalVersioningConfigurationException',
        'The Versioning element must be specified',
      );
    if (status !== 'Enabled' && status !== 'Suspended') throw malformedXml();
    return { head, body, status, hasMfaDelete: mfa !== undefined };
  },
  audit: ({ status }) => ({ VersioningConfiguration: { Status: status } }),
  async run({ head, body, status, hasMfaDelete }, target, call) {
    checkDocument(head, body, 'required');
    const bucket = assertDefined(target.bucket, 'bucket');
    if (bucket.value.lock !== undefined && status !== 'Enabled')
      throw invalidBucketState(
        'An Object Lock configuration is present on this bucket, so the versioning state cannot be changed.',
      );
    await changeBucket(target, { versioning: status, ...(hasMfaDelete && { mfaDelete: 'Disabled' }) }, call);
    return {};
  },
});
