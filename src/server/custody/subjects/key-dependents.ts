/** Finds the data that would become unreadable without a KMS key. */

import { isDeepStrictEqual } from 'node:util';
import type { KeyDependent, ListKeyDependentsResponse } from '../../../base/aws/shapes/lockholm.ts';
import { type AccountId, accountInArn, accountRegionPrefix } from '../../../base/ids.ts';
import type { Rows } from '../../platform/database/rows-contract.ts';
import { scanAll } from '../../platform/database/scan-all.ts';
import { defaultsTable, listDisks } from '../../services/ec2/index.ts';
import { aliasesByKey } from '../../services/kms/index.ts';
import { bucketsByAccount, getBucket, type StoredBucket, uploadTable } from '../../services/s3/index.ts';
import { listProxies } from '../../services/xks/index.ts';
import { SubjectError } from '../collect/found-subject.ts';
import { type KeyName, kmsKeyHistory } from '../collect/key-history.ts';
import { contentsOf, keyNameOf } from '../collect/objects.ts';
import type { Sources } from '../collect/sources.ts';

const MAX_DEPENDENTS = 1000;

/**
 * `sources` MUST be the view of `account`. Rejects with SubjectError unless `arn` is a key of that account.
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
  for await (const { id } of scanAll(rows, bucketsByAccount.as<object>(), '')) {
    const Name = id.slice(id.lastIndexOf('/') + 1);
    const bucket = await getBucket(rows, Name);
    if (bucket === undefined) continue;
    const { under = [] } = (await contentsOf(rows, Name)) ?? {};
    const Objects = under
      .filter((each) => isDeepStrictEqual(each.key, key))
      .reduce((sum, { objects }) => sum + objects, 0);
    const HasUploads = await hasUploads(rows, Name, arn);
    const IsDefault = bucket.value.region === key.region && isDefaultOf(bucket.value, arn, names);
    if (Objects > 0 || HasUploads || IsDefault)
      yield { Kind: 'bucket', Name, Objects, HasUploads, IsDefault };
  }
}

async function hasUploads(rows: Rows, bucket: string, arn: string): Promise<boolean> {
  for await (const { value } of scanAll(rows, uploadTable, `${bucket}/`))
    if ('keyArn' in value.wrap && value.wrap.keyArn === arn) return true;
  return false;
}

/** A bucket keeps its key's name as it was given: an id, an alias, or the ARN of either. */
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
