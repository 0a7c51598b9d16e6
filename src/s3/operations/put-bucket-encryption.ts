import type { HttpHead } from '@lockholm/base/net/http-head';
import { parseXml } from '@lockholm/platform/api/rest-xml/xml';
import { checkDocument, checksumHeaders } from '../model/body-checksums.ts';
import { changeBucket } from '../model/buckets/change-bucket.ts';
import { parseBucketEncryption } from '../model/encryption.ts';
import type { BucketEncryption } from '../model/rows.ts';
import { operation } from '../operation.ts';

interface Input {
  readonly head: HttpHead;
  readonly body: Buffer;
  readonly encryption: BucketEncryption;
}

/** S3 API reference, "PutBucketEncryption". */
export const putBucketEncryption = operation<Input>('PutBucketEncryption', {
  method: 'PUT',
  on: 'bucket',
  marker: ['encryption'],
  action: 's3:PutEncryptionConfiguration',
  readOnly: false,
  body: 'document',
  headers: checksumHeaders,
  decode: ({ head, body }) => ({
    head,
    body,
    encryption: parseBucketEncryption(parseXml(body, 'ServerSideEncryptionConfiguration')),
  }),
  audit: ({ encryption }) => ({ encryption: { ...encryption } }),
  async run({ head, body, encryption }, target, call) {
    checkDocument(head, body, 'required');
    await changeBucket(target, { encryption, hasDefaultEncryption: false }, call);
    return {};
  },
});
