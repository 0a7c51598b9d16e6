import { malformedXml, parseXml } from '@lockholm/platform/api/rest-xml/xml';
import { bucketTagLimit, parseTagList } from '../model/tags.ts';
import { operation } from '../operation.ts';
import { type TagChange, tagChange } from './change-bucket-tags.ts';
import { accountOperation, RESOURCE_TAGS } from './shared/account-operation.ts';

/** S3 Control API reference, "TagResource". The bucket keeps its other tags. */
export const tagResource = operation<TagChange>('TagResource', {
  ...tagChange,
  method: 'POST',
  ...accountOperation(RESOURCE_TAGS),
  body: 'document',
  decode({ body }) {
    const tags = parseXml(body, 'TagResourceRequest').only('Tags').one('Tags');
    if (tags === undefined) throw malformedXml();
    return { put: parseTagList(tags.only('Tag').all('Tag'), bucketTagLimit), remove: [] };
  },
});
