/**
 * Builds the inventory of an account's keys. One page replaces four KMS calls for each key, so each part of
 * an entry is authorized as the call that it replaces, with the key's policy and grants.
 */

import type { Target } from '@lockholm/base/aws/call';
import type { InventoryEntry, KeyUsability } from '@lockholm/base/aws/shapes/lockholm';
import { isAllowed } from '@lockholm/platform/auth/authorizer';
import { ignoreDamage } from '@lockholm/platform/database/damage';
import { scanAll } from '@lockholm/platform/database/scan-all';
import type { Kms, KmsCall } from '../dependencies.ts';
import { firstExpiry } from '../lifecycle/key-loss.ts';
import { stateOf } from '../lifecycle/key-states.ts';
import { rotates } from '../lifecycle/rotation.ts';
import { findImportSource } from '../model/export-receipts.ts';
import { arnOf, currentMaterialIfAny, type KeyRecord, storeIdOf } from '../model/key.ts';
import { parseKeyName, type StoredKey } from '../model/key-lookup.ts';
import { findLastUse } from '../model/last-use.ts';
import { lineagePrefix, lineageTable } from '../model/lineage.ts';
import { conditionValues } from '../requests/condition-keys.ts';
import { keyNotFound, keyTarget } from '../requests/find-key.ts';
import { grantCheckFor } from '../requests/grant-matching.ts';
import type { KeyRule } from '../requests/key-rule.ts';
import { listingIn, type Page, type PageRequest, page } from './shared/paging.ts';

/** How many keys are described at once, so that they share round trips to the database and the engine. */
const BATCH = 50;

/** Returns the permission check of a KMS call that has no parameters besides the key's ARN. */
export function targetOnKey(key: StoredKey, action: KeyRule['action'], call: KmsCall, kms: Kms): Target {
  const { value } = key;
  const name = { kind: 'key', accountRegion: value, id: value.id, arn: arnOf(value) } as const;
  const target = keyTarget({ name, key }, action, call);
  const conditions = conditionValues({}, {}, target.subject, call, kms);
  return { ...target, ...grantCheckFor(action, value, {}, {}, kms), conditions };
}

/** Finds a key by its id or ARN, with the permission check of DescribeKey. */
export async function findKeyToDescribe(text: string, call: KmsCall, kms: Kms) {
  const name = parseKeyName(text, call, 'id-or-arn');
  const key = await kms.keys.find(name);
  if (key !== undefined) return { key, target: targetOnKey(key, 'kms:DescribeKey', call, kms) };
  if (name.accountRegion.account === call.account) throw keyNotFound(name);
  // No policy allows the call, so it is refused as for a key that exists.
  return { key, target: keyTarget({ name, key }, 'kms:DescribeKey', call) };
}

type UsabilityOf = (key: StoredKey) => Promise<KeyUsability>;

/** Returns a page of the keys of the call's account and Region, without their stored data. */
export async function inventoryPage(
  request: PageRequest,
  call: KmsCall,
  kms: Kms,
  usabilityOf: UsabilityOf,
): Promise<Page<InventoryEntry>> {
  const { items: keys, ...rest } = await page(
    listingIn(call, 'keys'),
    request,
    { default: 1000, max: 1000 },
    (after, limit) => kms.keys.list(call, after, limit),
    ({ value }) => value.id,
  );
  const items: InventoryEntry[] = [];
  for (let start = 0; start < keys.length; start += BATCH) {
    const batch = await Array.fromAsync(keys.slice(start, start + BATCH), async (key) => ({
      key,
      allowed: await allowedParts(key, call, kms),
    }));
    items.push(
      ...(await Promise.all(
        batch.map(({ key, allowed }) => entryOf(key, allowed, call.time, kms, usabilityOf)),
      )),
    );
  }
  return { items, ...rest };
}

type AllowedParts = Record<Exclude<keyof InventoryEntry, 'KeyId' | 'KeyArn' | 'StoredData'>, boolean>;

async function allowedParts(key: StoredKey, call: KmsCall, kms: Kms): Promise<AllowedParts> {
  await call.budget.nextItem();
  const may = (action: KeyRule['action']) =>
    isAllowed(kms.authorizer, call, targetOnKey(key, action, call, kms));
  return {
    Details: await may('kms:DescribeKey'),
    LastUse: await may('kms:GetKeyLastUsage'),
    LastRotation: await may('kms:ListKeyRotations'),
    NextRotation: await may('kms:GetKeyRotationStatus'),
  };
}

async function entryOf(
  stored: StoredKey,
  allowed: AllowedParts,
  time: number,
  kms: Kms,
  usabilityOf: UsabilityOf,
): Promise<InventoryEntry> {
  const key = stored.value;
  return {
    KeyId: key.id,
    KeyArn: arnOf(key),
    ...(allowed.Details && { Details: await detailsOf(stored, time, kms, usabilityOf).catch(ignoreDamage) }),
    ...(allowed.LastUse && { LastUse: await lastUseOf(key, kms).catch(ignoreDamage) }),
    ...(allowed.LastRotation && { LastRotation: { Date: currentMaterialIfAny(key)?.rotation?.date } }),
    ...(allowed.NextRotation && { NextRotation: { Date: rotates(key) ? key.rotation.next : undefined } }),
  };
}

async function detailsOf(
  stored: StoredKey,
  time: number,
  kms: Kms,
  usabilityOf: UsabilityOf,
): Promise<InventoryEntry['Details']> {
  const withStore = await kms.keys.withStore(stored);
  const key = stored.value;
  return {
    KeyState: stateOf(withStore, time),
    Usability: await usabilityOf(withStore),
    KeySpec: key.keySpec,
    KeyUsage: key.usage,
    KeyManager: key.manager,
    Origin: key.origin,
    CreationDate: key.created,
    CustomKeyStoreId: storeIdOf(key),
    DeletionDate: key.deletionDate,
    ExpiryDate: firstExpiry(key)?.date,
    ExportedFrom: await exportingCluster(key, kms),
  };
}

/** Returns the id of the cluster that exported the key's current material. */
export async function exportingCluster(key: KeyRecord, { rows }: Kms): Promise<string | undefined> {
  const current = currentMaterialIfAny(key);
  if (current?.imported === undefined) return undefined;
  for await (const { value } of scanAll(rows, lineageTable, lineagePrefix(key, current.id))) {
    const source = value.arrival && (await findImportSource(rows, key.account, value.arrival));
    if (source !== undefined) return source.clusterId;
  }
  return undefined;
}

async function lastUseOf(key: KeyRecord, kms: Kms): Promise<InventoryEntry['LastUse']> {
  const { last, trackingStart } = await findLastUse(key, kms);
  const known = last?.time ?? key.created;
  if (trackingStart > known) return { Status: 'unknown', UnusedSince: trackingStart };
  return { Status: last ? 'used' : 'never', UnusedSince: known };
}
