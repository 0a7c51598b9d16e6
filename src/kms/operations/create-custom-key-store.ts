import { joinChanges } from '@lockholm/platform/database/table';
import type { Kms, KmsCall } from '../dependencies.ts';
import { clusterInUse } from '../errors.ts';
import { createExternalStore } from '../key-stores/external/stores.ts';
import {
  activeCluster,
  requireFreeName,
  requireMember,
  requireMembersOfType,
  requireStoreQuota,
  requireTrustAnchor,
  requireTwoZones,
} from '../key-stores/preconditions.ts';
import {
  credentialRowId,
  credentialTable,
  type KeyStoreRecord,
  keyStoreRowId,
  keyStoreTable,
  newKeyStoreId,
} from '../model/cloudhsm-key-store.ts';
import { onAccount } from '../operation.ts';
import { requirePassword } from './shared/store-password.ts';

/**
 * Creates a CloudHSM key store or an external key store. The new store is disconnected. Source: KMS API
 * reference, "CreateCustomKeyStore".
 */
export const createCustomKeyStore = onAccount('CreateCustomKeyStore', {
  readOnly: false,
  audit: [
    'CustomKeyStoreName',
    'CustomKeyStoreType',
    'CloudHsmClusterId',
    'XksProxyUriEndpoint',
    'XksProxyUriPath',
    'XksProxyConnectivity',
  ],
  async run(input, call, kms) {
    if (input.CustomKeyStoreType === 'EXTERNAL_KEY_STORE')
      return { CustomKeyStoreId: await createExternalStore(input, call, kms) };
    requireMembersOfType(input, 'AWS_CLOUDHSM');
    const asked = {
      name: input.CustomKeyStoreName,
      clusterId: requireMember(input.CloudHsmClusterId, 'CloudHsmClusterId'),
      trustAnchor: requireMember(input.TrustAnchorCertificate, 'TrustAnchorCertificate'),
      password: requirePassword(requireMember(input.KeyStorePassword, 'KeyStorePassword')),
    };
    // `change` makes the commit conflict if another call changes the list of stores meanwhile.
    const { stores, ofBothTypes, change } = await kms.keyStores.listWithGuard(call);
    const present = stores.map(({ value }) => value);
    const same = await sameStore(asked, present, kms);
    if (same !== undefined) return { CustomKeyStoreId: same.id };
    requireFreeName(asked, ofBothTypes);
    requireStoreQuota(ofBothTypes);
    const store = await newStore(asked, present, call, kms);
    const credential = await kms.storeBackend.sealPassword(store, asked.password);
    call.record.responseElements = { customKeyStoreId: store.id };
    await call.commit(
      joinChanges(
        change,
        joinChanges(
          keyStoreTable.insert(keyStoreRowId(store, store.id), store),
          credentialTable.insert(credentialRowId(store, 'current'), credential),
        ),
      ),
    );
    return { CustomKeyStoreId: store.id };
  },
});

interface StoreRequest {
  readonly name: string;
  readonly clusterId: string;
  readonly trustAnchor: string;
  readonly password: string;
}

/**
 * Makes retries idempotent: finds a store that an identical request created and that was not connected since.
 */
async function sameStore(
  asked: StoreRequest,
  stores: readonly KeyStoreRecord[],
  kms: Kms,
): Promise<KeyStoreRecord | undefined> {
  const same = stores.find(
    (store) =>
      store.name === asked.name &&
      store.clusterId === asked.clusterId &&
      store.trustAnchor === asked.trustAnchor &&
      store.state === 'DISCONNECTED' &&
      store.credential.state === 'given',
  );
  return same !== undefined && (await kms.storeBackend.hasPassword(same, asked.password)) ? same : undefined;
}

async function newStore(
  { name, clusterId, trustAnchor }: StoreRequest,
  stores: readonly KeyStoreRecord[],
  call: KmsCall,
  kms: Kms,
): Promise<KeyStoreRecord> {
  const cluster = await activeCluster(call, clusterId, kms.clusters);
  const { clusterCertificateFingerprint: clusterCertificate } = cluster;
  if (stores.some((store) => store.clusterCertificate === clusterCertificate))
    throw clusterInUse(
      `The cluster ${clusterId}, or one with which it shares its backup history, has a custom key store already.`,
    );
  requireTwoZones(cluster);
  requireTrustAnchor(trustAnchor, cluster);
  return {
    account: call.account,
    region: call.region,
    id: newKeyStoreId(),
    name,
    type: 'AWS_CLOUDHSM',
    created: call.time,
    clusterId,
    clusterCertificate,
    trustAnchor,
    state: 'DISCONNECTED',
    attempt: call.eventId,
    credential: { state: 'given', since: call.time },
  };
}
