import { assertDefined } from '@lockholm/base/ids';
import { hasRows } from '@lockholm/platform/database/scan-all';
import { joinChanges } from '@lockholm/platform/database/table';
import { bucketNotCounted, bucketNotEmpty } from '../errors.ts';
import { scheduleDropMarks } from '../model/migration/copy-marks.ts';
import { dropUploadsOfDeletedBucket, UPLOADS_PER_COMMIT } from '../model/multipart/deleted-buckets.ts';
import { uploadTable } from '../model/multipart/upload-rows.ts';
import { dropParts } from '../model/multipart/uploads.ts';
import { bucketByAccountRowId, bucketsByAccount, bucketTable } from '../model/rows.ts';
import { readTallies } from '../model/tallies.ts';
import { contentTables, versionTable } from '../model/versions/version-rows.ts';
import { operation } from '../operation.ts';

/** S3 API reference, "DeleteBucket". Incomplete uploads are deleted with the bucket. */
export const deleteBucket = operation('DeleteBucket', {
  method: 'DELETE',
  on: 'bucket',
  readOnly: false,
  needsAllRows: true,
  decode: () => null,
  async run(_, { name, bucket: found }, call, { rows, keys, content, reclaimer }) {
    const bucket = assertDefined(found, 'bucket');
    const prefix = `${name}/`;
    for (const table of contentTables)
      if (await hasRows(rows, table, prefix)) throw bucketNotEmpty(name, table === versionTable);
    // The bucket's encryption key is deleted with it, which would make an object that is hidden by database
    // damage unrecoverable. So the bucket's object counters (tallies) must also show that it is empty.
    const tallies = await rows.tallies(name);
    // Refuse while the tallies are being rebuilt, and so are missing. A bucket that was deleted concurrently
    // has no tallies either, but the commit reports that case as a conflict.
    if (tallies === undefined && (await rows.get(bucketTable, name))?.mac === bucket.mac)
      throw bucketNotCounted(name);
    const tallied = readTallies(tallies ?? []);
    // `tallied` is undefined if a database row is unreadable. That row may be an object.
    if (tallied === undefined || tallied.versions.some(({ count }) => count > 0))
      throw bucketNotEmpty(name, false);
    const stillEmpty = contentTables.map((table) => table.expectEmpty({ prefix }));
    const uploads = await rows.scan(uploadTable, prefix, { limit: UPLOADS_PER_COMMIT });
    const hasMore = uploads.length === UPLOADS_PER_COMMIT;
    // Schedule the removal of a migration's records of which versions it has copied.
    const marks = await scheduleDropMarks(rows, bucket, call.time);
    const deletion = call.commit(
      joinChanges(
        bucketsByAccount.deleteWith(
          bucketTable.delete(bucket),
          bucketByAccountRowId(bucket.value.account, name),
        ),
        uploads.map(uploadTable.delete),
        stillEmpty,
        marks,
        hasMore ? {} : uploadTable.expectEmpty({ prefix }),
      ),
    );
    // Keep the bucket's key in memory until no running backup needs it.
    void reclaimer.retainBucket(bucket, deletion).then(() => keys.release(bucket.value.key));
    await deletion;
    reclaimer.runInBackground(async (unpinned) => {
      const parts = { rows: unpinned, content };
      for (const { id } of uploads) await dropParts(id, parts);
      if (hasMore) await dropUploadsOfDeletedBucket(name, parts, () => reclaimer.checkOpen());
    });
    return { status: 204 };
  },
});
