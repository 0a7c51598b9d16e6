/**
 * Reads the configuration of an account for a migration: its buckets, identities and keys. The same code
 * reads the source and the destination. The result is an *inventory* of items (resources and their settings).
 */

import type { Clients } from '../../sdk/clients.ts';
import { ignoring } from '../../sdk/errors.ts';
import type { Identity } from '../../sdk/identity.ts';
import { type Item, ofKind } from '../items.ts';
import type { Candidate } from '../selection.ts';
import { BUCKETS, readBuckets } from './buckets.ts';
import { IDENTITIES, PROVIDERS, readIdentities, readProviders } from './iam.ts';
import { forEachConcurrently, Inventory } from './inventory.ts';
import { aliasesIn, keysIn, readKeys } from './keys.ts';

export interface ReadScope {
  /** The caller's identity. If it is undefined, only buckets are read. */
  readonly identity: Identity | undefined;
  /** The Regions of the buckets. If the list is empty, all buckets are read. */
  readonly regions: readonly string[];
  /** The Regions of the keys. If this is undefined, the Regions are discovered. */
  readonly keyRegions: readonly string[] | undefined;
  /** Returns whether a key or bucket is to be read. */
  isSelected(candidate: Candidate): boolean;
}

export interface AccountReading {
  readonly inventory: Inventory;
  readonly keyRegions: readonly string[];
}

export const accountBlockName = ({ partition, account }: Identity): string =>
  `arn:${partition}:iam::${account}:root#block`;

/**
 * Reads the source's or the destination's account. Failed reads are recorded in the inventory, unless the
 * error ends the run.
 */
export async function readAccount(side: Clients, scope: ReadScope): Promise<AccountReading> {
  const { identity, regions, isSelected } = scope;
  const inventory = new Inventory(side.label);
  const partition = identity?.partition ?? 'aws';
  await inventory.list(BUCKETS, () => readBuckets(side, { partition, regions, isSelected }, inventory));
  if (identity === undefined) return { inventory, keyRegions: [] };
  await readAccountBlock(side, identity, inventory);
  await inventory.list(IDENTITIES, () => readIdentities(side.iam(), inventory));
  await inventory.list(PROVIDERS, () => readProviders(side.iam(), inventory));
  const keyRegions = scope.keyRegions ?? (await findRegions(side, inventory));
  await forEachConcurrently(keyRegions, (region) =>
    inventory.list(keysIn(region), () => readKeys(side.kms(region), region, isSelected, inventory)),
  );
  for (const item of inventory.items.values())
    if (!hasOwnArn(item, identity))
      inventory.reject(item.arn, 'the ARN does not fit its kind, name or account');
  return { inventory, keyRegions };
}

/**
 * Returns whether an item's ARN matches its kind, name and account. The plan shows ARNs, so without this
 * check a hostile source could show one resource and have another written.
 */
export function hasOwnArn(
  item: Item,
  { partition, account }: Pick<Identity, 'partition' | 'account'>,
): boolean {
  const iam = `arn:${partition}:iam::${account}:`;
  const kms = `arn:${partition}:kms:${item.region}:${account}:`;
  switch (item.kind) {
    case 'user':
    case 'group':
    case 'role':
    case 'policy':
      return item.arn === `${iam}${item.kind}${item.value?.path}${item.value?.name}`;
    case 'provider':
      return item.arn === `${iam}oidc-provider/${item.value?.url}`;
    case 'key':
      return item.arn.startsWith(kms) && /^key\/[\w-]+$/.test(item.arn.slice(kms.length));
    case 'alias':
      return item.arn.startsWith(kms) && /^alias\/[\w:/-]+$/.test(item.arn.slice(kms.length));
    default:
      return true;
  }
}

/** Returns the names under which `Inventory.unread` would record a failure to read this resource or grant. */
export function readsOf(name: string): readonly string[] {
  const [arn = ''] = name.split('#');
  const [, , service, region = '', , resource = ''] = arn.split(':');
  if (service === 'iam') return [arn, resource.startsWith('oidc-provider/') ? PROVIDERS : IDENTITIES];
  if (service !== 'kms') return [];
  if (resource.startsWith('alias/')) return [keysIn(region), aliasesIn(region)];
  return [keysIn(region), arn, ...(name === arn ? [] : [`${arn}#grants`])];
}

async function readAccountBlock(side: Clients, identity: Identity, found: Inventory): Promise<void> {
  const name = accountBlockName(identity);
  await found.attempt(name, async () => {
    const reply = await side
      .s3Control()
      .getPublicAccessBlock({ AccountId: identity.account })
      .catch(ignoring('NoSuchPublicAccessBlockConfiguration'));
    found.add({ kind: 'account-block', arn: name, name, value: reply?.PublicAccessBlockConfiguration });
  });
}

/** Returns the Regions that may have keys. The EC2 client is large, so it is imported only here. */
async function findRegions(side: Clients, found: Inventory): Promise<readonly string[]> {
  const { DescribeRegionsCommand, EC2Client } = await import('@aws-sdk/client-ec2');
  const reply = await found.attempt('the list of Regions, which --region replaces', () =>
    new EC2Client(side.settings()).send(new DescribeRegionsCommand()),
  );
  const names = [
    side.endpoint.region,
    ...ofKind(found.items.values(), 'bucket').map(({ region }) => region),
    ...(reply?.Regions ?? []).map(({ RegionName }) => RegionName),
  ];
  return [...new Set(names.flatMap((name = '') => (/^[a-z0-9-]{1,40}$/.test(name) ? name : [])))];
}
