/**
 * Removes the unfinished multipart uploads of a deleted bucket.
 *
 * A bucket can have more uploads than one commit should delete, and a DeleteBucket that fails must not lose
 * any. DeleteBucket therefore deletes the bucket together with the first page of uploads, and the rest are
 * deleted afterwards. In the meantime, no request can reach them, because their bucket does not exist. The
 * bucket's name can be reused only after they are gone.
 */

import { isConflict } from '@lockholm/platform/database/conflict';
import { ignoreDamage, isDamaged } from '@lockholm/platform/database/damage';
import { getPastDamage } from '@lockholm/platform/database/scan-all';
import { discardDamaged, joinChanges } from '@lockholm/platform/database/table';
import { bucketTable } from '../rows.ts';
import { uploadTable } from './upload-rows.ts';
import { type DropParts, dropParts } from './uploads.ts';

/** A commit deletes at most this many uploads, so that it does not hold up other changes. */
export const UPLOADS_PER_COMMIT = 500;

/**
 * Deletes the uploads of the deleted bucket `name`, and their parts. It stops if a bucket with that name
 * exists. `checkOpen` throws if the server is shutting down.
 */
export async function dropUploadsOfDeletedBucket(
  name: string,
  parts: DropParts,
  checkOpen?: () => void,
): Promise<void> {
  const { rows } = parts;
  while ((await getPastDamage(rows, bucketTable, name)) === undefined) {
    checkOpen?.();
    const uploads = await rows.scanPastDamage(uploadTable, `${name}/`, { limit: UPLOADS_PER_COMMIT });
    if (uploads.length === 0) return;
    const deletions = uploads.map((row) =>
      isDamaged(row) ? discardDamaged(uploadTable, row) : uploadTable.delete(row),
    );
    try {
      await rows.commit(joinChanges(bucketTable.expectAbsent(name), deletions));
    } catch (error) {
      // Another call has deleted these uploads, and may have created the bucket since.
      if (isConflict(error)) continue;
      throw error;
    }
    for (const { id } of uploads) await dropParts(id, parts);
  }
}

/**
 * Deletes the uploads of all deleted buckets, to finish cleanups that were interrupted. The scan reads only
 * one upload of each existing bucket.
 */
export async function dropUploadsOfDeletedBuckets(parts: DropParts, checkOpen?: () => void): Promise<void> {
  for (let after = ''; ; ) {
    checkOpen?.();
    const [upload] = await parts.rows.scanPastDamage(uploadTable, '', {
      limit: 1,
      ...(after !== '' && { after }),
    });
    if (upload === undefined) return;
    const name = upload.id.slice(0, upload.id.indexOf('/'));
    await dropUploadsOfDeletedBucket(name, parts, checkOpen).catch(ignoreDamage);
    // Skip to the next bucket: `0` is the character after `/`. The id of a damaged row may have no slash.
    after = isDamaged(upload) ? upload.id : `${name}0`;
  }
}
