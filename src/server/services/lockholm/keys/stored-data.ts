/**
 * Finds the data that any account stores under given KMS keys. It reads each bucket's tallies (its counts of
 * objects by key), so the cost does not grow with the number of objects.
 */

import type { KeyDependent, StoredData } from '../../../../base/aws/shapes/lockholm.ts';
import { accountInArn, keyArn, parseArn } from '../../../../base/ids.ts';
import { yieldIfDue } from '../../../../base/scheduling/time-slice.ts';
import { ignoreDamage } from '../../../platform/database/damage.ts';
import type { Rows } from '../../../platform/database/rows-contract.ts';
import { scanAllPastDamage } from '../../../platform/database/scan-all.ts';
import { listDisks } from '../../ec2/index.ts';
import { bucketsByAccount, readTallies, type TalliedRows } from '../../s3/index.ts';
import { listProxies } from '../../xks/index.ts';

const MAX_NAMED = 10;

/** A resource of `account` that has data under the key `arn`. */
interface Dependency {
  readonly arn: string;
  readonly account: string;
  readonly dependent: KeyDependent;
}

/** Yields `unreadable` in the place of resources whose keys are not known. */
type Dependencies = AsyncGenerator<Dependency | 'unreadable'>;

/**
 * Returns a function that gives the data under one of the keys `arns`. The result names only resources of
 * the key's own account.
 */
export async function findStoredData(
  rows: Rows,
  arns: readonly string[],
): Promise<(arn: string) => StoredData> {
  const found = new Map<string, Dependency[]>(arns.map((arn) => [arn, []]));
  const regions = new Set(arns.flatMap((arn) => parseArn(arn)?.region ?? []));
  const sources = arns.length === 0 ? [] : [inBuckets(rows, regions), onDisks(rows), behindProxies(rows)];
  let isIncomplete = false;
  for (const source of sources)
    for await (const each of source)
      if (each === 'unreadable') isIncomplete = true;
      else found.get(each.arn)?.push(each);
  return (arn) => {
    const all = found.get(arn) ?? [];
    const own = all.filter(({ account }) => account === accountInArn(arn));
    return {
      Dependents: own.slice(0, MAX_NAMED).map(({ dependent }) => dependent),
      Omitted: Math.max(0, own.length - MAX_NAMED),
      InOtherAccounts: own.length < all.length,
      IsIncomplete: isIncomplete,
    };
  };
}

async function* inBuckets(rows: Rows, regions: ReadonlySet<string>): Dependencies {
  for await (const { id, value } of scanAllPastDamage(rows, bucketsByAccount, '')) {
    // A bucket can use only keys of its own Region.
    if (value !== undefined && !regions.has(value.region)) continue;
    await yieldIfDue();
    const [account = '', Name = ''] = id.split('/');
    const tallies = value && (await rows.tallies(Name).catch(ignoreDamage));
    const content = tallies && readTallies(tallies);
    if (content === undefined) yield 'unreadable';
    else
      for (const [arn, counts] of countByKey(content))
        yield { arn, account, dependent: { Kind: 'bucket', Name, ...counts } };
  }
}

function countByKey({ versions, uploads }: TalliedRows) {
  const counts = new Map<string, { Objects: number; HasUploads: boolean }>();
  const countsOf = (arn: string) => counts.getOrInsert(arn, { Objects: 0, HasUploads: false });
  for (const { wrap, count } of versions) if (wrap.by === 'kms') countsOf(wrap.keyArn).Objects += count;
  for (const wrap of uploads) if (wrap.by === 'kms') countsOf(wrap.keyArn).HasUploads = true;
  return counts;
}

async function* onDisks(rows: Rows): Dependencies {
  const disks = await listDisks(rows).catch(ignoreDamage);
  if (disks === undefined) yield 'unreadable';
  for (const { dataKey, account, kind, id } of disks ?? [])
    if (dataKey) yield { arn: dataKey.keyArn, account, dependent: { Kind: kind, Name: id } };
}

async function* behindProxies(rows: Rows): Dependencies {
  const proxies = await listProxies(rows).catch(ignoreDamage);
  if (proxies === undefined) yield 'unreadable';
  for (const proxy of proxies ?? [])
    for (const arn of new Set(proxy.keys.map(({ keyId }) => keyArn(proxy, keyId))))
      yield { arn, account: proxy.account, dependent: { Kind: 'xks-proxy', Name: proxy.name } };
}
