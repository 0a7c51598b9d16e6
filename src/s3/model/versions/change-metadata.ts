/**
 * Changes the encrypted metadata (`head`) of an existing object, such as its tags, without rewriting its
 * content.
 */

import { randomBytes } from '@lockholm/base/crypto/random';
import type { S3, S3Call } from '../../dependencies.ts';
import type { ObjectMetadata } from '../../envelope/bucket-key.ts';
import { bindingOf, type ObjectRow, type StoredBucket, type StoredObject } from '../rows.ts';
import { bucketKeyOf, openMetadata } from '../stored-object.ts';
import { changeObject, type VersionToChange } from './version-change.ts';

const ID_SIZE = 16;

/**
 * Encrypts new metadata for an existing object. The encryption key is derived from the bucket's key and an
 * id, and may be used only once. Each change therefore gets a new random id, `headId`.
 */
export async function sealChangedMetadata(
  bucket: StoredBucket,
  key: string,
  head: ObjectMetadata,
  s3: S3,
): Promise<Required<Pick<ObjectRow, 'head' | 'headId'>>> {
  const headId = randomBytes(ID_SIZE).toString('hex');
  const bucketKey = await bucketKeyOf(bucket, s3);
  return { head: bucketKey.sealMetadata(bindingOf(bucket.id, key, headId), head).toString('base64'), headId };
}

/**
 * Merges `changed` into an object's metadata, and commits the object's database row. Throws NoSuchKey,
 * NoSuchVersion, or MethodNotAllowed for a delete marker.
 */
export function changeMetadata(
  bucket: StoredBucket,
  name: VersionToChange,
  changed: Partial<ObjectMetadata>,
  call: S3Call,
  s3: S3,
): Promise<ObjectRow> {
  const change = async (object: StoredObject): Promise<ObjectRow> => {
    const { head } = await openMetadata(bucket, name.key, object, s3);
    return { ...object.value, ...(await sealChangedMetadata(bucket, name.key, { ...head, ...changed }, s3)) };
  };
  return changeObject(bucket, name, change, call, s3);
}
