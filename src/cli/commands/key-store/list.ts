/**
 * `lockholm key-store list`: lists the custom key stores, with their states, locked HSMs and expiring
 * certificates.
 */

import * as cloudhsm from '@lockholm/base/aws/shapes/cloudhsmv2';
import type { CustomKeyStoresListEntry as Store } from '@lockholm/base/aws/shapes/kms';
import { onTenantHosts } from '@lockholm/base/text/hsm-commands';
import { expiryOf } from '@lockholm/keys/hsm/protocol/chain';
import type { Command } from 'commander';
import { ApiClient } from '../../client/api-client.ts';
import { commandLine, type Target } from '../../client/command-line.ts';
import { addTaskOptions, allPages, ignoreError } from '../../client/task.ts';
import { expiryText, expiryWarning } from '../../hsm-client/certificate-expiry.ts';
import { print, printJson, printNotice, printTable } from '../../terminal/output.ts';
import { listStores } from './store.ts';

const DELETED_CLUSTER =
  'its cluster is deleted: docs/operations/recovery.md#the-key-stores-cluster-was-deleted';

export function registerList(keyStore: Command): void {
  const command = keyStore
    .command('list')
    .description('List the custom key stores in your account and Region');
  addTaskOptions(command).action(async (options) => {
    const api = await ApiClient.open(options);
    const stores = await listStores(api);
    if (options.json) return printJson({ CustomKeyStores: stores });
    if (stores.length === 0) return print(`There is no key store in ${api.region}.`);
    const clusters = await clustersOf(api, stores);
    printTable(
      ['NAME', 'ID', 'CLUSTER OR PROXY', 'STATE', 'CERTIFICATE EXPIRES', 'PROBLEM'],
      stores.map((store) => {
        const cluster = clusters?.find(({ ClusterId }) => ClusterId === store.CloudHsmClusterId);
        const isDeleted =
          store.CloudHsmClusterId !== undefined && clusters !== undefined && cluster === undefined;
        const expires = expiryOfStore(store, cluster);
        return [
          store.CustomKeyStoreName,
          store.CustomKeyStoreId,
          store.CloudHsmClusterId ?? store.XksProxyConfiguration?.UriEndpoint,
          store.ConnectionState,
          expires === undefined ? undefined : expiryText(expires),
          [
            store.ConnectionErrorCode,
            store.XksProxyFailure,
            isDeleted && DELETED_CLUSTER,
            store.MissingKeys && `keys missing from the HSMs: ${store.MissingKeys.length}`,
            ...(cluster
              ? problemsOf(
                  cluster,
                  commandLine(
                    cluster.TenantHosts ? withoutData(options) : options,
                    'key-store',
                    'unlock',
                    store.CustomKeyStoreName ?? '',
                  ),
                  expires,
                )
              : []),
          ]
            .filter(Boolean)
            .join('; '),
        ].map((cell) => cell || '-');
      }),
    );
  });
}

/** Returns the target of a command for another machine, which has its own data folder. */
const withoutData = ({ data: _, ...target }: Target): Target => target;

/**
 * Returns the account's HSM clusters, except deleted ones, or undefined if the caller may not list them. They
 * show locked HSMs and expired certificates, which KMS does not report.
 */
async function clustersOf(
  api: ApiClient,
  stores: readonly Store[],
): Promise<readonly cloudhsm.Cluster[] | undefined> {
  if (stores.every(({ CloudHsmClusterId }) => CloudHsmClusterId === undefined)) return [];
  const clusters = await allPages(async (NextToken) => {
    const page = await api.call(cloudhsm, 'DescribeClusters', NextToken ? { NextToken } : {});
    return [page.Clusters, page.NextToken];
  }).catch(ignoreError('AccessDeniedException'));
  if (clusters === undefined)
    printNotice('Without cloudhsm:DescribeClusters, locked HSMs and expiring certificates are not shown.');
  return clusters;
}

function expiryOfStore({ TrustAnchorCertificate: trustAnchor }: Store, cluster?: cloudhsm.Cluster) {
  const certificate = cluster?.Certificates?.ClusterCertificate;
  return certificate && trustAnchor ? expiryOf({ certificate, trustAnchor }) : undefined;
}

function problemsOf(
  { ClusterId = '', Hsms = [], StateMessage, TenantHosts }: cloudhsm.Cluster,
  unlock: string,
  expires = Infinity,
) {
  const renewal = expiryWarning(expires, ClusterId);
  const { length: locked } = Hsms.filter(({ StateCode }) => StateCode === 'LOCKED');
  return [
    locked > 0 && `${locked} of ${Hsms.length} HSMs locked: ${onTenantHosts(unlock, TenantHosts)}`,
    locked === 0 && expires > Date.now() && StateMessage,
    renewal && onTenantHosts(renewal, TenantHosts),
  ];
}
