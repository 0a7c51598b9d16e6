/**
 * Finds which key materials protect the objects of a bucket, now and in the past, and counts the objects
 * under each. The custody report evaluates a bucket by these materials.
 */

import { type AccountId, parseAccountId, parseKeyId, parseKmsArn } from '@lockholm/base/ids';
import { customerKeysName, s3RootName } from '@lockholm/custody-rules/names';
import { lineageOf } from '@lockholm/kms';
import { materialsTopic } from '@lockholm/platform/audit/views/deliveries';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { scanAll } from '@lockholm/platform/database/scan-all';
import {
  bucketArn,
  bucketTable,
  type EarlierKey,
  getBucket,
  type Protection,
  type StoredBucket,
  type TalliedRows,
  worstOf,
} from '@lockholm/s3';
import type { Sources } from '../../sources/index.ts';
import { lastStored, listErasures } from '../../sources/index.ts';
import { type BucketKeyOf, bucketKeyOf } from './bucket-keys.ts';
import type { ObjectsUnder } from './found-subject.ts';
import { customerKeyHistory, type KeyName, kmsKeyHistory, s3RootHistory } from './key-history.ts';
import type { EarlierBucket, EarlierMaterial } from './question.ts';
import {
  ignoreUnknownContent,
  tallyBucket,
  tallyBucketWithAge,
  tallyObject,
  tallyPrefix,
} from './tallied-rows.ts';

export interface Contents {
  readonly account: AccountId;
  readonly bucketKey: BucketKeyOf;
  /** The key materials that protect the objects now. */
  readonly under: readonly ObjectsUnder[];
  /** The key materials that protected the content before it was re-encrypted or copied. */
  readonly earlier: readonly EarlierMaterial[];
  readonly earlierBuckets: readonly EarlierBucket[];
  /** The systems from which content was migrated. */
  readonly exposures: TalliedRows['exposures'];
  /**
   * When the oldest version was written, in milliseconds since the epoch. It is 0 if there is no version, or
   * if a version contains older, copied content. For a bucket, it can be the time of a version that has since
   * been deleted.
   */
  readonly written: number;
}

/**
 * Counts all versions in a bucket, or those of one object, by material. Returns undefined if the bucket or
 * the object does not exist. Rejects with UnknownContentError.
 */
export async function contentsOf(rows: Rows, bucket: string, object?: string): Promise<Contents | undefined> {
  const found = await getBucket(rows, bucket);
  if (found === undefined) return undefined;
  const { account } = found.value;
  const tallied = await (object === undefined
    ? tallyBucketWithAge(rows, bucket)
    : tallyObject(rows, bucket, object));
  const under = await materialsOf(rows, found, tallied);
  if (object !== undefined && under.length === 0) return undefined;
  const byKey = Map.groupBy(tallied.earlier, (key) => `${key.bucket} ${key.material}`);
  const history = [...byKey.values()].map((same) => same.reduce(worstOf));
  const written = history.length > 0 || tallied.versions.length === 0 ? 0 : tallied.oldest;
  const bucketKey = bucketKeyOf(found);
  const { exposures } = tallied;
  return { account, bucketKey, under, written, exposures, ...(await resolveHistory(rows, history, account)) };
}

/**
 * Returns the materials of the versions and uploads whose names begin with `prefix`. With `isExact`, only the
 * versions of the object named `prefix` count. Rejects with UnknownContentError.
 */
export async function materialsIn(
  rows: Rows,
  bucket: StoredBucket,
  prefix: string,
  isExact: boolean,
): Promise<readonly ObjectsUnder[]> {
  const { uploads, versions } = await tallyPrefix(rows, bucket.id, prefix, isExact);
  const exact = isExact ? await tallyObject(rows, bucket.id, prefix) : undefined;
  return materialsOf(rows, bucket, { uploads, versions: exact?.versions ?? versions });
}

/**
 * Counts the objects under each material. An unfinished upload adds its material but no object, because its
 * parts are on disk, and any writer can complete it.
 */
async function materialsOf(
  rows: Rows,
  { id, value: { account } }: StoredBucket,
  { uploads, versions }: Pick<TalliedRows, 'uploads' | 'versions'>,
): Promise<readonly ObjectsUnder[]> {
  const counted = new Map<string, ObjectsUnder>();
  for (const { wrap, count } of [...uploads.map((wrap) => ({ wrap, count: 0 })), ...versions]) {
    const under = protectionOf(wrap, id, account);
    counted.set(under.material, { ...under, objects: (counted.get(under.material)?.objects ?? 0) + count });
  }
  return Array.fromAsync(counted.values(), (under) => resolveMaterial(rows, under));
}

/** Looks up the keys and the buckets that the content had before it was re-encrypted or copied. */
async function resolveHistory(
  rows: Rows,
  history: Iterable<EarlierKey>,
  account: AccountId,
): Promise<Pick<Contents, 'earlier' | 'earlierBuckets'>> {
  const erasures = await listErasures(rows);
  const earlier: EarlierMaterial[] = [];
  const earlierBuckets: EarlierBucket[] = [];
  for (const key of history) {
    const under = await findEarlier(rows, key, account);
    const last = lastStored(key, erasures);
    const bucket = key.bucket === '' ? undefined : await getBucket(rows, key.bucket);
    const servedBy = key.remains && last === undefined ? bucket : undefined;
    earlier.push({ under, lastStored: last, isRewrapped: key.isRewrapped, servedBy });
    // If the bucket was created after the copy was recorded, it is another bucket with the same name.
    const created = bucket && bucket.value.created <= key.time ? bucket.value.created : 0;
    if (key.remains || key.bucket !== '')
      earlierBuckets.push({ name: under && key.bucket, created, isVisible: bucket !== undefined });
  }
  return { earlier, earlierBuckets };
}

/**
 * Returns the materials that a bucket has used `since` a time. Deleted objects under them may be on disk or
 * in backups.
 */
export async function usedMaterials(
  { rows, deliveries }: Sources,
  bucket: string,
  account: AccountId,
  since: number,
): Promise<readonly EarlierMaterial[]> {
  const used = (await deliveries(materialsTopic(bucketArn(bucket)))).filter(({ last }) => last >= since);
  const erasures = await listErasures(rows);
  return Array.fromAsync(
    Map.groupBy(used, ({ holder }) => holder),
    async ([material, writes]) => {
      const time = Math.max(...writes.map(({ last }) => last));
      const key = { bucket, material, time, remains: true, isRewrapped: false };
      return {
        under: await findEarlier(rows, key, account),
        lastStored: lastStored(key, erasures),
        isRewrapped: false,
      };
    },
  );
}

/** Looks up an earlier key and its material. Returns undefined if they are unknown or hidden. */
async function findEarlier(
  rows: Rows,
  { bucket, material }: EarlierKey,
  account: AccountId,
): Promise<EarlierMaterial['under']> {
  // The forms are `kms KEY_ARN MATERIAL_ID`, `s3-root ACCOUNT [ROOT_ID]` and `customer` (SSE-C).
  const [kind, name = '', id] = material.split(' ');
  const keyName = keyNameOf(name);
  const owner = parseAccountId(name);
  const stored = keyName ? await kmsKeyHistory(rows, keyName) : owner && (await s3RootHistory(rows, owner));
  const key = kind === 'customer' ? customerKeyHistory(bucket, account) : stored;
  // If no material ID was recorded, the key has only one material.
  const materialId = kind === 's3-root' ? s3RootName(name, id) : id || key?.materials[0]?.id;
  return key && materialId ? { key, material: materialId } : undefined;
}

/**
 * Fills in the material id of a key in HSMs. KMS does not return that ID to callers, but such a key has only
 * one material.
 */
export async function resolveMaterial(rows: Rows, under: ObjectsUnder): Promise<ObjectsUnder> {
  if (under.key === undefined || !under.material.startsWith('arn:')) return under;
  const [material = under.material] = (await lineageOf(rows, under.key)).keys();
  return { ...under, material };
}

function protectionOf(wrap: Protection, bucket: string, account: AccountId): Omit<ObjectsUnder, 'objects'> {
  if (wrap.by === 'customer') return { material: customerKeysName(bucket), key: undefined };
  if (wrap.by === 's3-root') return { material: s3RootName(account, wrap.root), key: undefined };
  return { material: wrap.materialId || wrap.keyArn, key: keyNameOf(wrap.keyArn) };
}

/** Parses a key ARN. Returns undefined for any other string. */
export function keyNameOf(arn: string): KeyName | undefined {
  const parsed = parseKmsArn(arn);
  const id = parsed?.resource.startsWith('key/') ? parseKeyId(parsed.resource.slice(4)) : undefined;
  return parsed && id && { account: parsed.account, region: parsed.region, id };
}

/** Returns how many objects of all buckets are under each material, or undefined if that is not known. */
export async function countObjects(rows: Rows): Promise<ReadonlyMap<string, number> | undefined> {
  const counts = new Map<string, number>();
  for await (const bucket of scanAll(rows, bucketTable, '')) {
    const tallied = await tallyBucket(rows, bucket.id).catch(ignoreUnknownContent);
    if (tallied === undefined) return undefined;
    for (const { material, objects } of await materialsOf(rows, bucket, tallied))
      counts.set(material, (counts.get(material) ?? 0) + objects);
  }
  return counts;
}
