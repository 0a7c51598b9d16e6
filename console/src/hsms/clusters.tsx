/** The page that lists the CloudHSM clusters of the Region, and the page of one cluster. */

import SpaceBetween from '@cloudscape-design/components/space-between';
import { useParams } from 'react-router';
import { QUORUM_TAG } from '../../../src/base/aws/quorum-tag.ts';
import { type Cluster, cloudhsm, type Hsm } from '../api/cloudhsm.ts';
import { lockholmCommand, quote } from '../api/command.ts';
import { asList, type List, useCall, useList, usePolling } from '../api/queries.ts';
import { CustodyButton, custodyColumn } from '../components/custody-link.tsx';
import { Actions, Details } from '../components/details.tsx';
import { CommandButton } from '../components/dialogs.tsx';
import { Loaded } from '../components/loaded.tsx';
import { Page } from '../components/page.tsx';
import { type Column, ResourceTable } from '../components/resource-table.tsx';
import { inWords, isChanging, State } from '../components/state.tsx';
import { Time, timeColumn } from '../components/time.tsx';
import { Backups } from './backups.tsx';
import { StoreKeys, TransferredKeys, UserKeys } from './cluster-keys.tsx';
import { Cost } from './cost.tsx';
import { DeleteClusterButton } from './deletion.tsx';
import { ClusterLink, CreateStoreButton, KeyStoreTable } from './key-stores.tsx';
import { useKeyStores } from './queries.ts';

/** Whether the cluster or one of its HSMs is changing its state. */
const isBusy = (cluster: Cluster): boolean =>
  [cluster, ...(cluster.Hsms ?? [])].some((each) => isChanging(each.State));
const membersOf = ({ Hsms = [] }: Cluster): string =>
  `${Hsms.filter((hsm) => hsm.State === 'ACTIVE').length} of ${Hsms.length} active`;

function quorumOf({ TagList = [] }: Cluster): string {
  const size = TagList.find(({ Key }) => Key === QUORUM_TAG)?.Value;
  return size === undefined ? 'None' : `${size} administrators must approve an export`;
}

const stateColumn: Column<Cluster | Hsm> = {
  header: 'State',
  value: (each) => inWords(each.State),
  cell: (each) => <State value={each.State} />,
};

const columns: readonly Column<Cluster>[] = [
  {
    header: 'Cluster ID',
    value: ({ ClusterId }) => ClusterId,
    cell: ({ ClusterId }) => <ClusterLink id={ClusterId} />,
  },
  stateColumn,
  { header: 'HSMs', value: membersOf },
  timeColumn('Created', ({ CreateTimestamp }) => CreateTimestamp),
  custodyColumn(({ ClusterId }) => ClusterId),
];

export function ClustersPage() {
  const list = useList(['cloudhsm', 'DescribeClusters'], async (NextToken, signal) => {
    const page = await cloudhsm.call('DescribeClusters', { NextToken }, { signal });
    return { items: page.Clusters, next: page.NextToken };
  });
  usePolling(list.items.some(isBusy), list);
  return (
    <Page
      title="HSM clusters"
      description="The HSMs of a cluster hold the same keys and users."
      actions={<CreateStoreButton text="Create cluster" />}
    >
      <ResourceTable
        title="Clusters"
        list={list}
        idOf={({ ClusterId = '' }) => ClusterId}
        columns={columns}
        empty="You have no HSM clusters in this Region."
      />
      <Backups />
    </Page>
  );
}

export function ClusterPage() {
  const { id = '' } = useParams();
  const query = useCall(cloudhsm, 'DescribeClusters', { Filters: { clusterIds: [id] } });
  const cluster = query.data?.Clusters?.[0];
  usePolling(cluster !== undefined && isBusy(cluster), query);
  return (
    <Page
      title={id}
      parents={[{ text: 'HSM clusters', path: '/hsms' }]}
      actions={
        cluster && (
          <Actions>
            <UnlockButton clusterId={id} />
            <DeleteClusterButton cluster={cluster} />
            <CustodyButton subject={id} />
          </Actions>
        )
      }
    >
      <Loaded query={query}>
        {() =>
          cluster ? (
            <ClusterParts cluster={cluster} members={asList(query, () => cluster.Hsms)} />
          ) : (
            'You have no cluster with this ID in this Region.'
          )
        }
      </Loaded>
      <Backups clusterId={id} />
    </Page>
  );
}

/**
 * Shows the command that gives the cluster's HSMs their unlock code after a restart. For a cluster with a
 * custom key store, that is `key-store unlock`, because `hsm unlock` needs the cluster's addresses saved on
 * the user's machine, and does not reconnect a failed key store.
 */
function UnlockButton({ clusterId }: { readonly clusterId: string }) {
  const hasStore = useKeyStores().items.some((store) => store.CloudHsmClusterId === clusterId);
  const command = hasStore
    ? lockholmCommand('key-store unlock', clusterId)
    : `lockholm hsm unlock --cluster-id ${quote(clusterId)}`;
  return (
    <CommandButton text="Unlock" title="Unlock the HSMs" command={command}>
      After a restart, HSMs in manual unlock mode wait for their unlock code, which never enters the browser.{' '}
      {hasStore
        ? 'If the key store’s secrets file is not in ~/lockholm-secrets, add --secrets FILE.'
        : "Run this command on a machine that has the cluster's saved profile."}
    </CommandButton>
  );
}

function ClusterParts({ cluster, members }: { readonly cluster: Cluster; readonly members: List<Hsm> }) {
  const { ClusterId = '', TagList = [] } = cluster;
  const stores = useKeyStores();
  const ownStores = stores.items.filter((store) => store.CloudHsmClusterId === ClusterId);
  return (
    <SpaceBetween size="l">
      <Details
        title="Summary"
        items={{
          State: <State value={cluster.State} />,
          Problem: cluster.StateMessage,
          HSMs: membersOf(cluster),
          Quorum: quorumOf(cluster),
          Created: <Time value={cluster.CreateTimestamp} />,
          'Backup retention': `${cluster.BackupRetentionPolicy?.Value} days`,
          'Restored from': cluster.SourceBackupId,
          Tags: TagList.map(({ Key, Value }) => `${Key} = ${Value}`).join(', '),
        }}
      />
      {ownStores.map(({ CustomKeyStoreId: id = '' }) => (
        <StoreKeys key={id} storeId={id} />
      ))}
      <TransferredKeys clusterId={ClusterId} />
      <UserKeys clusterId={ClusterId} />
      <Cost clusterId={ClusterId} />
      <ResourceTable
        title="HSMs"
        list={members}
        idOf={({ HsmId }) => HsmId}
        columns={[
          { header: 'HSM ID', value: ({ HsmId }) => HsmId },
          stateColumn,
          { header: 'Address', value: ({ EniIp }) => EniIp },
          { header: 'Zone', value: ({ AvailabilityZone }) => AvailabilityZone },
          { header: 'Problem', value: ({ StateMessage }) => StateMessage },
        ]}
        empty="This cluster has no HSMs."
      />
      <KeyStoreTable list={{ ...stores, items: ownStores }} empty="No key store uses this cluster." />
    </SpaceBetween>
  );
}
