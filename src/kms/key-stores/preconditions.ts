/**
 * Checks the preconditions of operations on custom key stores and their HSM clusters (KMS API reference,
 * "CreateCustomKeyStore").
 */

import { parseX509 } from '@lockholm/base/crypto/untrusted';
import type { AccountRegion } from '@lockholm/base/ids';
import type { Kms, KmsCall } from '../dependencies.ts';
import {
  clusterInvalidConfiguration,
  clusterNotActive,
  clusterNotFound,
  incorrectTrustAnchor,
  limitExceeded,
  storeInvalidState,
  storeNameInUse,
  validationError,
} from '../errors.ts';
import {
  type AnyKeyStore,
  isConnected,
  type KeyStoreRecord,
  type StoredKeyStore,
} from '../model/cloudhsm-key-store.ts';
import type { StoredExternalStore } from '../model/external-key-store.ts';
import type { HsmCluster, HsmClusters, HsmMember } from '../model/hsm-clusters.ts';

const MAX_KEY_STORES = 10;

type StoreType = AnyKeyStore['type'];

/** Matches the request members that belong to the other type of store. */
const foreignMembers: Readonly<Record<StoreType, RegExp>> = {
  AWS_CLOUDHSM: /^XksProxy/,
  EXTERNAL_KEY_STORE: /^(?:CloudHsmClusterId|TrustAnchorCertificate|KeyStorePassword)$/,
};

/** Throws ValidationException if the request has a member for the other type of store. */
export function requireMembersOfType(input: object, type: StoreType): void {
  for (const [name, value] of Object.entries(input))
    if (value !== undefined && foreignMembers[type].test(name))
      throw validationError(`${name} cannot be specified for custom key stores of type ${type}.`);
}

/** Returns a member that this type of store requires, or throws ValidationException if it is missing. */
export function requireMember<T>(value: T | undefined, name: string, type: StoreType = 'AWS_CLOUDHSM'): T {
  if (value === undefined)
    throw validationError(`${name} is required for custom key stores of type ${type}.`);
  return value;
}

/** Throws CustomKeyStoreNameInUseException if a store other than `id` has the name. */
export function requireFreeName(
  { id, name }: { readonly id?: string; readonly name: string },
  stores: readonly AnyKeyStore[],
): void {
  if (stores.some((store) => store.name === name && store.id !== id))
    throw storeNameInUse(`There is a custom key store ${name} in this account and Region already.`);
}

/** Throws LimitExceededException unless the account and Region may have another store. */
export function requireStoreQuota(stores: readonly AnyKeyStore[]): void {
  if (stores.length >= MAX_KEY_STORES)
    throw limitExceeded(
      `There are ${MAX_KEY_STORES} custom key stores in this account and Region, which is the limit.`,
    );
}

/** An active cluster, which always has its certificates. */
export interface ActiveCluster extends HsmCluster {
  readonly trustAnchor: string;
  readonly clusterCertificateFingerprint: string;
}

/** Loads a cluster. Rejects with CloudHsmClusterNotFoundException or CloudHsmClusterNotActiveException. */
export async function activeCluster(
  accountRegion: AccountRegion,
  id: string,
  clusters: HsmClusters,
): Promise<ActiveCluster> {
  const cluster = await findCluster(accountRegion, id, clusters);
  const { state, trustAnchor, clusterCertificateFingerprint } = cluster;
  if (state !== 'ACTIVE' || trustAnchor === undefined || clusterCertificateFingerprint === undefined)
    throw clusterNotActive(`The cluster ${id} is not active: its state is ${state}.`);
  return { ...cluster, trustAnchor, clusterCertificateFingerprint };
}

async function findCluster(
  accountRegion: AccountRegion,
  id: string,
  clusters: HsmClusters,
): Promise<HsmCluster> {
  const cluster = await clusters.find(accountRegion, id);
  if (cluster === undefined) throw clusterNotFound();
  return cluster;
}

const inTwoZones = (hsms: readonly HsmMember[]): boolean => new Set(hsms.map(({ zone }) => zone)).size >= 2;

/**
 * Throws CloudHsmClusterInvalidConfigurationException unless HSMs are serving in at least two availability
 * zones.
 */
export function requireTwoZones({ id, hsms }: HsmCluster): void {
  if (!inTwoZones(hsms.filter(({ serves }) => serves))) throw tooFewHsms(id);
}

/**
 * Rejects with CloudHsmClusterInvalidConfigurationException unless the store's cluster can keep a new key on
 * two HSMs in different availability zones, and back it up without replacing the last copy of another key.
 */
export async function requireNewKeys(store: KeyStoreRecord, clusters: HsmClusters): Promise<void> {
  const cluster = await findCluster(store, store.clusterId, clusters);
  const refusal = await clusters.whyNoNewKeys(store, store.clusterId);
  if (refusal !== undefined) throw clusterInvalidConfiguration(`No key was created. ${refusal}`);
  requireTwoZones(cluster);
}

/** Creates the error for a cluster that lacks active HSMs in two availability zones. */
export const tooFewHsms = (clusterId: string) =>
  clusterInvalidConfiguration(
    `The cluster ${clusterId} must have at least two active HSMs, each in another availability zone. ` +
      'To see the state of its HSMs, run aws cloudhsmv2 describe-clusters.',
  );

/**
 * Rejects unless the store's cluster is active or degraded, and has an HSM. HSMs that are not serving, such
 * as locked HSMs, are detected later by the connection attempt, and reported in the connection state.
 */
export async function requireConnectable(store: KeyStoreRecord, clusters: HsmClusters): Promise<void> {
  const { id, state, hsms } = await findConnectable(store, clusters);
  if (state !== 'ACTIVE' && state !== 'DEGRADED')
    throw clusterNotActive(`The cluster ${id} is not active: its state is ${state}.`);
  if (hsms.length === 0) throw clusterInvalidConfiguration(`The cluster ${id} has no HSM.`);
}

async function findConnectable(store: KeyStoreRecord, clusters: HsmClusters): Promise<HsmCluster> {
  const cluster = await clusters.find(store, store.clusterId);
  if (cluster === undefined)
    throw clusterNotActive(`The cluster ${store.clusterId} does not exist any more.`);
  return cluster;
}

/** Throws IncorrectTrustAnchorException unless `given` is the cluster's CA certificate. */
export function requireTrustAnchor(given: string, { id, trustAnchor }: ActiveCluster): void {
  if (!isSameCertificate(given, trustAnchor))
    throw incorrectTrustAnchor(
      `The trust anchor certificate in the request is not the one that the cluster ${id} was initialized or last renewed with.`,
    );
}

export function isSameCertificate(one: string, other: string): boolean {
  const a = parseX509(one);
  const b = parseX509(other);
  return a !== undefined && b !== undefined && a.raw.equals(b.raw);
}

/** Loads a CloudHSM key store. Rejects if it does not exist or is not connected. */
export const connectedStore = async (id: string, call: KmsCall, kms: Kms): Promise<StoredKeyStore> =>
  requireConnected(await kms.keyStores.require(call, id));

/** Loads an external key store. Rejects if it does not exist, has the other type, or is not connected. */
export async function connectedExternalStore(
  id: string,
  call: KmsCall,
  kms: Kms,
): Promise<StoredExternalStore> {
  const store = await kms.keyStores.getExternal(call, id);
  if (store !== undefined) return requireConnected(store);
  await kms.keyStores.require(call, id);
  throw validationError(`Keys in custom key store ${id} must have the origin AWS_CLOUDHSM.`);
}

function requireConnected<Store extends { readonly value: AnyKeyStore }>(store: Store): Store {
  const { id, state } = store.value;
  if (isConnected(store.value)) return store;
  throw storeInvalidState(`Custom key store ${id} is not connected: its state is ${state}.`);
}

/**
 * Throws unless the store is in an `allowed` state. For the states that AWS allows, see KMS API reference,
 * "CustomKeyStoreInvalidStateException".
 */
export function requireConnection(
  { id, state }: AnyKeyStore,
  operation: string,
  allowed: readonly KeyStoreRecord['state'][],
): void {
  if (!allowed.includes(state))
    throw storeInvalidState(
      `Custom key store ${id} is in state ${state}; ${operation} is valid in state ${allowed.join(', ')}.`,
    );
}
