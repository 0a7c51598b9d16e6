/** Finds and disconnects custom key stores. */

import * as kms from '@lockholm/base/aws/shapes/kms';
import { assertDefined } from '@lockholm/base/ids';
import type { ApiClient } from '../../client/api-client.ts';
import { commandLine } from '../../client/command-line.ts';
import { allPages, ignoreError, poll, showStep, type TaskResult } from '../../client/task.ts';
import { requireClusterId } from '../../hsm-client/cluster-profile.ts';
import { Failure } from '../../terminal/failure.ts';
import { recordChange } from '../../terminal/partial-changes.ts';

export type DescribedKeyStore = kms.CustomKeyStoresListEntry & {
  readonly CustomKeyStoreId: string;
  readonly CustomKeyStoreName: string;
  readonly CloudHsmClusterId: string;
};

/** Returns the CloudHSM key store of this name, if any. Throws a Failure if it is an external key store. */
export async function findStore(api: ApiClient, name: string): Promise<DescribedKeyStore | undefined> {
  const answer = await api
    .call(kms, 'DescribeCustomKeyStores', { CustomKeyStoreName: name })
    .catch(ignoreError('CustomKeyStoreNotFoundException'));
  const store = answer?.CustomKeyStores?.[0];
  if (store?.CustomKeyStoreType === 'EXTERNAL_KEY_STORE')
    throw new Failure(`${name} is an external key store.`);
  return (
    store && {
      ...store,
      CustomKeyStoreId: assertDefined(store.CustomKeyStoreId, 'key store id'),
      CustomKeyStoreName: name,
      CloudHsmClusterId: requireClusterId(store.CloudHsmClusterId),
    }
  );
}

export async function requireStore(api: ApiClient, name: string): Promise<DescribedKeyStore> {
  const store = await findStore(api, name);
  if (store !== undefined) return store;
  throw new Failure(
    `There is no key store ${name} in ${api.region}. To create it: ${commandLine(api.target, 'key-store', 'create', name)}`,
  );
}

/** Waits until the store is neither connecting nor disconnecting. */
export const settledStore = (api: ApiClient, name: string): Promise<DescribedKeyStore> =>
  poll(
    () => requireStore(api, name),
    ({ ConnectionState: state }) =>
      state === 'CONNECTING' || state === 'DISCONNECTING'
        ? `The key store is ${state}. If an HSM is locked: ${commandLine(api.target, 'key-store', 'unlock', name)}\nIf one is permanently lost: lockholm hsm mark-lost HSM-ID`
        : undefined,
  );

/** Disconnects a store, and resolves once the HSMs have discarded the password that KMS used. */
export async function disconnectStore(api: ApiClient, store: DescribedKeyStore): Promise<DescribedKeyStore> {
  const { CustomKeyStoreId, CustomKeyStoreName: name, ConnectionState: state } = store;
  if (state === 'DISCONNECTED') return store;
  if (state !== 'DISCONNECTING') await api.call(kms, 'DisconnectCustomKeyStore', { CustomKeyStoreId });
  recordChange(`The key store ${name}`, 'is disconnecting, unless another client connects it.');
  showStep('KMS can no longer use the keys. Waiting until every HSM has discarded the password of KMS');
  const settled = await settledStore(api, name);
  if (settled.ConnectionState !== 'DISCONNECTED')
    throw new Failure(`Another client has connected ${name} again.`);
  return settled;
}

export const storeResult = (store: DescribedKeyStore, next: string): TaskResult => ({
  data: store,
  text: `The key store ${store.CustomKeyStoreName} (${store.CustomKeyStoreId}) is ${store.ConnectionState}. ${next}`,
  subject: store.CloudHsmClusterId,
});

export const listStores = (api: ApiClient): Promise<readonly kms.CustomKeyStoresListEntry[]> =>
  allPages(async (Marker) => {
    const page = await api.call(kms, 'DescribeCustomKeyStores', Marker ? { Marker } : {});
    return [page.CustomKeyStores, page.NextMarker];
  });

/** Returns the key store that uses the cluster, if there is one. */
export const findStoreOf = async (api: ApiClient, clusterId: string) =>
  (await listStores(api)).find(({ CloudHsmClusterId }) => CloudHsmClusterId === clusterId);

/** Returns the cluster id for a key store's name. A cluster id is returned unchanged. */
export const clusterNamed = async (api: ApiClient, name: string): Promise<string> =>
  /^cluster-[2-7a-zA-Z]{11,16}$/.test(name) ? name : (await requireStore(api, name)).CloudHsmClusterId;
