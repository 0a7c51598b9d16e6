/** Finds out what a run would copy, update and delete, and under which keys. Nothing is written. */
import { Failure } from '@lockholm/base/failure';
import { addressOf, head, type VersionLock } from '../objects/details.ts';
import { Obstacle } from '../objects/errors.ts';
import { forEachPlan } from '../objects/for-each-key.ts';
import { requireCopyable } from '../objects/headers.ts';
import { isMarker, type ListedVersion, NULL_VERSION } from '../objects/page.ts';
import { compareListings, compareVersion, pairsOf, reportIfBlocked, requireLockable } from './compare.ts';
import {
  type EncryptionChange,
  encryptionOf,
  findRisks,
  isMappingOf,
  mapEncryption,
  type Risk,
} from './encryption.ts';
import type { OpenSyncJob } from './job.ts';
import { type KeyPlan, planKeys } from './plan.ts';

/** Counts of object versions, delete markers (`markers`) and their bytes. */
export interface Totals {
  versions: number;
  markers: number;
  bytes: number;
}

export function addToTotals(totals: Totals, { size }: ListedVersion): void {
  if (size === undefined) totals.markers += 1;
  else totals.versions += 1;
  totals.bytes += size ?? 0;
}

/** The totals are those of the versions to copy. */
interface Counts extends Totals {
  /** The number of selected objects at the source. */
  objects: number;
  /** The number of earlier copies that a changed object replaces, in a bucket without versioning. */
  replacements: number;
  /** The number of earlier copies to delete. */
  deletions: number;
  /** The number of earlier copies whose tags or locks are to be updated. */
  updates: number;
  /** The number of objects with an earlier copy whose content no digest from the source covers. */
  withoutDigest: number;
}

export interface Survey extends Readonly<Counts> {
  /** The encryption of the versions to copy. */
  readonly encryption: readonly EncryptionChange[];
  readonly risks: readonly Risk[];
  /** The source keys that the user has mapped, but that no selected version uses. */
  readonly unusedMappings: readonly string[];
}

/**
 * Examines every selected version, and reports those that cannot be copied, or whose copies differ. Rejects
 * with Failure if the destination's bucket cannot hold the source's versions or locks.
 */
export async function survey(job: OpenSyncJob): Promise<Survey> {
  const counts = {
    objects: 0,
    versions: 0,
    markers: 0,
    bytes: 0,
    replacements: 0,
    deletions: 0,
    updates: 0,
    withoutDigest: 0,
  };
  const changes = new Map<string, EncryptionChange>();
  const changeOf = (source: string, destination: string) =>
    changes.getOrInsert(`${source}\n${destination}`, { source, destination, versions: 0 });

  async function surveyKey(plan: KeyPlan): Promise<void> {
    let hasDigests = true;
    for (const pair of pairsOf(plan).filter(({ original }) => !isMarker(original))) {
      const { encryption, updates, hasDigest } = await compareVersion(job, plan, pair);
      changeOf(encryption.source, encryption.destination);
      if (updates.length > 0) counts.updates++;
      hasDigests &&= hasDigest;
    }
    if (!hasDigests) counts.withoutDigest++;
    for (const version of plan.pending) {
      if (!isMarker(version)) {
        const encryption = await inspectPending(job, plan, version);
        changeOf(encryption, mapEncryption(job.keyMap, encryption)).versions++;
      }
      addToTotals(counts, version);
    }
    if (plan.replaced !== undefined) counts.replacements++;
    if (job.deletes) counts.deletions += plan.obsolete.length;
    await compareListings(job, plan);
  }

  await forEachPlan(job, planKeys(job), async (plan) => {
    job.onExamined();
    if (plan.sourceVersions.length > 0) counts.objects++;
    if (!job.keepsVersions && plan.sourceVersions.some((each) => each.id !== NULL_VERSION || isMarker(each)))
      throw lacksVersioning(job);
    if (reportIfBlocked(job, plan)) return;
    await surveyKey(plan).catch((error: unknown) => {
      throw error instanceof Obstacle && error.cause === 'not-lockable' ? lacksObjectLock(job) : error;
    });
  });

  const all = [...changes].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, change]) => change);
  const unused = job.keyMap.mappings.filter((each) => !all.some(({ source }) => isMappingOf(each, source)));
  return {
    ...counts,
    encryption: all.filter(({ versions }) => versions > 0),
    risks: findRisks(all),
    unusedMappings: unused.flatMap(({ sourceNames }) => sourceNames.slice(0, 1)),
  };
}

/** Returns the encryption of a version to copy. Rejects if the version cannot be copied. */
async function inspectPending(job: OpenSyncJob, plan: KeyPlan, version: ListedVersion): Promise<string> {
  const address = addressOf(plan.key, version, version === plan.sourceVersions[0]);
  const headers = await head(job.source, address);
  requireSameLock(job, await job.sourceDetails.readLock(address, headers));
  requireCopyable(headers);
  return encryptionOf(headers);
}

/** Throws Obstacle if a new copy would not get exactly this lock. A wrong lock may be permanent. */
export function requireSameLock(job: OpenSyncJob, lock: VersionLock): void {
  requireLockable(job, lock);
  if (lock.retention === undefined && job.destinationDetails.hasDefaultRetention)
    throw new Obstacle('default-retention');
}

const lacksVersioning = ({ destinationBucket: bucket }: OpenSyncJob): Failure =>
  new Failure(
    `Nothing was copied. The source has versions, and s3://${bucket} would keep only one of each object. Enable its versioning:\n` +
      `  aws s3api put-bucket-versioning --bucket ${bucket} --versioning-configuration Status=Enabled`,
  );

const lacksObjectLock = ({ destinationBucket: bucket }: OpenSyncJob): Failure =>
  new Failure(
    `Nothing was copied. The source has retention periods or legal holds, and s3://${bucket} has no Object Lock. Enable it:\n` +
      `  aws s3api put-object-lock-configuration --bucket ${bucket} --object-lock-configuration ObjectLockEnabled=Enabled`,
  );
