/**
 * Adds and removes individual bucket tags. TagResource, UntagResource and the Resource Groups Tagging API
 * share this code.
 */

import { assertDefined } from '@lockholm/base/ids';
import { bucketTable } from '../model/rows.ts';
import { bucketTagLimit, checkTags, type Tags } from '../model/tags.ts';
import { operation, type S3Operation } from '../operation.ts';

export interface TagChange {
  readonly put: Tags;
  readonly remove: readonly string[];
}

/** The common part of the operations that set or remove some tags, and keep the rest. */
export const tagChange: Omit<S3Operation<TagChange>, 'name' | 'action' | 'method' | 'on' | 'decode'> = {
  readOnly: false,
  bucketTags: ({ put }) => put,
  removedBucketTags: ({ remove }) => remove,
  audit: ({ put, remove }) => ({ tagging: { ...put }, removedTagKeys: [...remove] }),
  async run({ put, remove }, { bucket }, call) {
    const stored = assertDefined(bucket, 'bucket');
    const { tags: present = {}, ...rest } = stored.value;
    const kept = Object.entries(present).filter(([key]) => !remove.includes(key) && !Object.hasOwn(put, key));
    const tags = checkTags([...kept, ...Object.entries(put)], bucketTagLimit);
    const changed = Object.keys(tags).length === 0 ? rest : { ...rest, tags };
    await call.commit(bucketTable.update(stored, changed));
    return { status: 204 };
  },
};

/**
 * The operation that the tagging API calls. No S3 request selects it, so it is not in the operation table.
 */
export const changeBucketTags = operation<TagChange>('PutBucketTagging', {
  ...tagChange,
  method: 'PUT',
  on: 'bucket',
  decode: () => ({ put: {}, remove: [] }),
});
