/**
 * Determines the additional permissions that a write needs if it copies a version during a migration, or
 * restores one with `lockholm backup retrieve`. Such a write states the version's original id and date in its
 * headers (model/migration/source-version.ts).
 */

import type { Target } from '@lockholm/base/aws/call';
import type { HttpHead } from '@lockholm/base/net/http-head';
import type { MaybePromise } from '@lockholm/base/scheduling/maybe-promise';
import { type Retrieved, requestedRetrieval, requireRetrieval } from '../model/migration/retrieval.ts';
import { sourceVersionTargets } from '../model/migration/source-version.ts';
import { objectArn } from '../model/names.ts';
import { getBucket, type StoredBucket } from '../model/rows.ts';
import type { S3, S3Call } from '../model/s3.ts';
import { openMetadata } from '../model/stored-object.ts';
import type { Tags } from '../model/tags.ts';
import { findVersion } from '../model/versions/find-version.ts';
import { isObject, NULL_VERSION } from '../model/versions/version-rows.ts';
import { type ConditionsOf, withObject } from './condition-keys.ts';

interface Write {
  readonly bucket: StoredBucket | undefined;
  readonly key: string;
  readonly conditions: ConditionsOf;
  /** The version's tags. Undefined unless the request creates an object or starts an upload. */
  readonly tags: Tags | undefined;
}

/**
 * Returns the additional permission checks (targets), or none for an ordinary request. `target` is the check
 * for the write itself.
 */
export function migrationWriteTargets(
  head: HttpHead,
  target: Target,
  write: Write,
  call: S3Call,
  s3: S3,
): MaybePromise<readonly Target[]> {
  const stating = sourceVersionTargets(head, target);
  const retrieved = stating.length > 0 && requestedRetrieval(head);
  if (!retrieved) return stating;
  return readTargets(retrieved, write, call, s3).then((reads) => [...stating, ...reads]);
}

/**
 * Returns the read permissions that a retrieval from the backup needs. As for CopyObject, the caller must be
 * allowed to read the version in its original bucket. Otherwise a retrieval into another bucket would bypass
 * a Deny.
 */
async function readTargets(
  retrieved: Retrieved,
  { bucket, key, conditions, tags }: Write,
  call: S3Call,
  s3: S3,
): Promise<readonly Target[]> {
  const { rows } = s3;
  if (bucket === undefined) return [];
  const { account } = bucket.value;
  const retrieval = await requireRetrieval(retrieved, { bucket, key }, call.time, rows);
  const resource = objectArn(retrieval.bucket, key);
  const named = await getBucket(rows, retrieval.bucket);
  // Use the original bucket only if this account still owns it. The name of a deleted bucket can pass to
  // another account.
  const from = named?.value.account === account ? named : undefined;
  // The custody report traces copies through this resource in the audit event, even if the source bucket is
  // gone.
  if (named === from && retrieval.bucket !== bucket.id) call.record.resources.push(resource);
  if (tags === undefined) return [];
  const { version } = retrieved;
  const actions = [
    's3:GetObject',
    ...(version === undefined ? [] : ['s3:GetObjectVersion']),
    ...(Object.keys(tags).length === 0 ? [] : ['s3:GetObjectTagging']),
  ];
  return actions.map((action) => ({
    action,
    resource,
    account,
    policy: from?.value.policy,
    conditions: withObject(
      conditions,
      action,
      { key, version },
      async () => (from && (await presentTags(from, key, retrieved, s3))) ?? tags,
    ),
  }));
}

/** Returns the tags that the version has now, or undefined if it no longer exists. */
async function presentTags(
  bucket: StoredBucket,
  key: string,
  { version, modified }: Retrieved,
  s3: S3,
): Promise<Tags | undefined> {
  const row = await findVersion(bucket, key, version ?? NULL_VERSION, s3.rows);
  if (row === undefined || !isObject(row)) return undefined;
  if (version === undefined && row.value.modified !== modified) return undefined;
  return (await openMetadata(bucket, key, row, s3)).head.tags ?? {};
}
