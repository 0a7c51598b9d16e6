/** Encrypts and stores one part of an upload, for UploadPart and UploadPartCopy. */

import { backupBytesOf } from '@lockholm/base/aws/bulk-work';
import { assertDefined } from '@lockholm/base/ids';
import { isRefusedCommit } from '@lockholm/platform/api/errors';
import { retryConflicts } from '@lockholm/platform/database/conflict';
import { joinChanges } from '@lockholm/platform/database/table';
import type { Algorithm } from '../../content/digests.ts';
import type { S3, S3Call, S3Target } from '../../dependencies.ts';
import type { ObjectKey } from '../../envelope/object-key.ts';
import { type PartMetadata, sealPartMetadata } from '../../envelope/part-list.ts';
import { type BodyChecks, digestsFor } from '../body-checksums.ts';
import { lostRaceError } from '../early-reply.ts';
import { bindingOf, type CopiedFrom } from '../rows.ts';
import { type Body, etagOf, reserveSpace, writeSealed } from '../writing/write.ts';
import { type PartRow, partTable, type StoredUpload, uploadTable } from './upload-rows.ts';
import { hasOwnMetadataKey, keptAlgorithm, ownMetadataKey, partRowId, requireUpload } from './uploads.ts';

export interface PartToPut {
  /** For UploadPartCopy: the keys and providers that the source's content has been exposed to. */
  readonly copied?: CopiedFrom;
  readonly upload: StoredUpload;
  readonly number: number;
  readonly payload: Body;
  readonly checks: BodyChecks;
}

/**
 * Resolves with the ETag and checksum for the response once the part is durable. The caller erases
 * `objectKey`.
 */
export async function putPart(
  { upload, number, payload, checks, copied }: PartToPut,
  objectKey: ObjectKey,
  { name, key, bucket }: S3Target,
  call: S3Call,
  s3: S3,
): Promise<PartMetadata> {
  const { wrap, checksum: asked } = upload.value;
  using reservation = await reserveSpace(assertDefined(bucket, 'bucket'), payload.length, s3);
  // As on S3, the ETag is the MD5 of the plaintext only under SSE-S3.
  const hasMd5Etag = wrap.by === 's3-root';
  // The unique name under which the part's content is stored.
  const generation = s3.content.newName();
  const binding = bindingOf(name, key, generation);
  const kept = keptAlgorithm(upload);
  const digests = digestsFor(checks, hasMd5Etag, kept);
  const body = { payload, checks, digests, generation, binding, reservation, ownFile: true };
  const { manifest, checksums, gmac } = await writeSealed(body, objectKey, s3);
  const etag = etagOf(hasMd5Etag ? 'AES256' : 'aws:kms', manifest);
  const withChecksum = (algorithm: Algorithm | undefined): PartMetadata => {
    const checksum = checksums.find((each) => each.algorithm === algorithm);
    return { ...(checksum && { checksum }), etag };
  };
  const metadataKey = hasOwnMetadataKey(upload)
    ? await ownMetadataKey(assertDefined(bucket, 'bucket'), key, upload, s3)
    : objectKey;
  const value: PartRow = {
    ...copied,
    generation,
    gmac,
    head: sealPartMetadata(metadataKey, binding, withChecksum(kept)),
    modified: call.time,
    size: manifest.size,
  };
  // Release the reservation first, because the commit adds the same bytes to the account's usage.
  reservation[Symbol.dispose]();
  try {
    await replacePart(value, upload, number, { name, key }, call, s3);
    s3.content.confirm(generation);
    s3.backupSpace.count(backupBytesOf(value.size));
  } catch (error) {
    // After any other error the commit may have succeeded, so the file is kept. If no row refers to it, the
    // server's next startup removes it.
    if (isRefusedCommit(error)) s3.content.remove([generation]);
    throw error;
  }
  return withChecksum(asked?.algorithm ?? checks.checksum?.algorithm);
}

/**
 * Commits a part's database row, replacing any part with the same number. Rejects with NoSuchUpload if the
 * upload has been completed or aborted in the meantime.
 */
async function replacePart(
  value: PartRow,
  upload: StoredUpload,
  number: number,
  target: Pick<S3Target, 'name' | 'key'>,
  call: S3Call,
  s3: S3,
): Promise<void> {
  const id = partRowId(upload.id, number);
  const old = await retryConflicts(async () => {
    const open = await requireUpload(target, upload.id.slice(-32), s3.rows);
    // If the upload's row has changed, a re-encryption has replaced the key that this part was encrypted
    // with. The error makes the client send the part again.
    if (open.mac !== upload.mac) throw lostRaceError();
    const stored = await s3.rows.get(partTable, id);
    const content = joinChanges(
      await s3.content.adopt(value.generation),
      s3.content.release(stored ? [stored.value.generation] : []),
    );
    await call.commit(joinChanges(uploadTable.expect(open), partTable.upsert(id, stored, value), content));
    return stored;
  });
  if (old !== undefined) s3.content.remove([old.value.generation]);
}
