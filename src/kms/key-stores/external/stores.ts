/**
 * Creates, updates, connects, disconnects and deletes external key stores (XKS). The custom key store
 * operations call these functions for stores of that type. Source: KMS API reference, "CreateCustomKeyStore"
 * and the related operations.
 */
import { hash } from 'node:crypto';
import type {
  CreateCustomKeyStoreRequest,
  UpdateCustomKeyStoreRequest,
  XksProxyAuthenticationCredentialType,
} from '@lockholm/base/aws/shapes/kms';
import { ServiceError } from '@lockholm/base/errors';
import { joinChanges } from '@lockholm/platform/database/table';
import type { Kms, KmsCall } from '../../dependencies.ts';
import { storeHasKeys, storeInvalidState, validationError } from '../../errors.ts';
import { keyStoreRowId, newKeyStoreId } from '../../model/cloudhsm-key-store.ts';
import {
  type ExternalStoreRecord,
  externalKeyRowId,
  externalKeyTable,
  externalStoreTable,
  type StoredExternalStore,
  type StoreName,
} from '../../model/external-key-store.ts';
import {
  requireConnection,
  requireFreeName,
  requireMember,
  requireMembersOfType,
  requireStoreQuota,
} from '../preconditions.ts';
import { ProxyFailure, rethrowFor } from './failures.ts';

const TYPE = 'EXTERNAL_KEY_STORE';

/**
 * Creates a disconnected store if its XKS proxy passes a health check, and returns its id. A repeated request
 * gets the same id.
 */
export async function createExternalStore(
  input: CreateCustomKeyStoreRequest,
  call: KmsCall,
  kms: Kms,
): Promise<string> {
  requireMembersOfType(input, TYPE);
  requireMember(input.XksProxyConnectivity, 'XksProxyConnectivity', TYPE);
  requirePublicEndpoint(input);
  const name = { account: call.account, region: call.region, id: newKeyStoreId() };
  const credential = requireMember(
    input.XksProxyAuthenticationCredential,
    'XksProxyAuthenticationCredential',
    TYPE,
  );
  const store: ExternalStoreRecord = {
    ...name,
    name: input.CustomKeyStoreName,
    type: TYPE,
    created: call.time,
    endpoint: requireMember(input.XksProxyUriEndpoint, 'XksProxyUriEndpoint', TYPE),
    path: requireMember(input.XksProxyUriPath, 'XksProxyUriPath', TYPE),
    ...(await sealCredential(name, credential, kms)),
    state: 'DISCONNECTED',
  };
  const { ofBothTypes, external, change } = await kms.keyStores.listWithGuard(call);
  const same = external.find((other) => other.name === store.name);
  if (same !== undefined && (await isRetryOf(same, store, kms))) return same.id;
  requireFreeName(store, ofBothTypes);
  requireStoreQuota(ofBothTypes);
  requireFreeUri(store, external);
  await kms.proxies.checkHealth(store, call).catch(rethrowFor('store'));
  call.record.responseElements = { customKeyStoreId: store.id };
  await call.commit(joinChanges(change, externalStoreTable.insert(keyStoreRowId(store, store.id), store)));
  return store.id;
}

/**
 * Changes a store if its proxy accepts the new settings. Only a change of the endpoint needs a disconnected
 * store.
 */
export async function updateExternalStore(
  input: UpdateCustomKeyStoreRequest,
  call: KmsCall,
  stored: StoredExternalStore,
  kms: Kms,
) {
  requireMembersOfType(input, TYPE);
  requirePublicEndpoint(input);
  const { NewCustomKeyStoreName: name, XksProxyUriEndpoint: endpoint, XksProxyUriPath: path } = input;
  const { XksProxyAuthenticationCredential: credential, XksProxyConnectivity: connectivity } = input;
  const changesProxy = (endpoint ?? path ?? credential ?? connectivity) !== undefined;
  if (name === undefined && !changesProxy)
    throw validationError('Specify NewCustomKeyStoreName, or a setting of the proxy.');
  const before = stored.value;
  const moves = endpoint !== undefined && endpoint !== before.endpoint;
  requireConnection(before, call.operation, moves ? ['DISCONNECTED'] : ['DISCONNECTED', 'CONNECTED']);
  const store: ExternalStoreRecord = {
    ...before,
    name: name ?? before.name,
    endpoint: endpoint ?? before.endpoint,
    path: path ?? before.path,
    ...(credential && (await sealCredential(before, credential, kms))),
  };
  const { ofBothTypes, external, change } = await kms.keyStores.listWithGuard(call);
  requireFreeName(store, ofBothTypes);
  requireFreeUri(store, external);
  if (changesProxy) await kms.proxies.checkHealth(store, call).catch(rethrowFor('store'));
  // If the credential was replaced, schedule the erasure of the old one from the database.
  const erasure = credential === undefined ? {} : kms.timers.eraseAt(call.time);
  await call.commit(joinChanges(change, externalStoreTable.update(stored, store), erasure));
  return {};
}

/**
 * Connects a store after a health check of its proxy. As on AWS, the call succeeds even if the check fails:
 * the store's state and error code show the outcome. If the host is not in the allow list, the call fails and
 * changes nothing, because no error code could tell the tenant what to ask the operator for.
 */
export async function connectExternalStore(call: KmsCall, stored: StoredExternalStore, kms: Kms) {
  const store = stored.value;
  requireConnection(store, call.operation, ['DISCONNECTED', 'CONNECTED']);
  if (store.state === 'CONNECTED') return {};
  let outcome: Pick<ExternalStoreRecord, 'state' | 'error'> = { state: 'CONNECTED' };
  try {
    await kms.proxies.checkHealth(store, call);
  } catch (error) {
    if (!(error instanceof ProxyFailure)) throw error;
    if (error.kind === 'unlisted') throw storeInvalidState(error.publicMessage);
    outcome = { state: 'FAILED', error: error.connectionErrorCode };
  }
  call.record.additionalEventData = {
    ...call.record.additionalEventData,
    connectionState: outcome.state,
    ...(outcome.error && { connectionErrorCode: outcome.error }),
  };
  await call.commit(externalStoreTable.update(stored, { ...store, ...outcome }));
  return {};
}

export async function disconnectExternalStore(call: KmsCall, stored: StoredExternalStore) {
  const { error: _, ...store } = stored.value;
  requireConnection(store, call.operation, ['CONNECTED', 'FAILED']);
  await call.commit(externalStoreTable.update(stored, { ...store, state: 'DISCONNECTED' }));
  return {};
}

export async function deleteExternalStore(call: KmsCall, stored: StoredExternalStore, kms: Kms) {
  const store = stored.value;
  requireConnection(store, call.operation, ['DISCONNECTED']);
  const keys = await kms.rows.scan(externalKeyTable, externalKeyRowId(store, ''), { limit: 1 });
  if (keys.length > 0)
    throw storeHasKeys(`Custom key store ${store.id} has KMS keys, or keys whose deletion is pending.`);
  await call.commit(joinChanges(externalStoreTable.delete(stored), kms.timers.eraseAt(call.time)));
  return {};
}

const sealCredential = async (
  store: StoreName,
  { AccessKeyId, RawSecretAccessKey }: XksProxyAuthenticationCredentialType,
  { proxies }: Kms,
) => ({ accessKeyId: AccessKeyId, token: await proxies.sealSecret(store, RawSecretAccessKey) });

const uriOf = ({ endpoint, path }: ExternalStoreRecord): string => endpoint.toLowerCase() + path;

/** Whether `again` repeats the request that created `first`, with the same URI and credential. */
async function isRetryOf(first: ExternalStoreRecord, again: ExternalStoreRecord, { proxies }: Kms) {
  // Comparing hashes keeps the time of the comparison independent of the secret.
  const digest = async (store: ExternalStoreRecord) =>
    hash('sha256', `${again.id} ${uriOf(store)} ${store.accessKeyId} ${await proxies.secretOf(store)}`);
  return first.state === 'DISCONNECTED' && (await digest(first)) === (await digest(again));
}

function requireFreeUri(store: ExternalStoreRecord, stores: readonly ExternalStoreRecord[]): void {
  const other = stores.find((each) => each.id !== store.id && uriOf(each) === uriOf(store));
  if (other !== undefined)
    throw new ServiceError(
      'XksProxyUriInUseException',
      `Custom key store ${other.id} has this endpoint and path.`,
    );
}

function requirePublicEndpoint(input: CreateCustomKeyStoreRequest | UpdateCustomKeyStoreRequest): void {
  if (input.XksProxyConnectivity === 'VPC_ENDPOINT_SERVICE')
    throw new ServiceError(
      'XksProxyVpcEndpointServiceNotFoundException',
      'Lockholm has no VPC endpoint services. Use PUBLIC_ENDPOINT; the operator can allow a private address with xks-allow-list.',
    );
  if ((input.XksProxyVpcEndpointServiceName ?? input.XksProxyVpcEndpointServiceOwner) !== undefined)
    throw validationError('A VPC endpoint service cannot be specified for the connectivity PUBLIC_ENDPOINT.');
}
