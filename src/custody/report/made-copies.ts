/** Follows the copies that the server made of a subject's data, by CopyObject, UploadPartCopy or ReEncrypt. */

import { copiesTopic } from '../../platform/audit/views/receipts.ts';
import { relatedArns } from '../../services/kms/index.ts';
import { bucketArn } from '../../services/s3/index.ts';
import { actorsOf } from '../actors.ts';
import { isNegative } from '../ask/by-path.ts';
import { recorded, withBasis } from '../basis.ts';
import type { Callers } from '../collect/callers.ts';
import type { Collected } from '../collect/collector.ts';
import { disclosedCopyFacts } from '../collect/disclosures.ts';
import { ANYBODY, bucketName } from '../collect/names.ts';
import type { Sources } from '../collect/sources.ts';
import { type Fact, factsOfKind } from '../facts.ts';
import { judge } from '../judge.ts';
import { type FoundSubject, SubjectError } from './found-subject.ts';
import { readAccessOfActor } from './read-access.ts';
import type { ReporterParts } from './reporter.ts';
import { findWithHistory } from './subjects.ts';

/** Each destination costs one evaluation. */
const MAX_DESTINATIONS = 16;
const UNTRACED = 'may have access to a copy that this report cannot trace';

interface Parts {
  readonly sources: ReporterParts;
  readonly callers: Callers;
  collect(found: FoundSubject): Promise<Collected>;
}

/** Collects a subject's facts. A party that can read where its data was copied to is at best "not known". */
export async function collectWithCopies(parts: Parts, found: FoundSubject): Promise<Collected> {
  const collected = await parts.collect(found);
  const destinations = await destinationsOf(parts.sources, found);
  if (destinations.length === 0) return collected;
  const doubts =
    destinations.length > MAX_DESTINATIONS
      ? parts.callers.doubtFacts(ANYBODY, UNTRACED)
      : (await Array.fromAsync(destinations, (each) => doubtsAbout(parts, found, ...each))).flat();
  const { at, facts } = collected.facts;
  const parties = new Set(factsOfKind(facts, 'party').map(({ party }) => party));
  const added = doubts.filter(
    (fact) => fact.fact !== 'party' || (!parties.has(fact.party) && parties.add(fact.party)),
  );
  const all = { ...collected, facts: { at, facts: [...facts, ...added] } };
  await parts.sources.admit?.(found, all);
  return all;
}

/** Returns the ARNs of the keys or buckets with copies, and with copies of those, each with the time of its first. */
async function destinationsOf(
  { receipts, viewer }: Sources,
  { kind, name, keys, bucketKeys = [], earlierBuckets = [] }: FoundSubject,
): Promise<readonly (readonly [arn: string, since: number])[]> {
  const own = bucketKeys.map(({ bucket }) => [bucketArn(bucket.id), bucket.value.created] as const);
  const related = [name, ...keys.flatMap(({ record }) => (record ? relatedArns(record) : []))];
  const queue: (readonly [string, number])[] = kind === 'key' ? related.map((arn) => [arn, 0]) : [...own];
  // A copy under another name in the same bucket is covered, unless the subject is a single object.
  const covered = new Set(kind === 'object' ? [] : queue.map(([arn]) => arn));
  // Other copies of the subject's sources have the same content.
  for (const { name: source, created, isVisible } of earlierBuckets)
    if (source && (isVisible || viewer === undefined)) queue.push([bucketArn(source), created]);
  const found = new Map<string, number>();
  for (const [source, since] of queue)
    for (const { holder, first, last } of await receipts(copiesTopic(source))) {
      const from = Math.max(first, since);
      if (last < since || covered.has(holder) || (found.get(holder) ?? Infinity) <= from) continue;
      if (found.set(holder, from).size > MAX_DESTINATIONS) return [...found];
      queue.push([holder, from]);
    }
  return [...found];
}

async function doubtsAbout(
  { sources, callers, collect }: Parts,
  found: FoundSubject,
  arn: string,
  since: number,
): Promise<readonly Fact[]> {
  if (!arn.startsWith('arn:')) return callers.doubtFacts(ANYBODY, UNTRACED);
  const bucket = arn.startsWith(bucketArn('')) ? arn.slice(bucketArn('').length) : undefined;
  const name = bucket === undefined ? arn : bucketName(bucket);
  // Past readers count even if the bucket has been emptied, deleted or created again.
  const pastReaders = (isVisible: boolean) =>
    callers.receivedFacts(
      { ...found, earlierBuckets: [{ name: bucket, created: since, isVisible }] },
      [],
      new Set(),
    );
  try {
    const copy = { ...(await findWithHistory(sources, name)), caller: found.caller };
    const because = `may have access to a copy: data was copied to ${name}`;
    return [
      ...readerFacts(copy, await collect(copy), because),
      ...(copy.account === found.account ? [] : callers.doubtFacts(copy.account, because)),
      ...(bucket === undefined ? [] : await pastReaders(true)),
    ];
  } catch (error) {
    if (!(error instanceof SubjectError)) throw error;
    return [...(await pastReaders(false)), ...(await disclosedCopyFacts(sources.rows, arn))];
  }
}

/** If a group can read the copy and none of its members can alone, all of them count. */
function readerFacts({ subject }: FoundSubject, { facts }: Collected, because: string): readonly Fact[] {
  const judged = judge(facts, subject);
  const able = actorsOf(judged).filter((actor) => !isNegative(readAccessOfActor(judged, actor).ability));
  const readers = new Set<string>();
  for (const { parties } of able.toSorted((a, b) => a.parties.length - b.parties.length))
    if (!parties.some((party) => readers.has(party))) for (const party of parties) readers.add(party);
  return [
    ...factsOfKind(facts.facts, 'party').filter(({ party }) => readers.has(party)),
    ...[...readers].flatMap((party) => withBasis(recorded('journal'), { fact: 'unproven', party, because })),
  ];
}
