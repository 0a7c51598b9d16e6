/**
 * Lists and decrypts the contents of a bucket when an operator has to disclose them under a legal order. Each
 * object version is one item. Delete markers and unfinished uploads are not disclosed.
 */

import { ServiceError } from '@lockholm/base/errors';
import type {
  Disclosure,
  DisclosureItem,
  OrderAccess,
  Protection,
} from '@lockholm/platform/service/disclosure';
import { ItemDamaged, ItemGone } from '@lockholm/platform/service/disclosure';
import type { S3 } from '../dependencies.ts';
import { AlteredObject, MissingObject } from '../envelope/object-errors.ts';
import type { BucketRow, ObjectRow, StoredBucket } from '../model/rows.ts';
import { openObject, useObject } from '../model/stored-object.ts';
import { VersionReader } from '../model/versions/version-reader.ts';
import { isObject, NULL_VERSION } from '../model/versions/version-rows.ts';

/** These errors mean that the version was deleted, or that a delete marker took its place. */
const GONE = ['NoSuchVersion', 'MethodNotAllowed'];

/**
 * Returns a version's unique name. An overwrite reuses the version id `null`, so the name of such a version
 * includes the generation (the random content id) with which it was first written.
 */
const versionOf = ({ version, generation, firstGeneration = generation }: ObjectRow): string =>
  version ?? `${NULL_VERSION}-${firstGeneration}`;

/**
 * Returns which kind of key protects the object: a KMS key, the customer's key (SSE-C) or S3's own (SSE-S3).
 */
function protectionOf({ wrap }: ObjectRow): Protection {
  if (wrap.by === 'kms') return { by: 'kms', keyArn: wrap.keyArn, materialId: wrap.materialId };
  return { by: wrap.by === 'customer' ? 'customer' : 'service' };
}

export const bucketDisclosure: Disclosure<BucketRow, { readonly s3: S3 }> = {
  async *items(bucket, prefix, { s3 }) {
    const versions = await VersionReader.open(s3.rows, { bucket: bucket.id, prefix });
    for (let next = await versions.next(); next !== undefined; next = await versions.next()) {
      if (!isObject(next.row)) continue;
      const { value } = next.row;
      yield { name: next.key, version: versionOf(value), size: value.size, protection: protectionOf(value) };
    }
  },

  async *read(bucket, item, { dataKeys, call }, { s3 }) {
    try {
      yield* readVersion(bucket, item, call, { ...s3, keys: s3.keys.withDataKeys(dataKeys) });
    } catch (error) {
      if (error instanceof AlteredObject || error instanceof MissingObject) throw new ItemDamaged();
      throw error instanceof ServiceError && GONE.includes(error.code) ? new ItemGone() : error;
    }
  },
};

async function* readVersion(bucket: StoredBucket, item: DisclosureItem, call: OrderAccess['call'], s3: S3) {
  const version = item.version.startsWith(NULL_VERSION) ? NULL_VERSION : item.version;
  const content = await useObject(bucket, { key: item.name, version }, s3, (object) => {
    if (versionOf(object.row.value) !== item.version) throw new ItemGone();
    return openObject(bucket, item.name, object, call, s3);
  });
  try {
    const all = { start: 0, end: item.size };
    const whole = content.bytes(all);
    if (whole !== undefined) yield* whole;
    else for await (const batch of content.read(all)) yield* batch;
  } finally {
    await content.close();
  }
}
