import type { RowsChange } from '@lockholm/platform/database/rows-contract';
import { joinChanges } from '@lockholm/platform/database/table';
import type { Kms, KmsCall } from '../dependencies.ts';
import { clusterNotRelated, validationError } from '../errors.ts';
import { updateExternalStore } from '../key-stores/external/stores.ts';
import {
  activeCluster,
  requireConnection,
  requireFreeName,
  requireMembersOfType,
} from '../key-stores/preconditions.ts';
import {
  dropCredentials,
  type KeyStoreRecord,
  putCredential,
  putKeyStore,
} from '../model/cloudhsm-key-store.ts';
import { onStore } from '../operation.ts';
import { requirePassword } from './shared/store-password.ts';

/**
 * Changes the settings of a custom key store. A new password is not tested until the store is next connected.
 * Source: KMS API reference, "UpdateCustomKeyStore".
 */
export const updateCustomKeyStore = onStore('UpdateCustomKeyStore', {
  readOnly: false,
  audit: [
    'CustomKeyStoreId',
    'NewCustomKeyStoreName',
    'CloudHsmClusterId',
    'XksProxyUriEndpoint',
    'XksProxyUriPath',
    'XksProxyConnectivity',
  ],
  runExternal: updateExternalStore,
  async run(input, call, stored, kms) {
    requireMembersOfType(input, 'AWS_CLOUDHSM');
    const { NewCustomKeyStoreName: name, CloudHsmClusterId: clusterId, KeyStorePassword: password } = input;
    if (name === undefined && clusterId === undefined && password === undefined)
      throw validationError('Specify NewCustomKeyStoreName, CloudHsmClusterId or KeyStorePassword.');
    const store = stored.value;
    requireConnection(store, call.operation, ['DISCONNECTED']);
    const changed: Partial<KeyStoreRecord> = {
      ...(name !== undefined && { name }),
      ...(clusterId !== undefined && (await otherCluster(store, clusterId, call, kms))),
      ...(password !== undefined && { credential: { state: 'given', since: call.time } }),
    };
    const parts: RowsChange[] = [putKeyStore(stored, changed)];
    if (name !== undefined) parts.push(await freeName(store, name, call, kms));
    // `eraseAt` schedules the erasure of the old password from the database's files.
    if (password !== undefined)
      parts.push(await newPassword(store, requirePassword(password), kms), kms.timers.eraseAt(call.time));
    await call.commit(joinChanges(...parts));
    return {};
  },
});

/**
 * Checks that no other store has the name. Returns a change that makes the commit fail if another request
 * renames or creates a store in the meantime.
 */
async function freeName(store: KeyStoreRecord, name: string, call: KmsCall, kms: Kms): Promise<RowsChange> {
  const { ofBothTypes, change } = await kms.keyStores.listWithGuard(call);
  requireFreeName({ id: store.id, name }, ofBothTypes);
  return change;
}

/**
 * Validates a change of cluster. The new cluster must share the old one's backup history, so that it has the
 * same keys.
 */
async function otherCluster(
  store: KeyStoreRecord,
  clusterId: string,
  call: KmsCall,
  kms: Kms,
): Promise<Partial<KeyStoreRecord>> {
  const cluster = await activeCluster(call, clusterId, kms.clusters);
  if (cluster.clusterCertificateFingerprint !== store.clusterCertificate)
    throw clusterNotRelated(
      `The cluster ${clusterId} does not share the backup history of the cluster ${store.clusterId}.`,
    );
  return { clusterId };
}

async function newPassword(store: KeyStoreRecord, password: string, kms: Kms): Promise<RowsChange> {
  const credential = await kms.storeBackend.sealPassword(store, password);
  return joinChanges(
    await putCredential(kms.rows, store, 'current', credential),
    await dropCredentials(kms.rows, store, ['next']),
  );
}
