/** Counts stored objects by the key material that protects them. */

import { type AccountId, parseAccountId, parseKeyId, parseKmsArn } from '../../../base/ids.ts';
import { customerKeysName, s3RootName } from '../../../custody/names.ts';
import { materialsTopic } from '../../platform/audit/views/deliveries.ts';
import type { Rows } from '../../platform/database/rows-contract.ts';
import { scanAll } from '../../platform/database/scan-all.ts';
import { lineageOf } from '../../services/kms/index.ts';
import {
  bucketArn,
  bucketTable,
  contentTables,
  type EarlierKey,
  getBucket,
  getObject,
  isMarker,
  type ObjectRow,
  partTable,
  type StoredBucket,
  type StoredVersion,
  timeOfUploadId,
  uploadTable,
  versionsOf,
  versionTable,
  worstOf,
} from '../../services/s3/index.ts';
import { lastStored, listErasures } from '../records/erasures.ts';
import { type BucketKeyOf, bucketKeyOf } from './bucket-keys.ts';
import { customerKeyHistory, type KeyName, kmsKeyHistory, s3RootHistory } from './key-history.ts';
import type { EarlierBucket, EarlierMaterial } from './question.ts';
import type { Sources } from './sources.ts';

export interface ObjectsUnder {
  readonly material: string;
  /** Undefined for the S3 root of the bucket's account, and for keys that clients send. */
  readonly key: KeyName | undefined;
  readonly objects: number;
}

export interface Contents {
  readonly account: AccountId;
  readonly bucketKey: BucketKeyOf;
  readonly under: readonly ObjectsUnder[];
  readonly earlier: readonly EarlierMaterial[];
  readonly earlierBuckets: readonly EarlierBucket[];
  /**
   * When the oldest version was written, in ms since the epoch. 0 if a version has older content, or none
   * exists.
   */
  readonly written: number;
}

/**
 * Counts all versions in a bucket, or those of one object, by material. Returns undefined if the bucket or
 * the object does not exist.
 */
export async function contentsOf(rows: Rows, bucket: string, object?: string): Promise<Contents | undefined> {
  const found = await getBucket(rows, bucket);
  if (found === undefined) return undefined;
  const { account } = found.value;
  const bucketKey = bucketKeyOf(found);
  const versions = object === undefined ? versionsIn(rows, bucket) : versionsNamed(rows, bucket, object);
  const history = new Map<string, EarlierKey>();
  const remember = (keys: readonly EarlierKey[] = []): void => {
    for (const key of keys) {
      const name = `${key.bucket} ${key.material}`;
      history.set(name, worstOf(key, history.get(name) ?? key));
    }
  };
  // Read uploads first, so that one that is completed in the meantime is found as an object.
  const uploads = object === undefined ? await uploadsIn(rows, found, remember) : [];
  let oldest = Infinity;
  const counted = await countVersions(rows, versions, bucket, account, (row) => {
    remember(row.earlier);
    // The key and the parts of a multipart object are older than its completion.
    oldest = Math.min(oldest, row.modified, row.parts ? timeOfUploadId(row.parts.upload) : Infinity);
  });
  const written = history.size > 0 || counted.length === 0 ? 0 : oldest;
  const under = [...new Map([...uploads, ...counted].map((each) => [each.material, each])).values()];
  if (object !== undefined && under.length === 0) return undefined;
  return { account, bucketKey, under, written, ...(await resolveHistory(rows, history.values(), account)) };
}

/** Returns the materials of the versions and uploads whose names begin with `prefix`, or equal it. */
export async function materialsIn(
  rows: Rows,
  bucket: StoredBucket,
  prefix: string,
  isExact: boolean,
): Promise<readonly ObjectsUnder[]> {
  const { id, value } = bucket;
  const versions = isExact ? versionsNamed(rows, id, prefix) : versionsIn(rows, id, prefix);
  const uploads = await uploadsIn(rows, bucket, () => undefined, prefix);
  const counted = await countVersions(rows, versions, id, value.account);
  return [...new Map([...uploads, ...counted].map((each) => [each.material, each])).values()];
}

/** Returns the materials of unfinished uploads. Their parts are on disk, and any writer can complete them. */
async function uploadsIn(
  rows: Rows,
  { id, value: { account } }: StoredBucket,
  remember: (keys?: readonly EarlierKey[]) => void,
  prefix = '',
): Promise<readonly ObjectsUnder[]> {
  const found = new Map<string, ObjectsUnder>();
  for await (const { value } of scanAll(rows, uploadTable, `${id}/${prefix}`)) {
    const under = protectionOf(value, id, account);
    found.set(under.material, { ...under, objects: 0 });
  }
  if (found.size > 0)
    for await (const { value } of scanAll(rows, partTable, `${id}/${prefix}`)) remember(value.earlier);
  return Array.fromAsync(found.values(), (under) => resolveMaterial(rows, under));
}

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
    // If the bucket was created after the entry, it is another bucket with the same name.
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

async function findEarlier(
  rows: Rows,
  { bucket, material }: EarlierKey,
  account: AccountId,
): Promise<EarlierMaterial['under']> {
  const [by, name = '', id] = material.split(' ');
  const keyName = keyNameOf(name);
  const owner = parseAccountId(name);
  const stored = keyName ? await kmsKeyHistory(rows, keyName) : owner && (await s3RootHistory(rows, owner));
  const key = by === 'customer' ? customerKeyHistory(bucket, account) : stored;
  // Only keys with a single material are recorded without its id.
  const found = by === 's3-root' ? s3RootName(name, id) : id || key?.materials[0]?.id;
  return key && found ? { key, material: found } : undefined;
}

async function* versionsIn(rows: Rows, bucket: string, prefix = ''): AsyncGenerator<StoredVersion> {
  for (const table of contentTables) yield* scanAll(rows, table, `${bucket}/${prefix}`);
}

async function* versionsNamed(rows: Rows, bucket: string, key: string): AsyncGenerator<StoredVersion> {
  const current = await getObject(rows, bucket, key);
  if (current !== undefined) yield current;
  yield* scanAll(rows, versionTable, versionsOf(bucket, key));
}

async function countVersions(
  rows: Rows,
  versions: AsyncIterable<StoredVersion>,
  bucket: string,
  account: AccountId,
  visit?: (row: ObjectRow) => void,
): Promise<readonly ObjectsUnder[]> {
  const counted = new Map<string, ObjectsUnder>();
  for await (const { value } of versions) {
    if (isMarker(value)) continue;
    visit?.(value);
    const under = protectionOf(value, bucket, account);
    const objects = (counted.get(under.material)?.objects ?? 0) + 1;
    counted.set(under.material, { ...under, objects });
  }
  return Promise.all([...counted.values()].map((under) => resolveMaterial(rows, under)));
}

/**
 * Fills in the material id of a key in HSMs. KMS does not return it to callers, but such a key has only one
 * material.
 */
export async function resolveMaterial(rows: Rows, under: ObjectsUnder): Promise<ObjectsUnder> {
  if (under.key === undefined || !under.material.startsWith('arn:')) return under;
  const [material = under.material] = (await lineageOf(rows, under.key)).keys();
  return { ...under, material };
}

function protectionOf({ wrap }: Pick<ObjectRow, 'wrap'>, bucket: string, account: AccountId): ObjectsUnder {
  if (wrap.by === 'customer') return { material: customerKeysName(bucket), key: undefined, objects: 1 };
  if (wrap.by === 's3-root') return { material: s3RootName(account, wrap.root), key: undefined, objects: 1 };
  return { material: wrap.materialId || wrap.keyArn, key: keyNameOf(wrap.keyArn), objects: 1 };
}

/** Parses a key ARN. Returns undefined for any other string. */
export function keyNameOf(arn: string): KeyName | undefined {
  const parsed = parseKmsArn(arn);
  const id = parsed?.resource.startsWith('key/') ? parseKeyId(parsed.resource.slice(4)) : undefined;
  return parsed && id && { account: parsed.account, region: parsed.region, id };
}

/** How many objects of all buckets are under each material. */
export async function countObjects(rows: Rows): Promise<ReadonlyMap<string, number>> {
  const counts = new Map<string, number>();
  for await (const { id, value } of scanAll(rows, bucketTable, '')) {
    const account = parseAccountId(value.account);
    if (account === undefined) continue;
    for (const { material, objects } of await countVersions(rows, versionsIn(rows, id), id, account))
      counts.set(material, (counts.get(material) ?? 0) + objects);
  }
  return counts;
}
