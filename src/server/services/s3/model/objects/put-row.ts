/**
 * Commits the database row that makes newly written content the current version of an object. This is the
 * last step of PutObject, CopyObject and CompleteMultipartUpload. It also evaluates the write's conditions,
 * such as If-Match.
 */

import { mergeExposures } from '../../../../../base/aws/exposures.ts';
import { isDiskFull } from '../../../../../base/outage.ts';
import { isRefusedCommit } from '../../../../platform/api/errors.ts';
import { retryConflicts } from '../../../../platform/database/conflict.ts';
import { joinChanges } from '../../../../platform/database/table.ts';
import type { ObjectMetadata } from '../../envelope/bucket-key.ts';
import type { Checksum, ChecksumKind } from '../../envelope/manifest.ts';
import { conditionalConflict, noSuchBucket, noSuchKey } from '../../errors.ts';
import { checkWrite, type WriteConditions } from '../conditions.ts';
import { keysAfterWrite, recordMaterial, recordSource } from '../earlier-keys.ts';
import { lockAuditFields, newLock } from '../lock.ts';
import { prepareCopy } from '../migration/copy-marks.ts';
import type { SourceVersion } from '../migration/source-version.ts';
import type { Joined } from '../multipart/join-parts.ts';
import { partTable, uploadTable } from '../multipart/upload-rows.ts';
import {
  attributesOf,
  bindingOf,
  type CopiedFrom,
  getBucket,
  getObject,
  type ObjectLock,
  type ObjectRow,
  type StoredBucket,
  type StoredObject,
} from '../rows.ts';
import type { S3, S3Call, S3Target } from '../s3.ts';
import { bucketKeyOf, openMetadata } from '../stored-object.ts';
import { commitVersions, VersionChange } from '../versions/version-change.ts';
import { versionIdOf } from '../versions/version-rows.ts';
import { discard, type WrittenContent } from '../writing/write.ts';
import { checkNotSuperseded } from './superseded-write.ts';

export interface ObjectToPut {
  /** The stored content and its wrapped encryption key. */
  readonly written: WrittenContent;
  /** The metadata, not encrypted yet. */
  readonly head: ObjectMetadata;
  /** For a copy, the keys and providers that the source's content has been exposed to. */
  readonly copied?: CopiedFrom;
  /** Set if the write copies a version from the source of a migration. */
  readonly sourceVersion?: SourceVersion | undefined;
  readonly conditions: WriteConditions;
  /** Whether the object existed when the request or the multipart upload began. */
  readonly existed?: boolean | undefined;
  /** The requested lock, before the bucket's default is applied. */
  readonly lock?: ObjectLock | undefined;
  /** Set for a multipart object. The same commit deletes the upload. */
  readonly multipart?: Pick<Joined, 'checksum' | 'parts' | 'size' | 'upload' | 'unchanged'>;
}

/** Computes `ObjectToPut.existed`, which only If-None-Match needs. Call it before reading the body. */
export const existsBefore = async (
  { ifNoneMatch }: WriteConditions,
  { name, key }: Pick<S3Target, 'name' | 'key'>,
  { rows }: Pick<S3, 'rows'>,
): Promise<boolean> => ifNoneMatch !== undefined && (await getObject(rows, name, key)) !== undefined;

/**
 * Commits the object's row, and starts reclaiming any content that it replaces. Resolves once the row is
 * durable. If the commit is refused, the previous object remains.
 */
export async function putRow(
  put: ObjectToPut,
  target: Pick<S3Target, 'name' | 'key' | 'bucket' | 'early'>,
  call: S3Call,
  s3: S3,
): Promise<ObjectRow> {
  const { written } = put;
  try {
    // Retry after a conflict, except for a multipart object. The conflict may be on its parts, which only the
    // caller can reread.
    const row = await retryConflicts(
      () => replaceRow(put, target, call, s3),
      () => put.multipart === undefined,
    );
    s3.content.confirm(written.generation);
    return row;
  } catch (error) {
    // Remove a file only if the commit certainly failed; otherwise the server's next startup removes the file
    // if no row refers to it. Content in a pack (a file that small objects share) is always safe to discard,
    // because compaction checks the rows first.
    if (written.packed !== undefined || isRefusedCommit(error)) discard(written, s3);
    if (isDiskFull(error)) void s3.reclaimer.freeDiskSpace();
    throw error;
  } finally {
    written.reserved?.[Symbol.dispose]();
    if (written.packed !== undefined) s3.content.packs?.settle(written.packed.place);
  }
}

async function replaceRow(
  { written, head, conditions, existed, lock: asked, multipart, copied, sourceVersion }: ObjectToPut,
  { name, key, bucket: known, early }: Pick<S3Target, 'name' | 'key' | 'bucket' | 'early'>,
  call: S3Call,
  s3: S3,
): Promise<ObjectRow> {
  // The upload may have taken a long time, and the bucket may have been deleted and recreated since.
  const bucket = await getBucket(s3.rows, name);
  if (bucket === undefined || bucket.value.key !== known?.value.key) throw noSuchBucket(name);
  const { generation, gmac, manifest, packed } = written;
  // The members of the objects below are written in sorted order, which canonical-json.ts encodes faster.
  const { checksum } = multipart ?? manifest;
  const described = { ...(checksum && { checksum: kindOf(checksum) }), ...head };
  const sealed = await sealedMetadata(bucket, key, generation, described, s3);
  const wrap = await written.wrap;
  // Check that no re-encryption of the bucket has replaced the write's key in the meantime. A multipart
  // upload needs no such check: it has a row from the start, so a re-encryption finds it.
  if (!multipart)
    await checkNotSuperseded({ key, wrap, context: head.context, before: known }, bucket, call, s3);
  const lock = newLock(bucket.value.lock, asked, call.time);
  const uploadRemoval = multipart
    ? joinChanges(uploadTable.delete(multipart.upload), multipart.unchanged.map(partTable.delete))
    : {};
  const isUnconditional = (conditions.ifMatch ?? conditions.ifNoneMatch ?? sourceVersion) === undefined;
  const versions = await VersionChange.begin(bucket, key, s3.rows, isUnconditional);
  // In a bucket with versioning, a write to a key that appears unused could replace a hidden version.
  if (!isUnconditional || (bucket.value.versioning !== undefined && versions.current === undefined))
    s3.corruption.checkWrite();
  await checkConditions(conditions, bucket, key, versions.current, s3);
  // As on S3, a write conflicts if the object has changed since the request began, even if its condition
  // holds now.
  if (existed && conditions.ifNoneMatch !== undefined) throw conditionalConflict('If-None-Match', key);
  const modified = versions.current?.value.modified ?? 0;
  if (multipart && conditions.ifMatch !== undefined && modified > multipart.upload.value.created)
    throw conditionalConflict('If-Match', key);
  const sources: readonly CopiedFrom[] =
    multipart?.unchanged.map((part) => part.value) ?? (copied ? [copied] : []);
  const history = sourceVersion?.retrieved?.earlier ?? [];
  const current = versions.current?.value;
  if (
    conditions.ifMatch !== undefined &&
    current &&
    sources.some(({ self }) => self && self !== attributesOf(current))
  )
    throw conditionalConflict('If-Match', key);
  const copy =
    sourceVersion && (await prepareCopy(sourceVersion, { bucket, key, versions }, call.time, s3.rows));
  const exposures = exposuresOf(sources, sourceVersion, call.time);
  const { order, version: next } = await versions.nextName();
  const version = early ? early.settle(next) : next;
  const value: ObjectRow = {
    // Use the current time instead of `call.time`, because the old row exists until the commit.
    earlier: keysAfterWrite(
      [...sources.flatMap(({ earlier = [] }) => earlier), ...history],
      current,
      wrap,
      bucket,
      s3.clock.now(),
    ),
    ...(exposures && { exposures }),
    generation,
    gmac,
    head: sealed,
    ...(lock && { lock }),
    modified: call.time,
    ...(order !== undefined && { order }),
    ...(multipart && { parts: multipart.parts }),
    ...(packed && { place: packed.place }),
    size: multipart?.size ?? manifest.size,
    ...(copy && { stated: copy.stated }),
    ...(version !== undefined && { version }),
    wrap,
  };
  versions.put(value);
  recordMaterial(call.record, wrap, bucket, s3.clock.now());
  // A version that is retrieved from the backup is logged as a copy under the same key.
  if (sourceVersion?.retrieved) recordSource(call.record, value, bucket);
  if (lock !== undefined)
    call.record.additionalEventData = {
      ...call.record.additionalEventData,
      versionId: versionIdOf(value),
      objectLock: lockAuditFields(lock),
    };
  const others = copy ? joinChanges(uploadRemoval, copy.change) : uploadRemoval;
  const more = packed
    ? { ...others, after: packed.durable }
    : joinChanges(others, await s3.content.adopt(generation));
  // Release the reservation first, because the commit adds the same bytes to the account's usage.
  written.reserved?.[Symbol.dispose]();
  await commitVersions([versions], more, bucket, call, s3);
  return value;
}

/**
 * Returns the external services that held the new content before a migration, or undefined if there are none.
 */
function exposuresOf(sources: readonly CopiedFrom[], migrated: SourceVersion | undefined, now: number) {
  const all = sources.flatMap(({ exposures = [] }) => exposures);
  if (migrated !== undefined)
    all.push(
      ...(migrated.retrieved ? [] : [{ source: migrated.source, time: now }]),
      ...migrated.exposures.map(({ source, time }) => ({ source, time: Math.min(time, now) })),
    );
  return all.length === 0 ? undefined : mergeExposures(all);
}

async function checkConditions(
  conditions: WriteConditions,
  bucket: StoredBucket,
  key: string,
  old: StoredObject | undefined,
  s3: S3,
): Promise<void> {
  if (conditions.ifMatch === undefined && conditions.ifNoneMatch === undefined) return;
  const etag = old && (await openMetadata(bucket, key, old, s3)).head.etag;
  checkWrite(conditions, etag, () => noSuchKey(key));
}

const kindOf = ({ value: _, ...kind }: Checksum): ChecksumKind => kind;

async function sealedMetadata(
  bucket: StoredBucket,
  key: string,
  generation: string,
  head: ObjectMetadata,
  s3: S3,
) {
  const bucketKey = await bucketKeyOf(bucket, s3);
  return bucketKey.sealMetadata(bindingOf(bucket.id, key, generation), head).toString('base64');
}
