/** Counts stored objects by the key material that protects them. */

import { type AccountId, parseAccountId, parseKeyId, parseKmsArn } from '../../core/ids.ts';
import type { Rows } from '../../platform/database/rows-contract.ts';
import { scanAll } from '../../platform/database/scan-all.ts';
import { lineageOf } from '../../services/kms/index.ts';
import {
  bucketTable,
  contentTables,
  type EarlierKey,
  earlierKeysOf,
  getBucket,
  getObject,
  isMarker,
  type ObjectRow,
  type StoredVersion,
  versionsOf,
  versionTable,
  worstOf,
} from '../../services/s3/index.ts';
import { lastStored, listErasures } from '../erasures.ts';
import { type BucketKeyOf, bucketKeyOf } from './bucket-keys.ts';
import type { EarlierMaterial } from './earlier-keys.ts';
import { customerKeyHistory, type KeyName, kmsKeyHistory, s3RootHistory } from './key-history.ts';
import { customerKeysName, s3RootName } from './names.ts';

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
}

/**
 * Counts all versions in a bucket, or those of one object, by material. Returns undefined if the bucket or the object
 * does not exist.
 */
export async function contentsOf(rows: Rows, bucket: string, object?: string): Promise<Contents | undefined> {
  const found = await getBucket(rows, bucket);
  if (found === undefined) return undefined;
  const { account } = found.value;
  const bucketKey = bucketKeyOf(found);
  const versions = object === undefined ? versionsIn(rows, bucket) : versionsNamed(rows, bucket, object);
  const history = new Map<string, EarlierKey>();
  const under = await countVersions(rows, versions, bucket, account, (row) => {
    for (const key of earlierKeysOf(row, Infinity)) {
      const name = `${key.bucket} ${key.material}`;
      history.set(name, worstOf(key, history.get(name) ?? key));
    }
  });
  if (object !== undefined && under.length === 0) return undefined;
  const erasures = await listErasures(rows);
  const earlier = [...history.values()].map(async (key) => ({
    under: await findEarlier(rows, key, account),
    lastStored: lastStored(key, erasures),
    isRewrapped: key.isRewrapped,
  }));
  return { account, bucketKey, under, earlier: await Promise.all(earlier) };
}

async function findEarlier(
  rows: Rows,
  { bucket, material }: EarlierKey,
  account: AccountId,
): Promise<EarlierMaterial['under']> {
  const [by, name = '', id] = material.split(' ');
  const [keyName, owner] = [keyNameOf(name), parseAccountId(name)];
  const stored = keyName ? await kmsKeyHistory(rows, keyName) : owner && (await s3RootHistory(rows, owner));
  const key = by === 'customer' ? customerKeyHistory(bucket, account) : stored;
  // Only keys with a single material are recorded without its id.
  const found = id || key?.materials[0]?.id;
  return key && found ? { key, material: found } : undefined;
}

async function* versionsIn(rows: Rows, bucket: string): AsyncGenerator<StoredVersion> {
  for (const table of contentTables) yield* scanAll(rows, table, `${bucket}/`);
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
 * Fills in the material id of a key in HSMs. KMS does not return it to callers, but such a key has only one material.
 */
export async function resolveMaterial(rows: Rows, under: ObjectsUnder): Promise<ObjectsUnder> {
  if (under.key === undefined || !under.material.startsWith('arn:')) return under;
  const [material = under.material] = (await lineageOf(rows, under.key)).keys();
  return { ...under, material };
}

function protectionOf({ wrap }: ObjectRow, bucket: string, account: AccountId): ObjectsUnder {
  if (wrap.by === 'customer') return { material: customerKeysName(bucket), key: undefined, objects: 1 };
  if (wrap.by === 's3-root') return { material: s3RootName(account), key: undefined, objects: 1 };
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
