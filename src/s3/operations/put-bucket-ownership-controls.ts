import type { HttpHead } from '@lockholm/base/net/http-head';
import { malformedXml, parseXml } from '@lockholm/platform/api/rest-xml/xml';
import { checkDocument, checksumHeaders } from '../model/body-checksums.ts';
import { isOwnership } from '../model/buckets/acl.ts';
import { changeBucket } from '../model/buckets/change-bucket.ts';
import type { Ownership } from '../model/rows.ts';
import { operation } from '../operation.ts';

interface Input {
  readonly head: HttpHead;
  readonly body: Buffer;
  readonly ownership: Ownership;
}

/** S3 API reference, "PutBucketOwnershipControls". */
export const putBucketOwnershipControls = operation<Input>('PutBucketOwnershipControls', {
  method: 'PUT',
  on: 'bucket',
  marker: ['ownershipControls'],
  readOnly: false,
  body: 'document',
  headers: checksumHeaders,
  decode({ head, body }) {
    const rule = parseXml(body, 'OwnershipControls').only('Rule').one('Rule')?.only('ObjectOwnership');
    const ownership = rule?.one('ObjectOwnership')?.token;
    if (!isOwnership(ownership)) throw malformedXml();
    return { head, body, ownership };
  },
  async run({ head, body, ownership }, target, call) {
    checkDocument(head, body, 'required');
    await changeBucket(target, { ownership }, call);
    return {};
  },
});
