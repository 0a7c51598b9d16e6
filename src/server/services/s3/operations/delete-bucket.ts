import { assertDefined } from '../../../../base/ids.ts';
import { joinChanges } from '../../../platform/database/table.ts';
import { bucketNotEmpty } from '../errors.ts';
import { uploadTable } from '../model/multipart/upload-rows.ts';
import { dropParts } from '../model/multipart/uploads.ts';
import { bucketByAccountRowId, bucketsByAccount, bucketTable } from '../model/rows.ts';
import { contentTables, versionTable } from '../model/versions/version-rows.ts';
import { operation } from '../operation.ts';

/** A bucket with more uploads loses them in several commits, so that none holds up other changes. */
const UPLOADS_PER_COMMIT = 500;

/** S3 API reference, "DeleteBucket". Incomplete uploads are deleted with the bucket. */
export const deleteBucket = operation('DeleteBucket', {
  method: 'DELETE',
  on: 'bucket',
  readOnly: false,
  decode: () => null,
  async run(_, { name, bucket: found }, call, { rows, keys, content, reclaimer }) {
    const bucket = assertDefined(found, 'bucket');
    const prefix = `${name}/`;
    for (const table of contentTables) {
      const [object] = await rows.scan(table, prefix, { limit: 1 });
      if (object !== undefined) throw bucketNotEmpty(name, table === versionTable);
    }
    const stillEmpty = contentTables.map((table) => table.expectEmpty({ prefix }));
    const nextUploads = () => rows.scan(uploadTable, prefix, { limit: UPLOADS_PER_COMMIT });
    let uploads = await nextUploads();
    for (; uploads.length === UPLOADS_PER_COMMIT; uploads = await nextUploads()) {
      await rows.commit(joinChanges(bucketTable.expect(bucket), stillEmpty, uploads.map(uploadTable.delete)));
      for (const { id } of uploads) await dropParts(id, { rows, content });
    }
    const deletion = call.commit(
      joinChanges(
        bucketsByAccount.deleteWith(
          bucketTable.delete(bucket),
          bucketByAccountRowId(bucket.value.account, name),
        ),
        uploads.map(uploadTable.delete),
        stillEmpty,
        uploadTable.expectEmpty({ prefix }),
      ),
    );
    void reclaimer.retainBucket(bucket, deletion).then(() => keys.release(bucket.value.key));
    await deletion;
    reclaimer.runInBackground(async () => {
      for (const { id } of uploads) await dropParts(id, { rows, content });
    });
    return { status: 204 };
  },
});
