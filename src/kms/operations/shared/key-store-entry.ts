/** Formats a custom key store as DescribeCustomKeyStores returns it. */

import type { CustomKeyStoresListEntry } from '@lockholm/base/aws/shapes/kms';
import { keyArn } from '@lockholm/base/ids';
import type { Kms } from '../../dependencies.ts';
import { isSameCertificate } from '../../key-stores/preconditions.ts';
import type { AnyKeyStore } from '../../model/cloudhsm-key-store.ts';
import type { HsmClusters } from '../../model/hsm-clusters.ts';

export async function describeStore(stored: AnyKeyStore, kms: Kms): Promise<CustomKeyStoresListEntry> {
  const store = await withCertificates(stored, kms.clusters);
  return { ...keyStoreListEntry(store), ...(await failuresOf(store, kms)) };
}

/**
 * Returns a store's record as it is shown, according to its cluster's certificates: with the current CA, and
 * the state FAILED if a certificate has expired. That state is not stored, because renewing the certificate
 * ends it without a reconnect.
 */
async function withCertificates(store: AnyKeyStore, clusters: HsmClusters): Promise<AnyKeyStore> {
  if (store.type !== 'AWS_CLOUDHSM') return store;
  const { trustAnchor, hsms = [] } = (await clusters.find(store, store.clusterId)) ?? {};
  const hasFailed = store.state === 'CONNECTED' && hsms.some(({ isExpired }) => isExpired);
  return {
    ...store,
    ...(trustAnchor !== undefined && !isSameCertificate(trustAnchor, store.trustAnchor) && { trustAnchor }),
    ...(hasFailed && { state: 'FAILED', error: 'INSUFFICIENT_CLOUDHSM_HSMS' }),
  };
}

/**
 * Returns Lockholm's own members, which say why keys cannot be used. As on AWS, a store stays CONNECTED while
 * its proxy fails, or its HSMs lack a key.
 */
async function failuresOf(store: AnyKeyStore, { proxies, clusters }: Kms): Promise<CustomKeyStoresListEntry> {
  if (store.state !== 'CONNECTED') return {};
  if (store.type !== 'AWS_CLOUDHSM') {
    const XksProxyFailure = proxies.outcomes.recentFailure(store.id);
    return XksProxyFailure === undefined ? {} : { XksProxyFailure };
  }
  const missing = await clusters.findMissingKeys(store, store.clusterId);
  if (missing.length === 0) return {};
  return { MissingKeys: missing.map((KeyId) => ({ KeyId, KeyArn: keyArn(store, KeyId) })) };
}

const keyStoreListEntry = (store: AnyKeyStore): CustomKeyStoresListEntry => ({
  CustomKeyStoreId: store.id,
  CustomKeyStoreName: store.name,
  ...(store.type === 'AWS_CLOUDHSM'
    ? { CloudHsmClusterId: store.clusterId, TrustAnchorCertificate: store.trustAnchor }
    : {
        XksProxyConfiguration: {
          Connectivity: 'PUBLIC_ENDPOINT',
          AccessKeyId: store.accessKeyId,
          UriEndpoint: store.endpoint,
          UriPath: store.path,
        },
      }),
  ConnectionState: store.state,
  ...(store.state === 'FAILED' && store.error !== undefined && { ConnectionErrorCode: store.error }),
  CreationDate: store.created,
  CustomKeyStoreType: store.type,
});
