/** Preconditions on custom key stores and their clusters (KMS API reference, "CreateCustomKeyStore"). */
import { X509Certificate } from 'node:crypto';
import type { AccountRegion } from '../../../core/ids.ts';
import {
  clusterInvalidConfiguration,
  clusterNotActive,
  clusterNotFound,
  incorrectTrustAnchor,
  storeInvalidState,
  unsupported,
  validationError,
} from '../errors.ts';
import type { HsmCluster, HsmClusters, HsmMember } from '../hsm-clusters.ts';
import { isConnected, type KeyStoreRecord, type StoredKeyStore } from '../key-store.ts';
import type { Kms, KmsCall } from '../kms.ts';

export const MAX_KEY_STORES = 10;

/** A request that may contain members for either type of custom key store. */
interface KindMembers {
  readonly CustomKeyStoreType?: string | undefined;
  readonly [member: string]: unknown;
}

/** The prefix of the request members for external key stores. */
const XKS = 'XksProxy';

/** Refuses external key stores, which are not implemented, and their members in a request for a CloudHSM store. */
export function requireClusterKind(input: KindMembers): void {
  if (input.CustomKeyStoreType === 'EXTERNAL_KEY_STORE')
    throw unsupported('Custom key stores of type EXTERNAL_KEY_STORE are not supported yet.');
  const foreign = Object.keys(input).find((name) => name.startsWith(XKS) && input[name] !== undefined);
  if (foreign !== undefined)
    throw validationError(`${foreign} cannot be specified for custom key stores of type AWS_CLOUDHSM.`);
}

/** Returns a member that CloudHSM key stores require, or throws ValidationException if it is missing. */
export function requireMember<T>(value: T | undefined, name: string): T {
  if (value === undefined)
    throw validationError(`${name} is required for custom key stores of type AWS_CLOUDHSM.`);
  return value;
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

/** Throws `tooFewHsms` unless HSMs are serving in at least two availability zones. */
export function requireTwoZones({ id, hsms }: HsmCluster): void {
  if (!inTwoZones(hsms.filter(({ serves }) => serves))) throw tooFewHsms(id);
}

/** Rejects unless the store's cluster can keep a new key on two HSMs in different availability zones. */
export async function requireTwoHsms(store: KeyStoreRecord, clusters: HsmClusters): Promise<void> {
  requireTwoZones(await findCluster(store, store.clusterId, clusters));
}

/** Creates the error for a cluster that lacks active HSMs in two availability zones. */
export const tooFewHsms = (clusterId: string) =>
  clusterInvalidConfiguration(
    `The cluster ${clusterId} must have at least two active HSMs, each in another availability zone. ` +
      'To see the state of its HSMs, run aws cloudhsmv2 describe-clusters.',
  );

/**
 * Rejects unless the store's cluster is active or degraded, and has an HSM. HSMs that are not serving, such as locked
 * ones, are detected later by the connection attempt, and reported in the connection state.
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

/** Throws IncorrectTrustAnchorException unless `given` is the cluster's CA certificate, compared in DER. */
export function requireTrustAnchor(given: string, { id, trustAnchor }: ActiveCluster): void {
  const [shown, known] = [certificate(given), certificate(trustAnchor)];
  if (shown === undefined || known === undefined || !shown.raw.equals(known.raw))
    throw incorrectTrustAnchor(
      `The trust anchor certificate in the request is not the one that the cluster ${id} was initialized with.`,
    );
}

function certificate(pem: string): X509Certificate | undefined {
  try {
    return new X509Certificate(pem);
  } catch {
    return undefined;
  }
}

/** Loads a custom key store. Rejects if it does not exist or is not connected. */
export async function connectedStore(id: string, call: KmsCall, kms: Kms): Promise<StoredKeyStore> {
  const store = await kms.keyStores.require(call, id);
  if (!isConnected(store.value))
    throw storeInvalidState(`Custom key store ${id} is not connected: its state is ${store.value.state}.`);
  return store;
}

/**
 * Throws unless the store is in an `allowed` state. For the states that AWS allows, see KMS API reference,
 * "CustomKeyStoreInvalidStateException".
 */
export function requireConnection(
  { id, state }: KeyStoreRecord,
  operation: string,
  allowed: readonly KeyStoreRecord['state'][],
): void {
  if (!allowed.includes(state))
    throw storeInvalidState(
      `Custom key store ${id} is in state ${state}; ${operation} is valid in state ${allowed.join(', ')}.`,
    );
}
