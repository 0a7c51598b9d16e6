/**
 * Looks up stored objects, and decrypts their metadata, keys and content. The metadata (`head`) is encrypted
 * with the bucket key, which all objects of a bucket share. The content is encrypted with the object's own
 * key, which is stored wrapped in the object's database row. In this file, `key` is an object's name, and
 * `generation` is the unique name of its content.
 *
 * Readers take no lock, so an object can be overwritten, and its file removed, after its row was read. That
 * must not be reported as data loss. If the content is missing, `useObject` therefore reads the row again: it
 * retries if the object has changed, and reports the loss only if the row still refers to that content.
 */

import { setImmediate as turn } from 'node:timers/promises';
import { isMissingFile } from '@lockholm/base/files/missing-files';
import { assertDefined } from '@lockholm/base/ids';
import { EngineError } from '@lockholm/keys/engine/protocol/messages';
import { BucketError } from '@lockholm/platform/bucket/errors';
import { StoreError } from '@lockholm/platform/database/contract';
import type { S3 } from '../dependencies.ts';
import type { ObjectMetadata } from '../envelope/bucket-key.ts';
import type { Content, Range } from '../envelope/content.ts';
import { AlteredObject, MissingObject, missing } from '../envelope/object-errors.ts';
import { ObjectKey } from '../envelope/object-key.ts';
import { type ListedPart, openPartSums, type PartList, parsePartList } from '../envelope/part-list.ts';
import { PartsReader, partsWithin } from '../envelope/parts-reader.ts';
import { ObjectReader } from '../envelope/reader.ts';
import { DeletedKey, deleteMarkerNotAllowed, noSuchKey, noSuchVersion } from '../errors.ts';
import { type Opener, openCustomerKey, refuseCustomerKey } from './customer-key.ts';
import { checkKmsSignature, encryptionContextWithArn } from './encryption.ts';
import { bucketArn, CONTEXT_KEY, type ObjectName, objectArn } from './names.ts';
import {
  bindingOf,
  getObject,
  lastModifiedOf,
  type ObjectRow,
  objectRowId,
  objectTable,
  type StoredBucket,
  type StoredObject,
} from './rows.ts';
import { blamedGeneration, watchReads } from './storage/damaged-content.ts';
import type { Contents } from './storage/storage-reclaimer.ts';
import { findVersion, markerOf } from './versions/find-version.ts';
import { isObject, type StoredVersion, versionIdOf, versionTable } from './versions/version-rows.ts';

export interface ObjectWithMetadata {
  readonly row: StoredObject;
  readonly head: ObjectMetadata;
}

/** Returns the unwrapped bucket key, from the cache if possible. */
export const bucketKeyOf = ({ id, value }: StoredBucket, { keys }: Pick<S3, 'keys'>) =>
  keys.bucketKey(value.account, value, { [CONTEXT_KEY]: bucketArn(id) });

/**
 * Caches decrypted metadata for as long as its row is cached. Decryption takes most of the time of a listing.
 */
const heads = new WeakMap<ObjectRow, ObjectMetadata>();

/** Decrypts an object's metadata with the bucket key. Rejects with AlteredObject if it is not authentic. */
export async function openMetadata(
  bucket: StoredBucket,
  key: string,
  row: StoredObject,
  s3: S3,
): Promise<ObjectWithMetadata> {
  const known = heads.get(row.value);
  if (known !== undefined) return { row, head: known };
  const bucketKey = await bucketKeyOf(bucket, s3);
  const binding = bindingOf(bucket.id, key, row.value.headId ?? row.value.generation);
  const head = bucketKey.openMetadata(binding, Buffer.from(row.value.head, 'base64'));
  heads.set(row.value, head);
  return { row, head };
}

/**
 * Returns the object's row. Throws NoSuchKey, NoSuchVersion, or MethodNotAllowed if the given version is a
 * delete marker.
 */
export async function requireObject(
  bucket: StoredBucket,
  { key, version }: ObjectName,
  s3: Pick<S3, 'rows' | 'objectReads'>,
): Promise<StoredObject> {
  const row = await findObject(bucket, { key, version }, s3);
  if (row !== undefined && isObject(row)) return row;
  if (version !== undefined)
    throw row === undefined
      ? noSuchVersion(key, version)
      : deleteMarkerNotAllowed(version, lastModifiedOf(row.value));
  const marker = await markerOf(bucket, key, s3.rows);
  throw marker === undefined
    ? noSuchKey(key)
    : new DeletedKey(key, { version: versionIdOf(marker.value), modified: lastModifiedOf(marker.value) });
}

async function findObject(
  bucket: StoredBucket,
  { key, version }: ObjectName,
  { rows, objectReads }: Pick<S3, 'rows' | 'objectReads'>,
): Promise<StoredVersion | undefined> {
  const row = await (version === undefined
    ? getObject(rows, bucket.id, key)
    : findVersion(bucket, key, version, rows));
  objectReads?.record(`${bucket.id}/${version ?? ''}/${key}`, row);
  return row;
}

/** Returns the tags of an object, or undefined if it does not exist or was never tagged. */
export async function tagsOf(
  bucket: StoredBucket,
  { key, version }: ObjectName,
  s3: S3,
): Promise<ObjectMetadata['tags']> {
  s3.objectReads?.pin();
  const row = await findObject(bucket, { key, version }, s3);
  return row !== undefined && isObject(row)
    ? (await openMetadata(bucket, key, row, s3)).head.tags
    : undefined;
}

interface WrappedKey extends Pick<ObjectRow, 'generation' | 'wrap'> {
  /** The encryption context that the client supplied. */
  readonly context: ObjectMetadata['context'];
}

/** Unwraps an object key, which the caller erases. Under SSE-KMS, each call makes a request to KMS. */
export async function openKey(
  { generation, wrap, context }: WrappedKey,
  bucket: StoredBucket,
  key: string,
  call: Opener,
  s3: S3,
): Promise<ObjectKey> {
  const binding = bindingOf(bucket.id, key, generation);
  if (wrap.by === 'customer') return openCustomerKey(wrap, binding, call);
  refuseCustomerKey(call);
  if (wrap.by === 'kms') checkKmsSignature(call);
  const arn = wrap.of === 'bucket' ? bucketArn(bucket.id) : objectArn(bucket.id, key);
  // Use the bucket's Region, where its KMS keys are. A copy may be requested in another Region.
  const facts = { caller: call.caller, region: bucket.value.region };
  const { account } = bucket.value;
  const opened = await s3.keys.open(binding, account, wrap, encryptionContextWithArn(arn, context), facts);
  if (wrap.by === 's3-root' || wrap.outer === undefined) return opened;
  const bucketContext = { [CONTEXT_KEY]: bucketArn(bucket.id) };
  try {
    return ObjectKey.join(opened, await s3.keys.open(binding, account, wrap.outer, bucketContext, facts));
  } catch (error) {
    opened.erase();
    throw error;
  }
}

/** Returns the generation to which an object's key is bound. For a multipart object, it is the upload id. */
export const keyGenerationOf = ({ generation, parts }: ObjectRow): string => parts?.upload ?? generation;

/** Calls `openKey` for a stored object. */
export function openObjectKey(
  bucket: StoredBucket,
  key: string,
  { row, head }: ObjectWithMetadata,
  call: Opener,
  s3: S3,
): Promise<ObjectKey> {
  const wrapped = { generation: keyGenerationOf(row.value), wrap: row.value.wrap, context: head.context };
  return openKey(wrapped, bucket, key, call, s3);
}

/**
 * Throws if a customer-provided key is missing, wrong or unexpected. SSE-C requires the key even to read
 * metadata.
 */
export async function checkCustomerKey(
  bucket: StoredBucket,
  key: string,
  described: ObjectWithMetadata,
  call: Opener,
  s3: S3,
): Promise<void> {
  if (described.row.value.wrap.by !== 'customer') refuseCustomerKey(call);
  else (await openObjectKey(bucket, key, described, call, s3)).erase();
}

/**
 * Opens an object's content, which the caller MUST read or close.
 *
 * @param range The range that will be read, by default everything. It is prefetched from an external bucket,
 *   so pass NO_DATA if only the manifest (the object's size and digests) is needed.
 * @throws ENOENT if the file has been removed in the meantime.
 */
export async function openObject(
  bucket: StoredBucket,
  key: string,
  described: ObjectWithMetadata,
  call: Opener,
  s3: S3,
  range?: Range,
): Promise<Content> {
  const { row } = described;
  const { generation, size, parts } = row.value;
  const objectKey = await openObjectKey(bucket, key, described, call, s3);
  const onError = (error: unknown) => reportIfDamage(error, bucket, key, row, s3);
  try {
    if (parts !== undefined)
      return watchReads(await openParts(bucket, key, described, objectKey, s3, range), onError);
    const stored = s3.content.locate(row.value);
    const binding = bindingOf(bucket.id, key, generation);
    return watchReads(
      await ObjectReader.open({ stored, binding, size, willRead: range }, objectKey),
      onError,
    );
  } catch (error) {
    onError(error);
    throw error;
  } finally {
    if (parts === undefined) objectKey.erase();
  }
}

function reportIfDamage(
  error: unknown,
  bucket: StoredBucket,
  key: string,
  { id, value }: StoredObject,
  s3: S3,
): void {
  const generation = blamedGeneration(error, value);
  const table = id === objectRowId(bucket.id, key) ? objectTable : versionTable;
  if (generation !== undefined) s3.reportDamage({ table: table.name, id, generation });
}

/** The number of part files to check before yielding to the event loop. */
const PARTS_AT_ONCE = 500;

/** Opens a multipart object, and takes ownership of `objectKey`. */
async function openParts(
  bucket: StoredBucket,
  key: string,
  described: ObjectWithMetadata,
  objectKey: ObjectKey,
  s3: S3,
  range?: Range,
): Promise<Content> {
  const { generation, size } = described.row.value;
  const release = s3.reclaimer.retain(generation);
  try {
    // If the object was deleted before `retain`, its parts may disappear at any time.
    if (!(await isStored(bucket, key, described, s3))) throw missing(Buffer.from(generation, 'hex'));
    const { parts, sums } = await partListOf(bucket, key, described.row, s3);
    for (const [index, { part }] of partsWithin(parts, range ?? { start: 0, end: size }).entries()) {
      if (index % PARTS_AT_ONCE === PARTS_AT_ONCE - 1) await turn();
      if (s3.content.isMissing(part.generation)) throw missing(Buffer.from(part.generation, 'hex'));
    }
    const fileOf = (part: ListedPart) => ({
      stored: s3.content.locate(part),
      binding: bindingOf(bucket.id, key, part.generation),
      size: part.size,
    });
    const opened =
      sums === undefined ? undefined : openPartSums(objectKey, bindingOf(bucket.id, key, generation), sums);
    return new PartsReader({ size, sums: opened }, parts, fileOf, objectKey, release);
  } catch (error) {
    objectKey.erase();
    release();
    throw error;
  }
}

/**
 * Caches `readPartList`, which is slow for thousands of parts. Clients read such objects in many small
 * ranges.
 */
export async function partListOf(
  bucket: StoredBucket,
  key: string,
  row: StoredObject,
  s3: S3,
): Promise<PartList> {
  const name = `${bucket.id}/${key}/${row.value.generation}`;
  const known = s3.partLists.get(name);
  if (known !== undefined) return known;
  const list = await readPartList(bucket, key, row, s3).catch((error: unknown) => {
    reportIfDamage(error, bucket, key, row, s3);
    throw error;
  });
  s3.partLists.set(name, list);
  return list;
}

/** Reads the part list of an object that was uploaded in parts. It needs no KMS key. */
export async function readPartList(
  bucket: StoredBucket,
  key: string,
  { value: { generation, place, parts } }: Pick<StoredObject, 'value'>,
  { content, keys }: Pick<S3, 'content' | 'keys'>,
): Promise<PartList> {
  const binding = bindingOf(bucket.id, key, generation);
  const listKey = (await bucketKeyOf(bucket, { keys })).partsKey(binding, parts?.bucketKey ?? 0);
  try {
    const size = assertDefined(parts, 'parts').list;
    const stored = content.locate({ generation, place });
    const reader = await ObjectReader.open({ stored, binding, size }, listKey);
    const all = { start: 0, end: size };
    const bytes = reader.bytes(all) ?? (await Array.fromAsync(reader.read(all))).flat();
    return parsePartList(Buffer.concat(bytes), binding);
  } finally {
    listKey.erase();
  }
}

/** Returns the files and the range of a shared pack file to reclaim once the object is deleted. */
export async function contentsOf(
  bucket: StoredBucket,
  key: string,
  row: Pick<StoredObject, 'value'>,
  s3: S3,
): Promise<Contents> {
  const { generation, place, parts } = row.value;
  if (parts === undefined) return row.value;
  const contents = { generation, ...(place && { place }) };
  try {
    const list = await readPartList(bucket, key, row, s3);
    return { ...contents, partFiles: list.parts.map((part) => part.generation) };
  } catch (error) {
    if (error instanceof BucketError || (error instanceof EngineError && !s3.content.packs)) throw error;
    // A damaged part list must not prevent the deletion. If the content is in the data folder, the server's
    // next startup removes the orphaned files.
    s3.content.leaveToSweep();
    return contents;
  }
}

/** The maximum number of lookups of an object that keeps being overwritten. */
const TRIES = 5;

/**
 * Looks up the object and calls `use`. Retries if `use` fails because the object was overwritten or deleted.
 */
export async function useObject<T>(
  bucket: StoredBucket,
  name: ObjectName,
  s3: S3,
  use: (described: ObjectWithMetadata) => Promise<T> | T,
): Promise<T> {
  const { key } = name;
  for (let tries = 1; ; tries++) {
    const described = await openMetadata(bucket, key, await requireObject(bucket, name, s3), s3);
    try {
      return await use(described);
    } catch (error) {
      if (!mayBeGone(error)) throw error;
      if (await isStored(bucket, key, described, s3))
        throw isMissingFile(error)
          ? missing(Buffer.from(described.row.value.generation, 'hex'), error)
          : error;
      if (tries === TRIES) throw new StoreError('conflict', 'the object keeps being overwritten');
    }
  }
}

/** Whether the error could mean that the object was overwritten or deleted after its row was read. */
const mayBeGone = (error: unknown): boolean =>
  isMissingFile(error) || error instanceof MissingObject || error instanceof AlteredObject;

/** Whether the version's current row still refers to this content. */
async function isStored(
  bucket: StoredBucket,
  key: string,
  { row }: ObjectWithMetadata,
  { rows }: S3,
): Promise<boolean> {
  const now = await findVersion(bucket, key, versionIdOf(row.value), rows);
  return now !== undefined && isObject(now) && now.value.generation === row.value.generation;
}
