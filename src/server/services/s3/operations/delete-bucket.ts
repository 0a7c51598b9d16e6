import { assertDefined } from '../../../../base/ids.ts';
import { hasRows } from '../../../platform/database/scan-all.ts';
import { joinChanges } from '../../../platform/database/table.ts';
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
  decode: () => null,
  async run(_, { name, bucket: found }, call, { rows, keys, content, reclaimer }) {
    const bucket = assertDefined(found, 'bucket');
    const prefix = `${name}/`;
    for (const table of contentTables)
      if (await hasRows(rows, table, prefix)) throw bucketNotEmpty(name, table === versionTable);
    // The bucket's encryption key is deleted with it, which would make an object that is hidden by database
    // damage unrecoverable. So the bucket's object counters (tallies) must also show that it is empty.
    const tallies = await rows.tallies(name);
    // A bucket that was deleted concurrently has no tallies either. The commit reports that conflict.
    if (tallies === undefined && (await rows.get(bucketTable, name))?.mac === bucket.mac)
      throw bucketNotCounted(name);
    const tallied = readTallies(tallies ?? []);
    // An unreadable row may be an object.
    if (tallied === undefined || tallied.versions.some(({ count }) => count > 0))
      throw bucketNotEmpty(name, false);
    const stillEmpty = contentTables.map((table) => table.expectEmpty({ prefix }));
    const uploads = await rows.scan(uploadTable, prefix, { limit: UPLOADS_PER_COMMIT });
    const hasMore = uploads.length === UPLOADS_PER_COMMIT;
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
