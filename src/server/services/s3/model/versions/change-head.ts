import { takeRandom } from '../../../../../base/crypto/random-pool.ts';
import type { ObjectHead } from '../../envelope/bucket-key.ts';
import type { ObjectName } from '../names.ts';
import { bindingOf, type ObjectRow, type StoredBucket, type StoredObject } from '../rows.ts';
import type { S3, S3Call } from '../s3.ts';
import { bucketKeyOf, openHead } from '../stored-object.ts';
import { changeObject } from './version-change.ts';

const ID_SIZE = 16;

/**
 * Updates the head of an object. A derived key may seal only one head, so the new head gets a new random id.
 */
export function changeHead(
  bucket: StoredBucket,
  name: ObjectName,
  changed: Partial<ObjectHead>,
  call: S3Call,
  s3: S3,
): Promise<ObjectRow> {
  const change = async (object: StoredObject): Promise<ObjectRow> => {
    const { head } = await openHead(bucket, name.key, object, s3);
    const headId = takeRandom(ID_SIZE).toString('hex');
    const bucketKey = await bucketKeyOf(bucket, s3);
    const sealed = bucketKey.sealHead(bindingOf(bucket.id, name.key, headId), { ...head, ...changed });
    return { ...object.value, head: sealed.toString('base64'), headId };
  };
  return changeObject(bucket, name, change, call, s3);
}
