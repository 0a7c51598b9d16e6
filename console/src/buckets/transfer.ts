/** Uploads files to a bucket and downloads objects. Their content is never rendered in the page. */
import { hasCode } from '../api/error.ts';
import { childText, type S3Request, s3, sendToS3 } from '../api/s3.ts';
import { saveFile } from '../components/save-file.ts';

interface ObjectName {
  readonly bucket: string;
  readonly key: string;
}

export interface Transfer {
  readonly region: string;
  readonly signal: AbortSignal;
  /** Receives the fraction that is done, from 0 to 1. */
  readonly onProgress: (share: number) => void;
}

const PART_BYTES = 8 * 1024 ** 2;
const MAX_PARTS = 10_000;
/** The largest download. The browser buffers the whole object before it saves the file. */
export const MAX_DOWNLOAD_BYTES = 1024 ** 3;

/**
 * Stores a file with the bucket's default encryption. Unless `mayReplace` is set, it rejects if the object
 * exists.
 */
export async function upload(
  object: ObjectName,
  file: Blob,
  mayReplace: boolean,
  transfer: Transfer,
): Promise<void> {
  const type = { 'content-type': file.type || 'application/octet-stream' };
  const condition: S3Request['headers'] = mayReplace ? {} : { 'if-none-match': '*' };
  const exists = new Error('An object with this name exists already.');
  // For a multipart upload, check first whether the object exists, because S3 checks the condition only after
  // the last part. HEAD needs read permission, so ignore its failure.
  if (
    !mayReplace &&
    file.size > PART_BYTES &&
    (await s3({ ...object, method: 'HEAD' }, transfer).catch(() => false))
  )
    throw exists;
  try {
    if (file.size > PART_BYTES) return await uploadParts(object, file, { type, condition }, transfer);
    const body = await file.arrayBuffer();
    await s3({ ...object, method: 'PUT', headers: { ...type, ...condition }, body }, transfer);
  } catch (error) {
    throw hasCode(error, 'PreconditionFailed') ? exists : error;
  }
}

/** Sends one part at a time. After a failure or a cancellation, it deletes those that were sent. */
async function uploadParts(
  object: ObjectName,
  file: Blob,
  { type, condition }: Record<'type' | 'condition', Readonly<Record<string, string>>>,
  transfer: Transfer,
): Promise<void> {
  // Options without the abort signal, for the calls that must complete even after a cancellation.
  const uncancelled = { region: transfer.region };
  const headers = { ...type, 'x-amz-checksum-algorithm': 'SHA256' };
  const { xml } = await s3({ ...object, method: 'POST', query: { uploads: '' }, headers }, uncancelled);
  const query = { uploadId: childText(xml, 'UploadId') ?? '' };
  const size = Math.max(PART_BYTES, Math.ceil(file.size / MAX_PARTS));
  const Part = [];
  try {
    for (let start = 0; start < file.size; start += size) {
      const partNumber = String(start / size + 1);
      const body = await file.slice(start, start + size).arrayBuffer();
      const sent = await s3({ ...object, method: 'PUT', query: { ...query, partNumber }, body }, transfer);
      Part.push({
        PartNumber: partNumber,
        ETag: sent.headers.get('etag') ?? '',
        ChecksumSHA256: sent.headers.get('x-amz-checksum-sha256') ?? '',
      });
      transfer.onProgress((start + body.byteLength) / file.size);
    }
    const body = ['CompleteMultipartUpload', { Part }] as const;
    await s3({ ...object, method: 'POST', query, headers: condition, body }, transfer);
  } catch (error) {
    await s3({ ...object, method: 'DELETE', query }, uncancelled).catch(() => undefined);
    throw error;
  }
}

/**
 * Saves an object, or one of its versions, as a file. If the transfer breaks off, it rejects and saves
 * nothing.
 */
export async function download(
  object: ObjectName,
  versionId: string | undefined,
  transfer: Transfer,
): Promise<void> {
  const { body, headers } = await sendToS3({ ...object, method: 'GET', query: { versionId } }, transfer);
  let received = 0;
  const counter = new TransformStream<Uint8Array, Uint8Array>({
    transform(chunk, output) {
      received += chunk.length;
      transfer.onProgress(received / Number(headers.get('content-length') ?? Infinity));
      output.enqueue(chunk);
    },
  });
  const content = await new Response(body?.pipeThrough(counter)).blob().catch((cause: unknown) => {
    throw new Error('The download was interrupted. Try again, or use the aws command.', { cause });
  });
  saveFile(object.key.split('/').at(-1) ?? '', content);
}
