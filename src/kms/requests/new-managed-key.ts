/** Creates AWS managed keys, one per service, account and Region. */

import { type AccountRegion, assertDefined, parseAliasName } from '@lockholm/base/ids';
import { ignoreConflict } from '@lockholm/platform/database/conflict';
import { joinChanges } from '@lockholm/platform/database/table';
import type { Kms } from '../dependencies.ts';
import { newEmptyKey, newKey, SYMMETRIC } from '../lifecycle/new-key.ts';
import { putNewAlias } from '../model/aliases.ts';
import { arnOf, type KeyRecord } from '../model/key.ts';
import type { StoredKey } from '../model/key-lookup.ts';
import { type ManagedService, managedAlias } from '../model/managed-services.ts';
import { managedKeyPolicy } from './key-policy.ts';

/**
 * Creates the service's key and alias, and returns the key. If a concurrent call has created the key first,
 * returns that key.
 */
export async function managedKey(
  service: ManagedService,
  accountRegion: AccountRegion,
  kms: Kms,
): Promise<StoredKey | undefined> {
  const alias = assertDefined(parseAliasName(managedAlias(service)), 'alias name');
  // A conflict on the alias row means that another call created the key first.
  await createManagedKey(service, accountRegion, kms).catch(ignoreConflict);
  const found = await kms.aliases.find(accountRegion, alias);
  return found && kms.keys.get(accountRegion, found.value.target);
}

const traitsOf = (service: ManagedService, { account, region }: AccountRegion) =>
  ({
    account,
    region,
    ...SYMMETRIC,
    manager: 'AWS',
    description: `Default key that protects my ${service.protects} when no other key is defined`,
    multiRegion: false,
    policy: managedKeyPolicy(account, region, service),
    tags: [],
  }) as const;

/**
 * Returns the record that the service's key would have if it were created now, without its material. Nothing
 * is stored, and the real key will have another ID.
 */
export function simulateManagedKey(
  service: ManagedService,
  accountRegion: AccountRegion,
  time: number,
): KeyRecord {
  const { record } = newEmptyKey(traitsOf(service, accountRegion), { time, eventId: '' });
  return { ...record, origin: 'AWS_KMS', state: 'Enabled' };
}

async function createManagedKey(
  service: ManagedService,
  accountRegion: AccountRegion,
  kms: Kms,
): Promise<void> {
  const event = kms.events.begin();
  const { record, change } = await newKey(kms, traitsOf(service, accountRegion), event, true);
  const name = assertDefined(parseAliasName(managedAlias(service)), 'alias name');
  const alias = putNewAlias(accountRegion, {
    name,
    target: record.id,
    created: event.time,
    updated: event.time,
  });
  await kms.events.commit(joinChanges(change, alias), {
    ...event,
    ...accountRegion,
    name: 'CreateKey',
    isRequested: true,
    resources: [arnOf(record)],
    additionalEventData: { service: service.id, keyMaterialId: record.materials[0]?.id ?? null },
  });
}
