/**
 * Copies one object onto itself under another key. Every write has If-Match, so a concurrent write always
 * survives.
 */
import type { IncomingHttpHeaders } from 'node:http';
import { isDeepStrictEqual } from 'node:util';
import { retry } from '../../base/scheduling/retry.ts';
import { parseXml, writeXml } from '../../server/platform/api/rest-xml/xml.ts';
import { s3Path } from '../../server/platform/bucket/s3-wire.ts';
import { type ApiClient, ApiFailure, type ApiReply } from '../api-client.ts';
import { headOf, KEY_ID, lockOf, SSE, tagsOf, textOf, UNTIL, type Version } from './objects.ts';

export interface CopyPlan {
  readonly api: ApiClient;
  readonly keyArn: string;
  /** Objects from before this time, in milliseconds, are copied even if they are under the key. */
  readonly alsoBefore: number;
  readonly hasLocks: boolean;
  /** Whether versioning is suspended, so that each write replaces the version `null`. */
  readonly isSuspended: boolean;
  /** Whether a copy would get a default retention that the user has not accepted. */
  readonly wouldLock: boolean;
  /** Larger objects are copied in parts of this many bytes. */
  readonly partSize: number;
}

export type Outcome = 'copied' | 'unchanged' | { readonly problem: string };
type Headers = Readonly<Record<string, string>>;

const TRIES = 5;
const CHANGED = ['PreconditionFailed', 'ConditionalRequestConflict', 'NoSuchKey'];
const changed = (): ApiFailure => new ApiFailure(412, 'PreconditionFailed', 'The object keeps changing.');

/** Starts again if the object changes meanwhile. Rejects only if the server is unreachable. */
export async function rekeyObject(plan: CopyPlan, object: Version): Promise<Outcome> {
  const isTransient = (error: unknown) => error instanceof ApiFailure && CHANGED.includes(error.code);
  try {
    return await retry(() => copyOnce(plan, object), { isTransient, attempts: TRIES });
  } catch (error) {
    if (!(error instanceof ApiFailure)) throw error;
    return { problem: error.code === '400' ? 'It needs its customer-provided key (SSE-C).' : error.message };
  }
}

async function copyOnce(plan: CopyPlan, object: Version): Promise<Outcome> {
  const { api, keyArn, hasLocks } = plan;
  const head = await headOf(api, object);
  if (head === undefined) return 'unchanged';
  if (head[KEY_ID] === keyArn && Date.parse(head['last-modified'] ?? '') >= plan.alsoBefore)
    return 'unchanged';
  const source = { ...object, versionId: head['x-amz-version-id']?.toString() };
  if (plan.isSuspended && (source.versionId ?? 'null') !== 'null' && (await hasNullVersion(api, object)))
    return {
      problem: 'Its copy would destroy its older version null. Enable versioning, or delete that version.',
    };
  const lock = hasLocks ? await lockOf(api, source) : {};
  if (plan.wouldLock && lock[UNTIL] === undefined)
    return {
      problem: 'Its copy would get the bucket’s default retention. To accept that: --accept-retention',
    };
  const headers = {
    ...pick(head, /^x-amz-(?:storage-class|server-side-encryption-bucket-key-enabled)$/),
    ...lock,
    [SSE]: head[SSE] === 'aws:kms:dsse' ? head[SSE] : 'aws:kms',
    [KEY_ID]: keyArn,
  };
  const reply =
    Number(head['content-length']) > plan.partSize
      ? await copyInParts(plan, object, head, headers)
      : await api.s3({
          method: 'PUT',
          ...object,
          headers: { ...headers, ...sourceOf(object, head), 'if-match': head.etag ?? '' },
        });
  // A newer version with the same content has the same ETag, but may have another lock.
  const versionId = reply?.headers['x-amz-copy-source-version-id']?.toString() ?? source.versionId;
  return hasLocks && !isDeepStrictEqual(lock, await lockOf(api, { ...object, versionId }))
    ? {
        problem: `It was copied, but the lock of version ${versionId} changed meanwhile. Set it on the copy too.`,
      }
    : 'copied';
}

/** S3 answers 405 for a delete marker, which has no content to lose. */
const hasNullVersion = async (api: ApiClient, object: Version): Promise<boolean> =>
  (await headOf(api, { ...object, versionId: 'null' }).catch((error: unknown) => {
    if (!(error instanceof ApiFailure && error.status === 405)) throw error;
  })) !== undefined;

const pick = (head: IncomingHttpHeaders, names: RegExp): Headers =>
  Object.fromEntries(
    Object.entries(head).flatMap(([name, value]) => (names.test(name) ? [[name, String(value)]] : [])),
  );

const sourceOf = ({ bucket, key }: Version, { etag = '' }: IncomingHttpHeaders): Headers => ({
  'x-amz-copy-source': s3Path(bucket, key),
  'x-amz-copy-source-if-match': etag,
});

const METADATA = /^(?:x-amz-meta-|cache-control$|expires$|content-(?:type|disposition|encoding|language)$)/;

/** Returns the reply for the last part. */
async function copyInParts(
  { api, partSize }: CopyPlan,
  object: Version,
  head: IncomingHttpHeaders,
  headers: Headers,
): Promise<ApiReply | undefined> {
  const attributesOf = async (from: IncomingHttpHeaders = {}): Promise<Headers> => {
    const tags = await tagsOf(api, object);
    return { ...pick(from, METADATA), ...(tags !== '' && { 'x-amz-tagging': tags }) };
  };
  const attributes = await attributesOf(head);
  const created = await api.s3({
    method: 'POST',
    ...object,
    query: { uploads: '' },
    headers: { ...headers, ...attributes },
  });
  const uploadId = textOf(parseXml(created.body, 'InitiateMultipartUploadResult'), 'UploadId');
  try {
    const size = Number(head['content-length']);
    const Part: { PartNumber: string; ETag: string }[] = [];
    let reply: ApiReply | undefined;
    for (let at = 0; at < size; at += partSize) {
      const partNumber = String(Part.length + 1);
      const range = `bytes=${at}-${Math.min(at + partSize, size) - 1}`;
      reply = await api.s3({
        method: 'PUT',
        ...object,
        query: { uploadId, partNumber },
        headers: { ...sourceOf(object, head), 'x-amz-copy-source-range': range },
      });
      Part.push({ PartNumber: partNumber, ETag: textOf(parseXml(reply.body, 'CopyPartResult'), 'ETag') });
    }
    // The server refuses the completion after any later change. This check covers the time before the first
    // part.
    if (!isDeepStrictEqual(attributes, await attributesOf(await headOf(api, object)))) throw changed();
    await api.s3({
      method: 'POST',
      ...object,
      query: { uploadId },
      headers: { 'if-match': head.etag ?? '', 'content-type': 'application/xml' },
      body: writeXml('CompleteMultipartUpload', { Part }),
    });
    return reply;
  } catch (error) {
    await api.s3({ method: 'DELETE', ...object, query: { uploadId } }).catch(() => undefined);
    throw error;
  }
}
