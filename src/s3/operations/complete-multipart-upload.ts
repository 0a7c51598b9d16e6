import { assertDefined } from '@lockholm/base/ids';
import { yieldIfDue } from '@lockholm/base/scheduling/time-slice';
import { malformedXml, parseLongXml, type XmlNode } from '@lockholm/platform/api/rest-xml/xml';
import { retryConflicts } from '@lockholm/platform/database/conflict';
import { algorithms } from '../content/digests.ts';
import type { S3, S3Call, S3Target } from '../dependencies.ts';
import type { ObjectMetadata } from '../envelope/bucket-key.ts';
import type { Checksum } from '../envelope/manifest.ts';
import { invalidPartOrder, invalidRequest, noSuchUpload } from '../errors.ts';
import { checksumHeaders, checksumXml, givenChecksum } from '../model/body-checksums.ts';
import { conditionActions, parseSize, type WriteConditions, writeConditions } from '../model/conditions.ts';
import { customerKeyHeaders, customerKeyReply } from '../model/customer-key.ts';
import { lostRaceError } from '../model/early-reply.ts';
import { encryptionReply } from '../model/encryption.ts';
import { expirationReply } from '../model/lifecycle/expiry.ts';
import {
  requestedSourceVersion,
  type SourceVersion,
  sourceVersionAudit,
  sourceVersionHeaders,
} from '../model/migration/source-version.ts';
import { etagOfParts, joinParts, type NamedPart } from '../model/multipart/join-parts.ts';
import {
  dropParts,
  findUpload,
  openPartMetadataKey,
  PARTS_MAX,
  parsePartNumber,
  uploadMetadata,
} from '../model/multipart/uploads.ts';
import { putRow } from '../model/objects/put-row.ts';
import { getObject, type ObjectRow } from '../model/rows.ts';
import { readStoredChecksums } from '../model/stored-checksums.ts';
import { openMetadata } from '../model/stored-object.ts';
import { predictVersion } from '../model/versions/predict-version.ts';
import { operation, type S3Answer } from '../operation.ts';
import { putVersionReply } from './shared/object-read.ts';

interface Input {
  readonly upload: string;
  readonly parts: readonly NamedPart[];
  readonly hasBody: boolean;
  readonly conditions: WriteConditions;
  /** The original's id and date, if a migration is copying this version from another service. */
  readonly sourceVersion: SourceVersion | undefined;
  readonly size: number | undefined;
  readonly checksum: Checksum | undefined;
  /** The checksum type that the client declares. */
  readonly type: string | undefined;
  /** Host and path of the request. */
  readonly address: string;
  /** Whether a proxy reports, in X-Forwarded-Proto, that the client used TLS. */
  readonly isForwardedTls: boolean;
}

const SIZE = 'x-amz-mp-object-size';
const TYPE = 'x-amz-checksum-type';

/**
 * S3 API reference, "CompleteMultipartUpload". No content is copied: the object is stored as a list of its
 * parts.
 */
export const completeMultipartUpload = operation<Input>('CompleteMultipartUpload', {
  method: 'POST',
  on: 'object',
  marker: ['uploadId'],
  action: 's3:PutObject',
  readOnly: false,
  isLong: true,
  body: 'document',
  // This fits 10,000 parts, each with its ETag and the longest checksum.
  bodyLimit: 2.5 * 1024 ** 2,
  headers: {
    ...checksumHeaders,
    ...customerKeyHeaders,
    ...sourceVersionHeaders,
    [TYPE]: ['COMPOSITE', 'FULL_OBJECT'],
    [SIZE]: 'any',
    'if-match': 'any',
    'if-none-match': 'any',
  },
  decode: async ({ head, query, body }) => ({
    upload: query.get('uploadId') ?? '',
    parts: await parseParts(body),
    hasBody: body.length > 0,
    conditions: writeConditions(head),
    sourceVersion: requestedSourceVersion(head),
    size: parseSize(head.get(SIZE), SIZE),
    checksum: givenChecksum(head),
    type: head.get(TYPE)?.toUpperCase(),
    address: `${head.get('host') ?? ''}${head.path}`,
    isForwardedTls: head.get('x-forwarded-proto') === 'https',
  }),
  alsoNeeds: ({ conditions }) => conditionActions(conditions),
  audit: ({ upload, parts, sourceVersion }) => ({
    ...sourceVersionAudit(sourceVersion),
    uploadId: upload,
    completeMultipartUpload: { parts: parts.length },
  }),
  // Retry after a conflict. Another request may have replaced a part, or completed the upload, while this one
  // read the parts.
  run: (input, target, call, s3) => retryConflicts(() => complete(input, target, call, s3)),
});

async function complete(input: Input, target: S3Target, call: S3Call, s3: S3): Promise<S3Answer> {
  const { key } = target;
  const bucket = assertDefined(target.bucket, 'bucket');
  const upload = await findUpload(target, input.upload, s3.rows);
  if (upload === undefined) return completedBefore(input, target, call, s3);
  checkPartList(input);
  const objectKey = await openPartMetadataKey('complete', bucket, key, upload, call, s3);
  try {
    const kept = await uploadMetadata(bucket, key, upload, s3);
    // The expiry header is computed from the size that the client states, if any, because the real size is
    // unknown until the parts are read.
    const expiration = await expirationReply(
      bucket,
      key,
      { size: input.size, modified: Math.min(input.sourceVersion?.date ?? call.time, call.time) },
      kept.tags,
    );
    // Joining many parts is slow, so allow the response headers to be sent in advance.
    target.early?.offer(
      [...encryptionReply(upload.value), ...customerKeyReply(call), ...expiration],
      await predictVersion(bucket, key, s3.rows),
    );
    const joined = await joinParts(input, upload, objectKey, bucket, key, s3);
    const { etag, checksum } = joined;
    const head = { ...kept, etag };
    const { conditions, sourceVersion } = input;
    const { existed, lock } = upload.value;
    const row = await putRow(
      { written: joined.written, multipart: joined, head, conditions, existed, lock, sourceVersion },
      target,
      call,
      s3,
    );
    s3.reclaimer.runInBackground(() => dropParts(upload.id, s3));
    return await answer(input, target, head, row, s3, checksum);
  } finally {
    objectKey.erase();
  }
}

async function answer(
  { address, isForwardedTls }: Input,
  { name, key, bucket }: S3Target,
  { etag, tags }: ObjectMetadata,
  row: ObjectRow,
  { scheme }: S3,
  checksum?: Checksum,
): Promise<S3Answer> {
  const expiration = await expirationReply(assertDefined(bucket, 'bucket'), key, row, tags);
  const result = {
    Location: `${isForwardedTls ? 'https' : scheme}://${address}`,
    Bucket: name,
    Key: key,
    ETag: `"${etag}"`,
  };
  return {
    headers: [...encryptionReply(row), ...putVersionReply(row), ...expiration],
    xml: ['CompleteMultipartUploadResult', { ...result, ...(checksum && checksumXml(checksum)) }],
  };
}

/** Answers a retry of a request that has already succeeded. Throws NoSuchUpload for any other request. */
async function completedBefore(input: Input, target: S3Target, call: S3Call, s3: S3): Promise<S3Answer> {
  const bucket = assertDefined(target.bucket, 'bucket');
  const row = await getObject(s3.rows, target.name, target.key);
  if (row?.value.parts?.upload !== input.upload) throw noSuchUpload(input.upload);
  const described = await openMetadata(bucket, target.key, row, s3);
  const { etag } = described.head;
  if (etag !== etagOfParts(input.parts)) throw noSuchUpload(input.upload);
  checkPartList(input);
  const { checksum } = await readStoredChecksums(described, bucket, target, call, s3);
  if (target.early && target.early.settle(row.value.version) !== row.value.version) throw lostRaceError();
  return answer(input, target, described.head, row.value, s3, checksum);
}

const checksumElements = algorithms.map((name) => [name, `Checksum${name.toUpperCase()}`] as const);
const PART = ['PartNumber', 'ETag', ...checksumElements.map(([, element]) => element)];

async function parseParts(body: Buffer): Promise<readonly NamedPart[]> {
  if (body.length === 0) return [];
  const document = await parseLongXml(body, 'CompleteMultipartUpload');
  const parts: NamedPart[] = [];
  for (const part of document.only('Part').all('Part')) {
    parts.push(parsePart(part));
    await yieldIfDue();
  }
  if (parts.length > PARTS_MAX) throw malformedXml();
  return parts;
}

/**
 * Throws unless the request lists at least one part, in ascending order. Call it after finding the upload,
 * because AWS reports an unknown upload first.
 */
function checkPartList({ parts, hasBody }: Input): void {
  if (!hasBody) throw invalidRequest('You must specify at least one part');
  if (parts.length === 0) throw malformedXml();
  if (parts.some(({ number }, i) => number <= (parts[i - 1]?.number ?? 0))) throw invalidPartOrder();
}

function parsePart(part: XmlNode): NamedPart {
  part.only(...PART);
  const etag = part.one('ETag')?.token;
  if (etag === undefined) throw malformedXml();
  const given = checksumElements.find(([, element]) => part.one(element) !== undefined);
  const value = given && part.one(given[1])?.token;
  return {
    number: parsePartNumber(part.one('PartNumber')?.token),
    etag: etag.replaceAll('"', ''),
    ...(given && value && { checksum: { algorithm: given[0], value } }),
  };
}
