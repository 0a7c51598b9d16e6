import { uploadTable } from '../model/multipart/upload-rows.ts';
import { dropParts, requireUpload } from '../model/multipart/uploads.ts';
import { operation } from '../operation.ts';

/**
 * S3 API reference, "AbortMultipartUpload". If a part is still being uploaded, its UploadPart call fails once
 * the whole body has arrived.
 */
export const abortMultipartUpload = operation<string>('AbortMultipartUpload', {
  method: 'DELETE',
  on: 'object',
  marker: ['uploadId'],
  readOnly: false,
  decode: ({ query }) => query.get('uploadId') ?? '',
  audit: (uploadId) => ({ uploadId }),
  async run(id, target, call, s3) {
    const upload = await requireUpload(target, id, s3.rows);
    await call.commit(uploadTable.delete(upload));
    s3.reclaimer.runInBackground(() => dropParts(upload.id, s3));
    return { status: 204 };
  },
});
