import type { HttpHead } from '../../../core/http-head.ts';
import { assertDefined } from '../../../core/ids.ts';
import { parseXml } from '../../../platform/api/rest-xml/xml.ts';
import { checkDocument, checksumHeaders } from '../model/checks.ts';
import { bucketTable } from '../model/rows.ts';
import { bucketTagLimit, parseTagging, type Tags } from '../model/tags.ts';
import { operation } from '../operation.ts';

interface Input {
  readonly head: HttpHead;
  readonly body: Buffer;
  readonly tags: Tags;
}

/** S3 API reference, "PutBucketTagging". */
export const putBucketTagging = operation<Input>({
  name: 'PutBucketTagging',
  method: 'PUT',
  on: 'bucket',
  marker: ['tagging'],
  action: 's3:PutBucketTagging',
  readOnly: false,
  body: 'document',
  headers: checksumHeaders,
  decode: ({ head, body }) => ({ head, body, tags: parseTagging(parseXml(body, 'Tagging'), bucketTagLimit) }),
  bucketTags: ({ tags }) => tags,
  audit: ({ tags }) => ({ tagging: { ...tags } }),
  async run({ head, body, tags }, { bucket }, call) {
    checkDocument(head, body, 'required');
    const stored = assertDefined(bucket, 'bucket');
    await call.commit(bucketTable.update(stored, { ...stored.value, tags }));
    return { status: 204 };
  },
});
