/**
 * Finds what still exposes a bucket's data after a re-encryption: the database and the backups keep the
 * objects under their earlier keys. `lockholm key rekey` prints the result at its end.
 */

import type { ChangedAnswer, OldCopies } from '@lockholm/base/aws/shapes/lockholm';
import { compareLevels } from '@lockholm/custody-rules/levels';
import { type Collected, Collector } from '../../collect/index.ts';
import type { KnownBackup } from '../../collect/state.ts';
import { backupsWith, type FoundSubject, hasCopy } from '../../collect/subjects.ts';
import { backupSteps, dayAfter, endOfCopies } from '../advise/backup-steps.ts';
import { ERASE_COMMAND, moveSources } from '../advise/earlier-copies.ts';
import { collectEvidence } from '../evidence/evidence.ts';
import { toApiRating } from '../model/api-ratings.ts';
import type { ReporterParts } from '../parts.ts';
import { LevelRater } from '../rate/level-rater.ts';
import { mainParties, sameActorIn } from '../rate/main-parties.ts';
import { rateActor, rateParty } from '../rate/rating.ts';

const IN_DATABASE =
  'The database still has the old data keys, which the old key decrypts. Writes wait while they are erased.';

/** Returns undefined if no copy under an earlier key remains. Rejects with SubjectError or TooManyWays. */
export async function findOldCopies(
  sources: ReporterParts,
  found: FoundSubject,
): Promise<OldCopies | undefined> {
  const collector = await Collector.open(sources);
  const earlier = (found.earlier ?? []).filter((each) => hasCopy(each, collector.backups));
  if (earlier.length === 0) return undefined;
  const collected = await collectEvidence(sources, collector, found);
  const lastStored = Math.max(...earlier.map((each) => each.lastStored ?? Infinity));
  const isOnServer = lastStored === Infinity;
  const removal = backupSteps(collected, isOnServer ? undefined : lastStored);
  const backups = new Set(earlier.flatMap((each) => backupsWith(each, collector.backups)));
  const now = sources.now();
  // A rewrapped object keeps its data key, so erasing its old copies does not end the exposure.
  const withoutCopies = { ...found, earlier: found.earlier?.filter(({ isRewrapped }) => isRewrapped) ?? [] };
  const after = await collectEvidence(sources, collector, withoutCopies);
  // While the source of a copy is under the old key, neither the erasure nor a date changes an answer.
  const sourceMoves = isOnServer ? moveSources(found) : [];
  const willEnd = !removal.isCountedForGood && sourceMoves.length === 0;
  return {
    Exposures: [
      ...(isOnServer ? [IN_DATABASE, ...sourceMoves] : []),
      ...describeBackups([...backups], (backup) => endOfCopies(backup, Math.min(lastStored, now), now)),
    ],
    Steps: [
      ...(isOnServer ? [ERASE_COMMAND] : []),
      ...removal.steps.filter((step) => step !== removal.waiting?.step),
    ],
    Date: willEnd ? removal.waiting?.date : undefined,
    Better: willEnd ? betterAnswers(found, collected, after) : [],
  };
}

/** Returns a sentence for each kind of backup. */
function describeBackups(
  backups: readonly KnownBackup[],
  expiryOf: (backup: KnownBackup) => number | undefined,
): readonly string[] {
  const sentences = backups.map((backup) => {
    if (backup.kind === 'database') return 'PostgreSQL’s logs, replicas and backups have the old data keys.';
    if (backup.where === 'bucket')
      return 'The backup in a bucket has the old ciphertext. Its provider may keep what is pruned, so the custody report keeps counting it.';
    const expiry = expiryOf(backup);
    return expiry === undefined
      ? 'A backup without a known expiry date has the old ciphertext.'
      : `The continuous backup has the old ciphertext until ${dayAfter(expiry)}.`;
  });
  return [...new Set(sentences)];
}

function betterAnswers(
  { subject }: FoundSubject,
  now: Collected,
  later: Collected,
): readonly ChangedAnswer[] {
  const [before, after] = [new LevelRater(now, subject), new LevelRater(later, subject)];
  return mainParties(before.evaluation).flatMap((actor) => {
    const from = rateParty(before, actor, true);
    const to = rateActor(after, sameActorIn(after.evaluation, actor));
    return compareLevels(to.level, from.level) > 0
      ? { Name: from.name, Before: toApiRating(from), After: toApiRating(to) }
      : [];
  });
}
