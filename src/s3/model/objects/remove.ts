/** Deletes objects and versions. All deletions of a request are committed together. */

import { ServiceError } from '@lockholm/base/errors';
import { type JsonObject, withoutUndefined } from '@lockholm/base/text/json';
import type { S3, S3Call } from '../../dependencies.ts';
import { noSuchKey, preconditionFailed } from '../../errors.ts';
import { type DeleteConditions, failedCondition, isConditional, requiresMarker } from '../conditions.ts';
import { isLocked, lockedObject } from '../lock.ts';
import { prepareCopy, prepareRewind } from '../migration/copy-marks.ts';
import type { SourceVersion } from '../migration/source-version.ts';
import { lastModifiedOf, type StoredBucket } from '../rows.ts';
import { openMetadata } from '../stored-object.ts';
import { findVersion } from '../versions/find-version.ts';
import { commitVersions, VersionChange } from '../versions/version-change.ts';
import {
  isMarker,
  isObject,
  NULL_VERSION,
  type StoredVersion,
  versionIdOf,
} from '../versions/version-rows.ts';

export interface Removal extends DeleteConditions {
  readonly key: string;
  /** Whether the caller requested a bypass of GOVERNANCE retention and is permitted it. */
  readonly bypasses?: boolean;
  /**
   * The version to delete permanently. If absent, the object is deleted, or gets a delete marker if its
   * bucket is versioned.
   */
  readonly version?: string | undefined;
}

export interface Removed {
  /** The version that was removed, if the request named one. */
  readonly version?: string;
  /** The id of the delete marker that was created or removed. */
  readonly marker?: string;
}

/** What a removal did, or the error that prevented it. */
export type RemovalOutcome = Removed | ServiceError;

/**
 * Returns the outcome of each removal, in order. An unconditional removal of a missing object succeeds.
 * `beforeCommit` receives the same outcomes, while it can still add to the call's audit event.
 */
export async function removeObjects(
  bucket: StoredBucket,
  removals: readonly Removal[],
  call: S3Call,
  s3: S3,
  beforeCommit?: (outcomes: readonly RemovalOutcome[]) => void,
): Promise<readonly RemovalOutcome[]> {
  const byKey = Map.groupBy(removals, ({ key }) => key);
  const outcomes = new Map<Removal, RemovalOutcome>();
  const changes = await Promise.all(
    [...byKey].map(([key, ofKey]) => removeVersions(bucket, key, ofKey, outcomes, call, s3)),
  );
  const written = changes.filter(({ change }) => change.put !== undefined);
  const changed = new Set([...byKey.keys()].filter((_, i) => changes[i]?.change.put !== undefined));
  call.record.additionalEventData = {
    ...call.record.additionalEventData,
    objects: listRemoved(removals, outcomes, changed),
  };
  const inOrder = removals.map((removal) => outcomes.get(removal) ?? {});
  beforeCommit?.(inOrder);
  if (written.length > 0) await commitVersions(written, {}, bucket, call, s3);
  return inOrder;
}

/**
 * Copies a delete marker from the source of a migration. The bucket MUST be versioned. Rejects with
 * SourceVersionExists or ChangedSinceCopy.
 */
export async function copyMarker(
  bucket: StoredBucket,
  key: string,
  sourceVersion: SourceVersion,
  call: S3Call,
  s3: S3,
): Promise<Removed> {
  s3.corruption.checkWrite();
  const versions = await VersionChange.begin(bucket, key, s3.rows);
  const { stated, change } = await prepareCopy(sourceVersion, { bucket, key, versions }, call.time, s3.rows);
  const made = { marker: true, modified: call.time, ...(await versions.nextName()), stated } as const;
  versions.putMarker(made);
  const marker = versionIdOf(made);
  call.record.additionalEventData = {
    ...call.record.additionalEventData,
    objects: [{ key, deleteMarkerVersionId: marker }],
  };
  await commitVersions([versions], change, bucket, call, s3);
  return { marker };
}

/**
 * Repeats a deletion at the source of a migration: deletes the copied version, and rewinds the record of
 * which version was copied last (../migration/copy-marks.ts). Rejects with AccessDenied for a locked version,
 * which it never bypasses, and otherwise with ChangedSinceCopy.
 */
export async function removeCopy(
  bucket: StoredBucket,
  { key, version }: { readonly key: string; readonly version: string },
  sourceVersion: SourceVersion,
  call: S3Call,
  s3: S3,
): Promise<Removed> {
  s3.corruption.checkWrite();
  const versions = await VersionChange.begin(bucket, key, s3.rows);
  const found = await findVersion(bucket, key, version, s3.rows);
  if (found !== undefined) await versions.remove([found]);
  const deletion = { bucket, key, removed: found?.value, newest: await versions.newestRemaining() };
  const change = await prepareRewind(sourceVersion, deletion, s3.rows);
  const marker = found !== undefined && isMarker(found.value) ? version : undefined;
  call.record.additionalEventData = {
    ...call.record.additionalEventData,
    objects: found ? [withoutUndefined({ key, versionId: version, deleteMarkerVersionId: marker })] : [],
  };
  if (found ?? change.put?.[0] ?? change.delete?.[0])
    await commitVersions([versions], change, bucket, call, s3);
  return { version, ...(marker && { marker }) };
}

/** Returns the successful removals for the audit event. Keys for which nothing changed are omitted. */
function listRemoved(
  removals: readonly Removal[],
  outcomes: ReadonlyMap<Removal, RemovalOutcome>,
  changed: ReadonlySet<string>,
): readonly JsonObject[] {
  return removals.flatMap<JsonObject>((removal) => {
    const outcome = outcomes.get(removal);
    if (outcome instanceof ServiceError || !changed.has(removal.key)) return [];
    return withoutUndefined({
      key: removal.key,
      versionId: removal.version,
      deleteMarkerVersionId: outcome?.marker,
    });
  });
}

/**
 * Prepares the removals for one key: it removes the specified versions first, then adds any delete marker.
 */
async function removeVersions(
  bucket: StoredBucket,
  key: string,
  removals: readonly Removal[],
  outcomes: Map<Removal, RemovalOutcome>,
  call: S3Call,
  s3: S3,
): Promise<VersionChange> {
  const change = await VersionChange.begin(bucket, key, s3.rows, removals.every(isUnconditional));
  const rowsToRemove = new Map<string, StoredVersion>();
  let needsMarker = false;
  for (const removal of removals) {
    const { version } = removal;
    const found =
      version === undefined || change.discardsDamaged
        ? change.current
        : await findVersion(bucket, key, version, s3.rows);
    if (reliesOnAllRows(removal, found)) s3.corruption.checkWrite();
    const error = await obstacleTo(removal, found, bucket, s3);
    if (error !== undefined) {
      outcomes.set(removal, error);
      continue;
    }
    if (createsMarker(removal, bucket)) needsMarker = true;
    else if (found !== undefined) rowsToRemove.set(found.id, found);
    if (version !== undefined) outcomes.set(removal, removedVersion(version, found));
  }
  if (rowsToRemove.size > 0)
    await change.remove([...rowsToRemove.values()], removals.some(bypassesRetention));
  if (needsMarker) {
    const marker = { marker: true, modified: call.time, ...(await change.nextName()) } as const;
    change.putMarker(marker);
    reportMarker(versionIdOf(marker), removals, outcomes);
  }
  return change;
}

/** Whether the removal has no condition, and names no version other than `null`. */
const isUnconditional = (removal: Removal): boolean =>
  !isConditional(removal) && (removal.version ?? NULL_VERSION) === NULL_VERSION;

const bypassesRetention = ({ bypasses }: Removal): boolean => bypasses === true;

const createsMarker = ({ version }: Removal, bucket: StoredBucket): boolean =>
  version === undefined && bucket.value.versioning !== undefined;

/**
 * Whether the removal is unsafe while the database is corrupt. An object that appears absent may then be
 * hidden, and so may the version that would become current.
 */
const reliesOnAllRows = (removal: Removal, found: StoredVersion | undefined): boolean =>
  found === undefined || removal.version !== undefined || isConditional(removal);

/** Returns the outcome of a removal that names a version. */
const removedVersion = (version: string, found: StoredVersion | undefined): Removed =>
  found !== undefined && isMarker(found.value) ? { version, marker: versionIdOf(found.value) } : { version };

/** Makes the new delete marker the outcome of each removal that names no version and has not failed. */
function reportMarker(
  marker: string,
  removals: readonly Removal[],
  outcomes: Map<Removal, RemovalOutcome>,
): void {
  for (const removal of removals)
    if (removal.version === undefined && !outcomes.has(removal)) outcomes.set(removal, { marker });
}

/** Returns the error if Object Lock or a failed condition prevents the removal. */
async function obstacleTo(
  removal: Removal,
  row: StoredVersion | undefined,
  bucket: StoredBucket,
  s3: S3,
): Promise<ServiceError | undefined> {
  const { version, bypasses = false } = removal;
  if (version !== undefined && row !== undefined && isObject(row))
    if (await isLocked(row.value, bypasses, s3)) return lockedObject();
  if (!isConditional(removal)) return undefined;
  if (row !== undefined && requiresMarker(removal, version))
    return isMarker(row.value) ? undefined : preconditionFailed('If-Match');
  if (row === undefined || !isObject(row)) return noSuchKey(removal.key);
  const { head } = await openMetadata(bucket, removal.key, row, s3);
  const failed = failedCondition(removal, {
    size: row.value.size,
    modified: lastModifiedOf(row.value),
    etag: head.etag,
  });
  return failed === undefined ? undefined : preconditionFailed(failed);
}
