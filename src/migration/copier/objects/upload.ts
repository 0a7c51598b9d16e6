/**
 * Uploads the content of a copied object to the destination, in one request or in parts. Every upload has a
 * digest that the server verifies before it commits.
 */
import type { IncomingHttpHeaders } from 'node:http';
import { retryWhilePaused } from '@lockholm/base/aws/backup-pause';
import { BULK_HEADER } from '@lockholm/base/aws/bulk-work';
import { type Algorithm, newDigest } from '@lockholm/platform/api/rest-xml/checksums';
import { parseXml, writeXml, type XmlElement } from '@lockholm/platform/api/rest-xml/xml';
import type { Headers, OpenJob, WriteRequest } from './connection.ts';
import type { VersionAddress } from './details.ts';
import { Download } from './download.ts';
import { crcOf } from './headers.ts';

const MAX_PARTS = 10_000;
const PARALLEL_PARTS = 4;
/** Content up to this size is sent in one piece. */
export const SMALL_BYTES = 256 * 1024;

/** Sends a request once, and returns the headers and body of its reply. */
export function write({ destination, onPause }: OpenJob, request: WriteRequest) {
  // Mark the write as bulk, so that the server can pause it while its backup catches up.
  const isBulk = request.method === 'PUT' && onPause !== undefined;
  const headers = { ...request.headers, ...(isBulk && { [BULK_HEADER]: 'true' }) };
  return destination.call({ ...request, headers });
}

/**
 * Returns the body and headers of the request that uploads a download. `digest` is the header with the
 * source's own digest of the content.
 */
export async function payloadOf(download: Download, digest: Headers | undefined) {
  if (digest === undefined) return withTrailer(download, 'crc32');
  const { size } = download;
  return {
    headers: { ...digest, 'content-length': String(size), 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD' },
    body: size <= SMALL_BYTES ? Buffer.concat(await Array.fromAsync(download.chunks())) : download.chunks(),
  };
}

/** Frames the content as one chunk of `aws-chunked`, with its checksum in the trailer. */
function withTrailer(download: Download, algorithm: Algorithm) {
  const { size } = download;
  const name = `x-amz-checksum-${algorithm}`;
  const start = size === 0 ? '' : `${size.toString(16)}\r\n`;
  const end = (digest: Buffer) =>
    `${size === 0 ? '' : '\r\n'}0\r\n${name}:${digest.toString('base64')}\r\n\r\n`;
  async function* body(): AsyncGenerator<Buffer> {
    const digest = newDigest(algorithm);
    yield Buffer.from(start);
    for await (const chunk of download.chunks()) {
      digest.update(chunk);
      yield chunk;
    }
    yield Buffer.from(end(digest.digest()));
  }
  const headers = {
    'content-length': String(start.length + size + end(newDigest(algorithm).digest()).length),
    'x-amz-content-sha256': 'STREAMING-UNSIGNED-PAYLOAD-TRAILER',
    'x-amz-decoded-content-length': String(size),
    'x-amz-trailer': name,
  };
  return { headers, body: body() };
}

export interface MultipartCopy {
  readonly address: VersionAddress;
  readonly size: number;
  readonly partBytes: number;
  /** The headers of the source's reply. */
  readonly reply: IncomingHttpHeaders;
  /**
   * `described` has the object's metadata headers, and `stated` has the headers that identify its source
   * version.
   */
  readonly described: Headers;
  readonly stated: Headers;
}

/** Copies a version in parts, and returns the headers of the last reply. A failed upload is aborted. */
export async function uploadInParts(job: OpenJob, copy: MultipartCopy): Promise<IncomingHttpHeaders> {
  const { key } = copy.address;
  const checksum = crcOf(copy.reply);
  const algorithm = checksum?.algorithm ?? 'crc32';
  const type = { 'x-amz-checksum-type': 'FULL_OBJECT' };
  const headers = { ...copy.described, ...type, 'x-amz-checksum-algorithm': algorithm.toUpperCase() };
  const created = await job.destination.fetch({ method: 'POST', key, query: { uploads: '' }, headers });
  const query = { uploadId: parseXml(created, 'InitiateMultipartUploadResult').one('UploadId')?.text };
  try {
    const Part = await uploadParts(job, copy, query.uploadId, algorithm);
    const body = Buffer.from(writeXml('CompleteMultipartUpload', { Part }));
    const whole = checksum && { ...type, [`x-amz-checksum-${algorithm}`]: checksum.value };
    const headers = { ...copy.stated, ...whole, 'content-type': 'application/xml' };
    const complete = () => write(job, { method: 'POST', key, query, headers, body });
    return (await job.destination.retry(complete)).headers;
  } catch (error) {
    await write(job, { method: 'DELETE', key, query }).catch(() => undefined);
    throw error;
  }
}

async function uploadParts(
  job: OpenJob,
  copy: MultipartCopy,
  uploadId: string | undefined,
  algorithm: Algorithm,
) {
  const { address, size } = copy;
  const partBytes = Math.max(copy.partBytes, Math.ceil(size / MAX_PARTS));
  const count = Math.ceil(size / partBytes);
  const parts: XmlElement[] = [];

  async function uploadPart(index: number): Promise<void> {
    const start = index * partBytes;
    const length = Math.min(partBytes, size - start);
    const range = `bytes=${start}-${start + length - 1}`;
    const download = await Download.open(job.source, address, length, { range });
    try {
      const query = { uploadId, partNumber: String(index + 1) };
      const request = {
        method: 'PUT',
        key: address.key,
        query,
        ...withTrailer(download, algorithm),
      } as const;
      const { headers } = await write(job, request);
      const checksum = { [`Checksum${algorithm.toUpperCase()}`]: headers[`x-amz-checksum-${algorithm}`] };
      parts[index] = { PartNumber: query.partNumber, ETag: headers.etag, ...checksum };
    } finally {
      download.close();
    }
  }

  for (let first = 0; first < count; first += PARALLEL_PARTS) {
    const indexes = Array.from({ length: Math.min(PARALLEL_PARTS, count - first) }, (_, i) => first + i);
    const results = await Promise.allSettled(
      indexes.map((index) => retryWhilePaused(() => job.source.retry(() => uploadPart(index)), job)),
    );
    for (const result of results) if (result.status === 'rejected') throw result.reason;
  }
  return parts;
}
