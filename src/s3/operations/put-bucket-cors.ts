import type { HttpHead } from '@lockholm/base/net/http-head';
import { parseXml } from '@lockholm/platform/api/rest-xml/xml';
import { checkDocument, checksumHeaders } from '../model/body-checksums.ts';
import { changeBucket } from '../model/buckets/change-bucket.ts';
import { type CorsRule, parseCors } from '../model/buckets/cors.ts';
import { operation } from '../operation.ts';

interface Input {
  readonly head: HttpHead;
  readonly body: Buffer;
  readonly cors: readonly CorsRule[];
}

/** S3 API reference, "PutBucketCors". */
export const putBucketCors = operation<Input>('PutBucketCors', {
  method: 'PUT',
  on: 'bucket',
  marker: ['cors'],
  action: 's3:PutBucketCORS',
  readOnly: false,
  body: 'document',
  headers: checksumHeaders,
  decode: ({ head, body }) => ({ head, body, cors: parseCors(parseXml(body, 'CORSConfiguration')) }),
  audit: ({ cors }) => ({ corsConfiguration: { rules: cors.length } }),
  async run({ head, body, cors }, target, call) {
    checkDocument(head, body, 'required');
    await changeBucket(target, { cors }, call);
    return {};
  },
});
