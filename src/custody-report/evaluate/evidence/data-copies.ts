/**
 * Accounts for copies of the data that a custody question is about (the "subject"). The data may have been
 * re-encrypted under another key, or copied to another bucket or "pool" (the volumes and snapshots that share
 * stored blocks), and a key may have left its HSM cluster. Each such destination is evaluated too. A party
 * that can read a copy gets a "doubt": an input to the custody rules that makes the party's answer for the
 * original data at best "Not known".
 */

import { actorsOf } from '@lockholm/custody-rules/actors';
import { recorded, withBasis } from '@lockholm/custody-rules/basis';
import { FactIndex } from '@lockholm/custody-rules/clause';
import {
  ASK_OPERATOR,
  type Doubt,
  doubtAbout,
  hasUnknownOrigin,
  NEW_DATA,
} from '@lockholm/custody-rules/doubts';
import { type Fact, factsOfKind } from '@lockholm/custody-rules/facts';
import { isSafe } from '@lockholm/custody-rules/levels';
import { ANYBODY, bucketName } from '@lockholm/custody-rules/names';
import { SubjectError } from '@lockholm/custody-rules/subject-name';
import { copiesTopic, IN_PLACE, poolTopic } from '@lockholm/platform/audit/views/deliveries';
import { bucketArn } from '@lockholm/s3';
import {
  type Collected,
  type Collector,
  disclosedCopyFacts,
  type FactsOfCopies,
  type Sources,
} from '../../collect/index.ts';
import {
  type FoundSubject,
  findWithHistory,
  hasCopy,
  type RelatedPlace,
  sourcePlaces,
  transferredKeySubjects,
  UnknownContentError,
  usedMaterials,
} from '../../collect/subjects.ts';
import type { ReporterParts } from '../parts.ts';
import { LevelRater } from '../rate/level-rater.ts';
import { mainParties } from '../rate/main-parties.ts';

/** The maximum number of destinations to follow. Each costs one evaluation. */
const MAX_DESTINATIONS = 16;

interface Destination {
  /**
   * The name of an HSM key, the ARN of a key or bucket, or a pool's name in the audit log index
   * (`poolTopic`).
   */
  readonly place: string;
  /** The time of the first copy, in ms since the epoch. */
  readonly since: number;
  /** For a pool, the ARN of its key. */
  readonly key: string;
}

interface Parts {
  readonly sources: ReporterParts;
  readonly collector: Collector;
  collect(found: FoundSubject, ofCopies?: FactsOfCopies): Promise<Collected>;
}

/** Collects a subject's facts, including the doubts about parties that can read a copy of its data. */
export async function collectWithCopies(parts: Parts, found: FoundSubject): Promise<Collected> {
  return parts.collect(found, async ({ places }) => {
    const destinations = await holdersOf(parts.sources, found, places);
    if (destinations.length > MAX_DESTINATIONS) return untraced(parts);
    return (await Array.fromAsync(destinations, (each) => doubtsAbout(parts, found, each))).flat();
  });
}

/**
 * Returns every other subject that holds some of this subject's data. The switch is exhaustive, so a new kind
 * of subject must define how its data can leave.
 */
async function holdersOf(
  sources: Sources,
  found: FoundSubject,
  places: readonly RelatedPlace[],
): Promise<readonly Destination[]> {
  switch (found.kind) {
    case 'hsm-cluster':
      return (await transferredKeySubjects(sources.rows, found)).map(({ name }) => ({
        place: name,
        since: 0,
        key: '',
      }));
    // The collector already follows a key from its cluster into KMS. A `resource` of another service is
    // evaluated by its keys alone.
    case 'hsm-key':
    case 'resource':
      return [];
    case 'key':
    case 's3-root':
    case 'bucket':
    case 'object':
    case 'volume':
    case 'snapshot':
      return destinationsOf(sources, found, places);
  }
}

/** Returns the places that the data was copied to, directly or through other copies. */
async function destinationsOf(
  { deliveries }: Sources,
  { kind }: FoundSubject,
  places: readonly RelatedPlace[],
): Promise<readonly Destination[]> {
  // For a key, follow what the key has encrypted. For other subjects, follow their buckets or pools. Also
  // follow the places that they were copied from, because other copies from there have the same content.
  const starts = places.filter(
    (place) => (place.kind === 'key') === (kind === 'key') && place.relation !== 'twin',
  );
  const own = starts.flatMap(({ topic, relation }) => (relation === 'own' ? topic : []));
  const queue = starts.map(({ topic, since }): readonly [string, number] => [topic, since]);
  // A copy under another name in the same bucket is covered, unless the subject is a single object.
  const covered = new Set(kind === 'object' ? [] : own);
  const found = new Map<string, Destination>();
  // For each destination, the audit log records the times of the first and the last copy.
  for (const [source, since] of queue)
    for (const { holder: place, of, first, last } of await deliveries(copiesTopic(source))) {
      const from = Math.max(first, since);
      if (last < since || covered.has(place) || (found.get(place)?.since ?? Infinity) <= from) continue;
      // Skip in-place re-encryption, because an object's database row already lists its earlier keys.
      if (of === IN_PLACE && own.includes(place)) continue;
      if (found.set(place, { place, since: from, key: of }).size > MAX_DESTINATIONS)
        return [...found.values()];
      queue.push([place, from]);
    }
  return [...found.values()];
}

function doubtsAbout(parts: Parts, found: FoundSubject, to: Destination): Promise<readonly Fact[]> {
  if (to.place.startsWith(poolTopic(''))) return poolDoubts(parts, found, to);
  return to.place.startsWith(bucketArn(''))
    ? bucketDoubts(parts, found, to)
    : namedDoubts(parts, found, to.place);
}

async function bucketDoubts(parts: Parts, found: FoundSubject, { place, since }: Destination) {
  const { sources, collector } = parts;
  const bucket = place.slice(bucketArn('').length);
  const finding = findWithHistory(sources, bucketName(bucket));
  const isUnknown = await finding.then(
    () => false,
    (error: unknown) => error instanceof UnknownContentError,
  );
  const present = await unlessRefused(finding);
  // Deleted objects are traced below, from the time of the copy.
  const copy = present?.isEmptied ? undefined : present;
  const traced = sourcePlaces(sources, [{ name: bucket, created: since, isVisible: copy !== undefined }]);
  const doubts = [
    ...(isUnknown ? untraced(parts) : []),
    ...(copy ? await copyDoubts(parts, found, copy) : []),
    ...(await collector.callers.receivedFacts({ question: found, keys: [], ...traced }, new Set())),
  ];
  if (copy?.bucketKeys?.every(({ bucket }) => bucket.value.created <= since)) return doubts;
  // The bucket has been emptied, deleted or created again, but the disk or a backup may still have the copy.
  const used = await usedMaterials(sources, bucket, found.account, since);
  const earlier = used.filter((each) => hasCopy(each, collector.backups));
  for (const { under, ...rest } of earlier) {
    const name = bucketName(bucket);
    const deleted: FoundSubject | undefined = under && {
      kind: 'bucket',
      name,
      account: under.key.account,
      aliases: [],
      subject: { object: name },
      keys: [],
      under: [],
      earlier: [{ under, ...rest }],
    };
    doubts.push(...(deleted ? await copyDoubts(parts, found, deleted) : untraced(parts)));
  }
  return [...doubts, ...(await disclosedCopyFacts(sources.rows, place))];
}

/**
 * Returns the doubts about a copy in a pool. Evaluating one disk is enough, because that includes its related
 * disks. If only a backup still has the pool, the pool's key is evaluated.
 */
async function poolDoubts(parts: Parts, found: FoundSubject, { place, key }: Destination) {
  const { callers, disks, backups } = parts.collector;
  const pool = place.slice(poolTopic('').length);
  const [disk] = disks.inPool(pool);
  const isReplaced = found.disk?.supposed === 'replaced';
  if (disk && !(isReplaced && disk.account === found.account)) return namedDoubts(parts, found, disk.arn);
  const places = [{ kind: 'pool', topic: place, since: 0, relation: 'own' }] as const;
  const mayRemain = !isReplaced && (await disks.remains(pool, backups));
  return [
    ...(await callers.receivedFacts(
      { question: found, keys: [], places, hasUntracedSource: false },
      new Set(),
    )),
    ...(mayRemain ? await namedDoubts(parts, found, key) : []),
  ];
}

async function namedDoubts(parts: Parts, found: FoundSubject, name: string): Promise<readonly Fact[]> {
  const copy = await unlessRefused(findWithHistory(parts.sources, name));
  return copy ? copyDoubts(parts, found, copy) : untraced(parts);
}

async function copyDoubts(parts: Parts, found: FoundSubject, copy: FoundSubject): Promise<readonly Fact[]> {
  // Omit the systems from which the destination was migrated (`exposures`). They have had the migrated data,
  // but not data that was copied in later.
  const collected = await unlessRefused(parts.collect({ ...copy, caller: found.caller, exposures: [] }));
  if (collected === undefined) return untraced(parts);
  const doubt = {
    because: `may have access to a copy: data was copied to ${copy.name}`,
    settle: `Ask the same question about ${copy.name}, or erase that copy and its backups.`,
  };
  return [
    ...parts.collector.callers.withOwnerAsTenant(found, found.account, readerFacts(copy, collected, doubt)),
    ...(hasUnknownHolder(collected) ? parts.collector.callers.doubtFacts(ANYBODY, doubt) : []),
    ...(copy.account === found.account ? [] : parts.collector.callers.doubtFacts(copy.account, doubt)),
  ];
}

/** Whether the answer is "not known" even for parties that the facts do not name. */
function hasUnknownHolder({ facts }: Collected): boolean {
  const world = new FactIndex(facts);
  return (
    doubtAbout(world, []) !== undefined ||
    world.each('came').some(({ material }) => hasUnknownOrigin(world, material))
  );
}

/** Returns a doubt about every party, for a copy that cannot be followed. */
const untraced = ({ collector, sources }: Parts): readonly Fact[] =>
  collector.callers.doubtFacts(ANYBODY, {
    because: 'may have access to a copy that this report cannot trace',
    settle: sources.viewer === undefined ? NEW_DATA : ASK_OPERATOR,
  });

/** Returns undefined if the subject does not exist, or if the tenant may not ask about it. */
const unlessRefused = <T>(result: Promise<T>): Promise<T | undefined> =>
  result.catch((error: unknown) => {
    if (error instanceof SubjectError) return undefined;
    throw error;
  });

/**
 * Returns a doubt for each party that may read the copy. If only a group of parties can read it, all its
 * members count.
 */
function readerFacts({ subject }: FoundSubject, { facts }: Collected, doubt: Doubt): readonly Fact[] {
  const levelRater = new LevelRater({ facts }, subject);
  // For the original, governments are evaluated without the owner's own parties, so do the same for the copy.
  const ableActors = [...actorsOf(levelRater.evaluation), ...mainParties(levelRater.evaluation)]
    .flatMap((actor) => [...new Set([actor, levelRater.withoutYours(actor)])])
    .filter((actor) => !isSafe(levelRater.own(actor).level));
  const readers = new Set<string>();
  for (const { parties } of ableActors.toSorted((a, b) => a.parties.length - b.parties.length))
    if (!parties.some((party) => readers.has(party))) for (const party of parties) readers.add(party);
  // Copy the jurisdictions of external parties too, such as the host of the copy's HSMs. The original's facts
  // may lack them.
  const isExternalPrincipal = (party: string) => levelRater.evaluation.parties.owner(party) === party;
  return [
    ...factsOfKind(facts.facts, 'party').filter(({ party }) => readers.has(party)),
    ...factsOfKind(facts.facts, 'jurisdiction').filter(
      ({ party }) => readers.has(party) && isExternalPrincipal(party),
    ),
    ...[...readers].flatMap((party) => withBasis(recorded('journal'), { fact: 'unproven', party, ...doubt })),
  ];
}
