/**
 * Carries out a survey in two passes over the buckets. The first copies and deletes versions. The second
 * lists both sides again, compares every version, and updates tags and locks.
 */
import { hash } from 'node:crypto';
import type { IncomingHttpHeaders } from 'node:http';
import { sourceHeaders } from '@lockholm/base/aws/migration';
import { writeXml } from '@lockholm/platform/api/rest-xml/xml';
import { isSuperseded, type UploadSizes, VersionCopier } from '../objects/copy.ts';
import { addressOf, type VersionLock } from '../objects/details.ts';
import { Obstacle, reportCause } from '../objects/errors.ts';
import { forEachPlan } from '../objects/for-each-key.ts';
import { isMarker, nameOf } from '../objects/page.ts';
import {
  compareListings,
  compareVersion,
  pairsOf,
  reportIfBlocked,
  type Update,
  type VersionPair,
} from './compare.ts';
import { deleteObsolete, rewindMark } from './deletions.ts';
import { encryptionHeadersOf, encryptionOf, mapEncryption } from './encryption.ts';
import { type OpenSyncJob, sourceHeadersOf } from './job.ts';
import { type KeyPlan, planKeys, replanKey } from './plan.ts';
import { addToTotals, requireSameLock, type Survey, type Totals } from './survey.ts';

/**
 * Copies the missing versions of each key, oldest first, and then deletes its obsolete copies if the job asks
 * for that. If a version fails, it is reported, and the rest of its key waits for another run.
 *
 * The source may have changed since the user saw the survey. So a version is copied only if the survey has
 * its encryption, and no more copies are deleted than the survey has counted.
 */
export async function transfer(job: OpenSyncJob, survey: Survey, sizes?: UploadSizes) {
  const copier = new VersionCopier(job, sizes);
  const copied: Totals = { versions: 0, markers: 0, bytes: 0 };
  const planned = new Set(survey.encryption.map(({ source }) => source));
  let [deleted, allowedDeletions] = [0, survey.deletions];

  function describe(original: IncomingHttpHeaders, lock: VersionLock) {
    requireSameLock(job, lock);
    const encryption = encryptionOf(original);
    if (!planned.has(encryption)) throw new Obstacle('not-planned');
    return encryptionHeadersOf(job.keyMap, mapEncryption(job.keyMap, encryption));
  }

  async function transferKey(plan: KeyPlan): Promise<void> {
    const { key, sourceVersions, pending } = plan;
    if (reportIfBlocked(job, plan)) return;
    if (plan.needsRewind && pending.length > 0) await rewindMark(job, plan);
    let after = plan.copies[0]?.sourceName;
    for (const version of pending) {
      const stated = {
        ...sourceHeadersOf(job, plan, nameOf(version), version.date),
        ...(after !== undefined && { [sourceHeaders.after]: encodeURIComponent(after) }),
        ...(job.isSourceLockholm && version.exposures && { [sourceHeaders.exposures]: version.exposures }),
        // A copy under the source's former name must still record its true name.
        ...(plan.markedSource !== job.sourceName && {
          [sourceHeaders.exposures]: `${job.sourceName}=${Date.now()}`,
        }),
      };
      await copier.copy(addressOf(key, version, version === sourceVersions[0]), version, {
        stated,
        describe,
      });
      addToTotals(copied, version);
      after = nameOf(version);
    }
    for (const copy of job.deletes ? plan.obsolete : []) {
      if (allowedDeletions-- <= 0) throw new Obstacle('changed-at-source');
      await deleteObsolete(job, plan, copy);
      deleted++;
    }
  }

  await forEachPlan(job, planKeys(job), async (first) => {
    for (let plan = first; ; ) {
      try {
        return await transferKey(plan);
      } catch (error) {
        if (!isSuperseded(error)) throw error;
        const next = await replanKey(job, plan.key);
        if (next.copies[0]?.sourceName === plan.copies[0]?.sourceName) throw error;
        plan = next;
      }
    }
  });
  return { copied, deleted };
}

/** Receives a version's ID at the source, and the ID of its copy. */
export type OnPair = (key: string, sourceVersion: string, version: string) => void;

/** Reports each object that differs, and updates tags and locks. See `SyncResult` for the counts. */
export async function verify(job: OpenSyncJob, onPair?: OnPair) {
  let [updated, withoutDigest] = [0, 0];
  await forEachPlan(job, planKeys(job), async (plan) => {
    const { key } = plan;
    job.onExamined();
    const pairs = pairsOf(plan);
    for (const { original, copy } of pairs) onPair?.(key, original.id, copy.id);
    if (reportIfBlocked(job, plan)) return;
    if (plan.pending.length > 0) reportCause(job, 'not-copied', key);
    if (job.deletes && plan.obsolete.length > 0) reportCause(job, 'not-deleted', key);
    await compareListings(job, plan);
    let hasDigests = true;
    for (const pair of pairs.filter(({ original }) => !isMarker(original))) {
      const { updates, hasDigest } = await compareVersion(job, plan, pair);
      for (const update of updates) await updateCopy(job, plan, pair, update);
      if (updates.length > 0) updated++;
      hasDigests &&= hasDigest;
    }
    if (!hasDigests) withoutDigest++;
  });
  return { updated, withoutDigest };
}

async function updateCopy(job: OpenSyncJob, plan: KeyPlan, { original, copy }: VersionPair, update: Update) {
  const body = Buffer.from(writeXml(update.root, update.content));
  const headers = {
    ...sourceHeadersOf(job, plan, nameOf(original), original.date),
    'content-md5': hash('md5', body, 'base64'),
    'content-type': 'application/xml',
  };
  const query = { versionId: copy.id, [update.subresource]: '' };
  await job.destination.fetch({ method: 'PUT', key: plan.key, query, headers, body });
}
