import type { HttpHead } from '@lockholm/base/net/http-head';
import { parseXml } from '@lockholm/platform/api/rest-xml/xml';
import { checkDocument, checksumHeaders } from '../model/body-checksums.ts';
import { changeBucket } from '../model/buckets/change-bucket.ts';
import { bucketTagLimit, parseTagging, type Tags } from '../model/tags.ts';
import { operation } from '../operation.ts';

interface Input {
  readonly head: HttpHead;
  readonly body: Buffer;
  readonly tags: Tags;
}

/** S3 API reference, "PutBucketTagging". */
export const putBucketTagging = operation<Input>('PutBucketTagging', {
  method: 'PUT',
  on: 'bucket',
  marker: ['tagging'],
  readOnly: false,
  body: 'document',
  headers: checksumHeaders,
  decode: ({ head, body }) => ({ head, body, tags: parseTagging(parseXml(body, 'Tagging'), bucketTagLimit) }),
  bucketTags: ({ tags }) => tags,
  audit: ({ tags }) => ({ tagging: { ...tags } }),
  async run({ head, body, tags }, target, call) {
    checkDocument(head, body, 'required');
    await changeBucket(target, { tags }, call);
    return { status: 204 };
  },
});
