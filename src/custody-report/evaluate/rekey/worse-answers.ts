/**
 * Finds the parties, such as the provider or a government, that would gain access if a bucket were
 * re-encrypted under another key. It compares the custody report's answers ("who can read this?") for the
 * same content under the old and the new key.
 */

import type { ChangedAnswer } from '@lockholm/base/aws/shapes/lockholm';
import { actorsOf } from '@lockholm/custody-rules/actors';
import { compareLevels } from '@lockholm/custody-rules/levels';
import { bucketName } from '@lockholm/custody-rules/names';
import type { StoredBucket } from '@lockholm/s3';
import { Collector } from '../../collect/index.ts';
import { bucketKeyOf, type FoundSubject, type KeyHistory } from '../../collect/subjects.ts';
import { collectEvidence } from '../evidence/evidence.ts';
import { toApiRating } from '../model/api-ratings.ts';
import type { ReporterParts } from '../parts.ts';
import { LevelRater } from '../rate/level-rater.ts';
import { mainParties, sameActorIn } from '../rate/main-parties.ts';
import { rateParty, ratingOf } from '../rate/rating.ts';

/** A key, and those of its materials that protect content. */
export interface KeyInUse {
  readonly key: KeyHistory;
  readonly materials: readonly string[];
}

/**
 * Returns the parties whose answer gives them more access under the new key than under one of the old keys.
 * Each old key is compared separately, because the answer for a whole bucket is that of its worst object.
 * Rejects with SubjectError or TooManyWays.
 */
export async function worseAnswers(
  sources: ReporterParts,
  bucket: StoredBucket,
  from: readonly KeyInUse[],
  to: KeyInUse,
): Promise<readonly ChangedAnswer[]> {
  const collector = await Collector.open(sources);
  const levelRaterOf = async (under: KeyInUse) => {
    const found = bucketUnder(bucket, under, sources.now());
    return new LevelRater(await collectEvidence(sources, collector, found), found.subject);
  };
  const after = await levelRaterOf(to);
  const worse = new Map<string, ChangedAnswer>();
  for (const old of from) {
    const before = await levelRaterOf(old);
    for (const actor of [...mainParties(after.evaluation), ...actorsOf(after.evaluation)]) {
      const now = rateParty(after, actor, false);
      const earlier = ratingOf(before.place(sameActorIn(before.evaluation, actor)));
      if (now.group === 'yours' || worse.has(actor.id) || compareLevels(now.level, earlier.level) >= 0)
        continue;
      worse.set(actor.id, { Name: now.name, Before: toApiRating(earlier), After: toApiRating(now) });
    }
  }
  return [...worse.values()];
}

/** Returns the bucket as if it had only new content, so that its history does not hide a difference. */
function bucketUnder(bucket: StoredBucket, { key, materials }: KeyInUse, now: number): FoundSubject {
  const name = bucketName(bucket.id);
  return {
    kind: 'bucket',
    name,
    account: bucket.value.account,
    aliases: [],
    subject: { object: name },
    keys: [key],
    materials,
    under: materials.map((material) => ({ material, key: key.name, objects: 1 })),
    bucketKeys: [bucketKeyOf(bucket)],
    contentSince: now,
  };
}
