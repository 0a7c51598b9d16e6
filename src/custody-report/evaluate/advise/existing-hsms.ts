/**
 * Finds what the owner already has of the encryption option `own-hsms`, so that the advice lists only the
 * steps that are still needed.
 *
 * Nothing here decides that a key store is safe. The move to it is simulated with the store's real history.
 * If that gives no better answer, the next candidate is tried.
 */

import { type AccountRegion, accountRegionPrefix, HOME_REGION, keyArn } from '@lockholm/base/ids';
import { shellCommand as sh } from '@lockholm/base/text/printable';
import { clusterTable, presentProvider, tenantMachineTable } from '@lockholm/cloudhsm';
import { OWN_PREMISES } from '@lockholm/custody-rules/jurisdictions';
import { isConnected, type KeyRecord, type KeyStoreRecord, keyStoreTable, keyTable } from '@lockholm/kms';
import { scanAll } from '@lockholm/platform/database/scan-all';
import type { Sources } from '../../collect/index.ts';
import { type FoundSubject, findSubject, type KeyHistory } from '../../collect/subjects.ts';
import { createStoreSteps } from '../simulate/encryption-option-text.ts';
import { NEW_KEY, newMaterialIn } from '../simulate/what-if.ts';

/** The most key stores to try. Each costs several evaluations. */
const MAX_STORES = 3;

/** A way to a key in the owner's HSMs that is shorter than setting up a machine. */
export interface Shortcut {
  /** The words for the key, as in "encrypt the data again under ...". */
  readonly place: string;
  /** The steps after which the key exists. */
  readonly steps: readonly string[];
  /** The key's name in commands. The default is the placeholder NEW_KEY. */
  readonly keyName?: string;
  /** The key to simulate. The default is a key in a new store on the owner's premises. */
  readonly key?: KeyHistory;
}

/** Returns the ways to a key in HSMs on another machine than the server's, the shortest first. */
export async function findShortcuts(sources: Sources, found: FoundSubject): Promise<readonly Shortcut[]> {
  const stores = (await findRemoteStores(sources, regionOf(found))).slice(0, MAX_STORES);
  const keys = await findKeysToReuse(sources, found, stores);
  const withNewKey = stores.map((store) => ({
    place: `a new key in the key store ${store.name}`,
    steps: [sh`lockholm key create NEW_KEY --key-store ${store.name}`],
    key: {
      nameInFacts: NEW_KEY,
      account: store.account,
      isSupposed: true,
      materials: [newMaterialIn(store, sources.now())],
    },
  }));
  return [...keys, ...withNewKey, ...(await withNewStore(sources, found))];
}

function regionOf({ account, bucketKeys, keys }: FoundSubject): AccountRegion {
  return { account, region: bucketKeys?.[0]?.bucket.value.region ?? keys[0]?.name?.region ?? HOME_REGION };
}

/** Returns the connected key stores whose HSMs are on another machine, the newest first. */
async function findRemoteStores({ rows }: Sources, place: AccountRegion): Promise<readonly KeyStoreRecord[]> {
  const prefix = accountRegionPrefix(place);
  const clusters = await Array.fromAsync(scanAll(rows, clusterTable, prefix), ({ value }) => value);
  const stores = await Array.fromAsync(scanAll(rows, keyStoreTable, prefix), ({ value }) => value);
  return stores
    .filter(
      (store) =>
        isConnected(store) && clusters.some(({ id, elsewhere }) => id === store.clusterId && elsewhere),
    )
    .sort((a, b) => b.created - a.created);
}

/**
 * Returns the key that the owner has probably created for a bucket: one that some of its objects are already
 * under, or else the newest key, if that has encrypted nothing. A key that protects other data is not
 * offered, because its users could then read this data too.
 */
async function findKeysToReuse(
  sources: Sources,
  found: FoundSubject,
  stores: readonly KeyStoreRecord[],
): Promise<readonly Shortcut[]> {
  if (stores.length === 0 || (found.kind !== 'bucket' && found.kind !== 'object')) return [];
  const storeOf = ({ inStore }: KeyRecord) => stores.find(({ id }) => id === inStore?.id);
  const candidates: KeyRecord[] = [];
  for await (const { value } of scanAll(sources.rows, keyTable, accountRegionPrefix(regionOf(found))))
    if (value.state === 'Enabled' && storeOf(value)) candidates.push(value);
  const newest = candidates.toSorted((a, b) => b.created - a.created)[0];
  const isUnused = newest && (await sources.keyOutputs(keyArn(newest, newest.id))).ciphertexts === 0;
  const record =
    candidates.find(({ id }) => found.keys.some(({ name }) => name?.id === id)) ?? (isUnused && newest);
  if (!record) return [];
  const { keys, aliases } = await findSubject(sources.rows, keyArn(record, record.id));
  const keyName = aliases[0] ?? record.id;
  const place = `${keyName} in the key store ${storeOf(record)?.name}`;
  return keys.map((key) => ({ place, steps: [], keyName, key }));
}

/**
 * Returns the way through a new key store, if the account has HSM machines. All of them must stand on its own
 * premises, because the simulation assumes that, and the new HSMs may be placed on any of them.
 */
async function withNewStore({ rows }: Sources, { account }: FoundSubject): Promise<readonly Shortcut[]> {
  const all = await Array.fromAsync(scanAll(rows, tenantMachineTable, `${account}/`), ({ value }) => value);
  const machines = all.filter(({ markedLost }) => markedLost === undefined);
  const [first] = machines;
  const isOwn = machines.every((each) => !each.wasOnServer && presentProvider(each)?.name === OWN_PREMISES);
  if (first === undefined || !isOwn) return [];
  return [{ place: `a key in HSMs on your machine ${first.host}`, steps: createStoreSteps(first.host) }];
}
