/**
 * Implements ListKeyDependents, which finds the buckets, volumes, snapshots and XKS proxies that would become
 * unusable without a KMS key.
 */

import type { KeyDependent, ListKeyDependentsResponse } from '@lockholm/base/aws/shapes/lockholm';
import { type AccountId, accountInArn, accountRegionPrefix } from '@lockholm/base/ids';
import { SubjectError } from '@lockholm/custody-rules/subject-name';
import { defaultsTable, listDisks } from '@lockholm/ebs';
import { aliasesByKey } from '@lockholm/kms';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { scanAll } from '@lockholm/platform/database/scan-all';
import { bucketsByAccount, getBucket, type Protection, type StoredBucket } from '@lockholm/s3';
import { listProxies } from '@lockholm/xks';
import type { Sources } from '../../sources/index.ts';
import { type KeyName, kmsKeyHistory } from '../shared/key-history.ts';
import { keyNameOf } from '../shared/objects.ts';
import { tallyBucket } from '../shared/tallied-rows.ts';

const MAX_DEPENDENTS = 1000;

/**
 * Returns the dependents of the key `arn`. `sources` MUST be restricted to `account` (`restrictSources`).
 *
 * @throws SubjectError if `arn` is not a key of that account, or if the keys of one of its buckets are not
 *   known.
 */
export async function listKeyDependents(
  { rows, keyOutputs }: Sources,
  account: AccountId,
  arn: string,
): Promise<ListKeyDependentsResponse> {
  const key = keyNameOf(arn);
  if (key === undefined || (await kmsKeyHistory(rows, key)) === undefined)
    throw new SubjectError(`${arn} is not the ARN of a key of your account`);
  const names = await namesOf(rows, key);
  const disks = (await listDisks(rows)).filter(({ dataKey }) => dataKey?.keyArn === arn);
  const proxies = (await listProxies(rows, key)).filter(({ keys }) =>
    keys.some(({ keyId }) => keyId === key.id),
  );
  const all: readonly KeyDependent[] = [
    ...proxies.map(({ name }) => ({ Kind: 'xks-proxy', Name: name }) as const),
    ...(await Array.fromAsync(bucketsUnder(rows, key, arn, names))),
    ...disks.map(({ kind, id, attachment }) => ({
      Kind: kind,
      Name: id,
      ...(kind === 'volume' && { IsAttached: attachment !== undefined }),
    })),
  ];
  const defaults = (await rows.get(defaultsTable, accountRegionPrefix(key)))?.value;
  const { ciphertexts, dataKeys, plaintexts } = await keyOutputs(arn);
  const users = new Set([...dataKeys.keys(), ...plaintexts.keys()].map(accountInArn));
  return {
    Dependents: all.slice(0, MAX_DEPENDENTS),
    Omitted: Math.max(0, all.length - MAX_DEPENDENTS),
    IsVolumeDefault: defaults?.keyArn === undefined ? names.has('alias/aws/ebs') : defaults.keyArn === arn,
    Ciphertexts: ciphertexts,
    OtherAccounts: [...users.difference(new Set(['', account]))].sort(),
  };
}

/** Returns the id and the aliases of a key. */
async function namesOf(rows: Rows, key: KeyName): Promise<ReadonlySet<string>> {
  const prefix = `${accountRegionPrefix(key)}${key.id}/`;
  const aliases = await Array.fromAsync(scanAll(rows, aliasesByKey, prefix), ({ id }) =>
    id.slice(prefix.length),
  );
  return new Set([key.id, ...aliases]);
}

async function* bucketsUnder(
  rows: Rows,
  key: KeyName,
  arn: string,
  names: ReadonlySet<string>,
): AsyncGenerator<KeyDependent> {
  const isUnderKey = (wrap: Protection): boolean => wrap.by === 'kms' && wrap.keyArn === arn;
  for await (const { id } of scanAll(rows, bucketsByAccount.as<object>(), '')) {
    const Name = id.slice(id.lastIndexOf('/') + 1);
    const bucket = await getBucket(rows, Name);
    if (bucket === undefined) continue;
    const { versions, uploads } = await tallyBucket(rows, Name);
    const Objects = versions.reduce((sum, { wrap, count }) => sum + (isUnderKey(wrap) ? count : 0), 0);
    const HasUploads = uploads.some(isUnderKey);
    const IsDefault = bucket.value.region === key.region && isDefaultOf(bucket.value, arn, names);
    if (Objects > 0 || HasUploads || IsDefault)
      yield { Kind: 'bucket', Name, Objects, HasUploads, IsDefault };
  }
}

/**
 * Whether the key is the bucket's default. A bucket stores its key's name as it was given: an ID, an alias,
 * or the ARN of either.
 */
function isDefaultOf(
  { encryption }: StoredBucket['value'],
  arn: string,
  names: ReadonlySet<string>,
): boolean {
  if (encryption.algorithm === 'AES256') return false;
  const { key = 'alias/aws/s3' } = encryption;
  const place = arn.slice(0, arn.lastIndexOf(':') + 1);
  return key === arn || names.has(key.startsWith(place) ? key.slice(place.length) : key);
}
