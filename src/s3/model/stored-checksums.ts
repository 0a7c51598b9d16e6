/** Reads the checksums of a stored object and of its parts. */

import type { S3, S3Call, S3Target } from '../dependencies.ts';
import { NO_DATA } from '../envelope/content.ts';
import type { Checksum } from '../envelope/manifest.ts';
import { openPartSums, type PartList } from '../envelope/part-list.ts';
import { bindingOf, type StoredBucket } from './rows.ts';
import { type ObjectWithMetadata, openObject, openObjectKey, partListOf } from './stored-object.ts';

/**
 * The checksum of an object. For a multipart object, also the checksum of each part and the list of parts.
 */
export interface StoredChecksums {
  readonly checksum?: Checksum | undefined;
  readonly parts?: readonly string[];
  readonly list?: PartList;
}

/** Decrypts the checksums. Under SSE-KMS the caller needs permission to use the key, as on AWS. */
export async function readStoredChecksums(
  described: ObjectWithMetadata,
  bucket: StoredBucket,
  { key }: S3Target,
  call: S3Call,
  s3: S3,
): Promise<StoredChecksums> {
  const { row } = described;
  if (row.value.parts === undefined) {
    const content = await openObject(bucket, key, described, call, s3, NO_DATA);
    await content.close();
    return { checksum: content.manifest.checksum };
  }
  const list = await partListOf(bucket, key, row, s3);
  if (list.sums === undefined) return { list };
  const objectKey = await openObjectKey(bucket, key, described, call, s3);
  try {
    const { parts, ...checksum } = openPartSums(
      objectKey,
      bindingOf(bucket.id, key, row.value.generation),
      list.sums,
    );
    return { list, parts, checksum };
  } finally {
    objectKey.erase();
  }
}
