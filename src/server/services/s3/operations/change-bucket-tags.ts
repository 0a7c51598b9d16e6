import { assertDefined } from '../../../../base/ids.ts';
import { bucketTable } from '../model/rows.ts';
import { bucketTagLimit, checkTags, type Tags } from '../model/tags.ts';
import { operation, type S3Operation } from '../operation.ts';

export interface TagChange {
  readonly put: Tags;
  readonly remove: readonly string[];
}

/** Sets and removes single tags and keeps the rest. */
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

/** The tagging API runs this. S3 has no such request, so it is not in the operation table. */
export const changeBucketTags = operation<TagChange>('PutBucketTagging', {
  ...tagChange,
  method: 'PUT',
  on: 'bucket',
  decode: () => ({ put: {}, remove: [] }),
});
