/**
 * Finds every key, bucket and pool (a set of volumes and snapshots that share blocks) that has, or has had,
 * the key material or content of a subject (the key, bucket, object or disk that the custody report
 * evaluates).
 *
 * The code for past reads, disclosures, notes and copies all starts from this one result. With separate
 * lists, one part of the report could miss a replica, an earlier key or a source that the other parts count.
 */

import { relatedArns } from '@lockholm/kms';
import { poolTopic } from '@lockholm/platform/audit/views/deliveries';
import { bucketArn } from '@lockholm/s3';
import type { KnownBackup, Sources } from '../../sources/index.ts';
import { type Copy, copiesOf, interchangeableKeys } from './copies.ts';
import type { Disks } from './disks.ts';
import { withEarlierMaterials } from './earlier-keys.ts';
import type { KeyHistory } from './key-history.ts';
import type { EarlierBucket, Question } from './question.ts';

/** A key, a bucket or a pool of blocks, whose reads and copies the audit log records. */
export interface RelatedPlace {
  readonly kind: 'key' | 'bucket' | 'pool';
  /**
   * The name under which the audit log indexes its reads (`Sources.deliveries`): an ARN, or a result of
   * `poolTopic`.
   */
  readonly topic: string;
  /** Events there before this time, in milliseconds since the epoch, cannot concern the subject's data. */
  readonly since: number;
  /**
   * A `source` is a bucket that the content has been in. A `twin` is a key with the same material that cannot
   * decrypt the subject's ciphertexts through the API.
   */
  readonly relation: 'own' | 'source' | 'twin';
}

export interface RelatedPlaces {
  /**
   * The subject's description. For a volume or snapshot, it includes the disks that may share its content,
   * and their keys.
   */
  readonly question: Question;
  /** The keys that have material of the subject: `ownKeys`, and those of `copies`. */
  readonly keys: readonly KeyHistory[];
  readonly places: readonly RelatedPlace[];
  /** Whether the content has also been in a bucket that is unknown, or hidden from the tenant who asks. */
  readonly hasUntracedSource: boolean;
}

export interface Related extends RelatedPlaces {
  /** The keys and materials that the content is under, including earlier ones of which a copy may exist. */
  readonly ownKeys: readonly KeyHistory[];
  readonly materials: readonly string[];
  readonly copies: readonly Copy[];
  /** The keys that can be used in place of one of `ownKeys`, each renamed to the key that it can replace. */
  readonly interchangeable: readonly KeyHistory[];
}

export async function findRelated(
  sources: Sources,
  { disks, backups }: { readonly disks: Disks; readonly backups: readonly KnownBackup[] },
  asked: Question,
): Promise<Related> {
  const question = await disks.widen(asked, backups);
  const { keys: ownKeys, materials = [] } = withEarlierMaterials(question, backups);
  const copies = await copiesOf(sources, ownKeys);
  const all = [...copies.map(({ key }) => key), ...ownKeys];
  const keys = [...new Map(all.map((key) => [key.nameInFacts, key])).values()];
  const interchangeable = interchangeableKeys(ownKeys, keys, copies);
  const { bucketKeys = [], earlierBuckets = [], disk } = question;
  const first = disk ? disks.firstWritten(disk) : (question.contentSince ?? 0);
  // Start slightly earlier, because a read that began just before a write may have seen the new data. The
  // margin is larger in a high-availability cluster, whose nodes' clocks differ.
  const since = Math.max(0, first - (sources.isNode ? NODES_SKEW_MS : SKEW_MS));
  const traced = sourcePlaces(sources, earlierBuckets);
  const ownNames = new Set([...ownKeys, ...interchangeable].map(({ name }) => name));
  const places: readonly RelatedPlace[] = [
    ...keys.flatMap((key) => keyPlaces(key, since, ownNames.has(key.name) ? 'own' : 'twin')),
    ...bucketKeys.map(({ bucket: { id, value } }) =>
      ownPlace('bucket', bucketArn(id), Math.max(value.created, since)),
    ),
    ...(disk ? [disk, ...disk.earlier] : []).map(({ pool }) => ownPlace('pool', poolTopic(pool), since)),
    ...traced.places,
  ];
  const distinct = new Map(places.map((place) => [JSON.stringify(place), place]));
  return {
    ...traced,
    question,
    keys,
    ownKeys,
    materials,
    copies,
    interchangeable,
    places: [...distinct.values()],
  };
}

const SKEW_MS = 1000;
const NODES_SKEW_MS = 300_000;

const ownPlace = (kind: RelatedPlace['kind'], topic: string, since: number): RelatedPlace => ({
  kind,
  topic,
  since,
  relation: 'own',
});

/**
 * Returns the places of a key and its replicas. A multi-Region key shares its ciphertexts with all replicas,
 * even with those that have lost their material.
 */
function keyPlaces(
  { name, nameInFacts, record }: KeyHistory,
  since: number,
  relation: RelatedPlace['relation'],
): readonly RelatedPlace[] {
  if (name === undefined) return [];
  const replicas = record ? relatedArns(record) : [];
  const created = replicas.length > 0 ? 0 : (record?.created ?? 0);
  return [nameInFacts, ...replicas].map((topic) => ({
    kind: 'key',
    topic,
    since: Math.max(created, since),
    relation,
  }));
}

/**
 * Returns the places of the buckets that the content has been in. Other accounts' buckets are omitted for a
 * tenant, who must not learn who read them.
 */
export function sourcePlaces(
  { viewer }: Sources,
  buckets: readonly EarlierBucket[],
): Pick<RelatedPlaces, 'places' | 'hasUntracedSource'> {
  const places = buckets.flatMap(({ name, created, isVisible }): readonly RelatedPlace[] =>
    name && (isVisible || viewer === undefined)
      ? [{ kind: 'bucket', topic: bucketArn(name), since: created, relation: 'source' }]
      : [],
  );
  return { places, hasUntracedSource: places.length < buckets.length };
}
