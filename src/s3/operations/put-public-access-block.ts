import type { HttpHead } from '@lockholm/base/net/http-head';
import { checkDocument, checksumHeaders } from '../model/body-checksums.ts';
import { changeBucket } from '../model/buckets/change-bucket.ts';
import { parsePublicAccessBlock } from '../model/buckets/public-access.ts';
import type { PublicAccessBlock } from '../model/rows.ts';
import { operation } from '../operation.ts';

interface Input {
  readonly head: HttpHead;
  readonly body: Buffer;
  readonly block: PublicAccessBlock;
}

/** S3 API reference, "PutPublicAccessBlock". */
export const putPublicAccessBlock = operation<Input>('PutPublicAccessBlock', {
  method: 'PUT',
  on: 'bucket',
  marker: ['publicAccessBlock'],
  action: 's3:PutBucketPublicAccessBlock',
  readOnly: false,
  body: 'document',
  headers: checksumHeaders,
  decode: ({ head, body }) => ({ head, body, block: parsePublicAccessBlock(body) }),
  audit: ({ block }) => ({ PublicAccessBlockConfiguration: { ...block } }),
  async run({ head, body, block }, target, call) {
    checkDocument(head, body, 'required');
    await changeBucket(target, { publicAccessBlock: block }, call);
    return {};
  },
});
