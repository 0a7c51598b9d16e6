/** The page that lists the CloudHSM clusters of the Region, and the page of one cluster. */

import SpaceBetween from '@cloudscape-design/components/space-between';
import { useParams } from 'react-router';
import { QUORUM_TAG } from '../../../src/base/aws/quorum-tag.ts';
import { unlockStep } from '../../../src/base/aws/usability.ts';
import type { Cluster, Hsm } from '../api/cloudhsm.ts';
import { asList, usePolling } from '../api/queries.ts';
import { region } from '../api/session.ts';
import { CustodyButton, custodyColumn } from '../components/custody-link.tsx';
import { Actions, Details } from '../components/details.tsx';
import { CommandButton } from '../components/dialogs.tsx';
import { Loaded } from '../components/loaded.tsx';
import { Page } from '../components/page.tsx';
import { Prose } from '../components/prose.tsx';
import { type Column, ResourceTable } from '../components/resource-table.tsx';
import { inWords, isChanging, State } from '../components/state.tsx';
import { Time, timeColumn } from '../components/time.tsx';
import { type Backends, clusterProblem } from '../usability/problems.ts';
import { stateDetails, UsabilityAlert, usabilityColumn } from '../usability/usability.tsx';
import { Backups } from './backups.tsx';
import { AddHsmButton, ClusterSettingsButtons } from './cluster-dialogs.tsx';
import { StoreKeys, TransferredKeys, UserKeys } from './cluster-keys.tsx';
import { Cost } from './cost.tsx';
import { CreateStoreButton } from './create-store.tsx';
import { DeleteClusterButton, DeleteHsmButton } from './deletion.tsx';
import { ClusterLink, KeyStoreTable } from './key-stores.tsx';
import { useBackends } from './queries.ts';

/** Whether the cluster or one of its HSMs is changing its state. */
const isBusy = (cluster: Cluster): boolean =>
  [cluster, ...(cluster.Hsms ?? [])].some((each) => isChanging(each.State));
const membersOf = ({ Hsms = [] }: Cluster): string =>
  `${Hsms.filter((hsm) => hsm.State === 'ACTIVE').length} of ${Hsms.length} active`;

function quorumOf({ TagList = [] }: Cluster): string {
  const size = TagList.find(({ Key }) => Key === QUORUM_TAG)?.Value;
  return size === undefined ? 'None' : `${size} administrators must approve an export`;
}

/** The API's message for a locked HSM has a command that needs the cluster's profile on the user's machine. */
const problemOf = ({ StateCode, StateMessage = '-' }: Hsm): string =>
  StateCode === 'LOCKED' ? 'Locked. For the command, choose Unlock at the top of this page.' : StateMessage;

const stateColumn: Column<Hsm> = {
  header: 'State',
  value: (each) => inWords(each.State),
  cell: (each) => <State value={each.State} />,
};

const columnsOf = (backends: Backends): readonly Column<Cluster>[] => [
  {
    header: 'Cluster ID',
    value: ({ ClusterId }) => ClusterId,
    cell: ({ ClusterId }) => <ClusterLink id={ClusterId} />,
  },
  usabilityColumn(
    (cluster) => cluster.State,
    (cluster) => clusterProblem(cluster, backends),
  ),
  { header: 'HSMs', value: membersOf },
  timeColumn('Created', ({ CreateTimestamp }) => CreateTimestamp),
  custodyColumn(({ ClusterId }) => ClusterId),
];

export function ClustersPage() {
  const backends = useBackends();
  const list = asList(backends.clusters, (all) => all);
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
        columns={columnsOf(backends)}
        empty="You have no HSM clusters in this Region."
      />
      <Backups />
    </Page>
  );
}

export function ClusterPage() {
  const { id = '' } = useParams();
  const backends = useBackends();
  const query = backends.clusters;
  const cluster = query.data?.find(({ ClusterId }) => ClusterId === id);
  usePolling(cluster !== undefined && isBusy(cluster), query);
  return (
    <Page
      title={id}
      parents={[{ text: 'HSM clusters', path: '/hsms' }]}
      actions={
        cluster && (
          <Actions>
            <UnlockButton
              {...unlockStep(cluster, { region: region.get(), stores: backends.stores.data ?? [] })}
            />
            <DeleteClusterButton cluster={cluster} />
            <CustodyButton subject={id} />
          </Actions>
        )
      }
    >
      <Loaded query={query}>
        {() =>
          cluster ? (
            <ClusterParts cluster={cluster} backends={backends} />
          ) : (
            !query.isFetching && 'You have no cluster with this ID in this Region.'
          )
        }
      </Loaded>
      <Backups clusterId={id} />
    </Page>
  );
}

const UnlockButton = ({ command, hint }: ReturnType<typeof unlockStep>) => (
  <CommandButton text="Unlock" title="Unlock the HSMs" command={command}>
    After a restart or a restore, HSMs in manual unlock mode wait for their unlock code, which never enters
    the browser. <Prose>{hint}</Prose>
  </CommandButton>
);

function ClusterParts({ cluster, backends }: { readonly cluster: Cluster; readonly backends: Backends }) {
  const { ClusterId = '', TagList = [] } = cluster;
  const ownStores = backends.stores.data?.filter((store) => store.CloudHsmClusterId === ClusterId) ?? [];
  const problem = clusterProblem(cluster, backends);
  return (
    <SpaceBetween size="l">
      {problem && <UsabilityAlert problem={problem} />}
      <Details
        title="Summary"
        actions={<ClusterSettingsButtons cluster={cluster} />}
        items={{
          ...stateDetails(cluster.State, problem),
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
        list={asList(backends.clusters, () => cluster.Hsms)}
        idOf={({ HsmId }) => HsmId}
        columns={[
          { header: 'HSM ID', value: ({ HsmId }) => HsmId },
          stateColumn,
          { header: 'Address', value: ({ EniIp }) => EniIp },
          { header: 'Zone', value: ({ AvailabilityZone }) => AvailabilityZone },
          { header: 'Problem', cell: (hsm) => <Prose>{problemOf(hsm)}</Prose> },
        ]}
        selectionType="single"
        actions={([hsm]) => (
          <Actions>
            <DeleteHsmButton cluster={cluster} hsm={hsm} />
            <AddHsmButton cluster={cluster} />
          </Actions>
        )}
        empty="This cluster has no HSMs."
      />
      <KeyStoreTable clusterId={ClusterId} empty="No key store uses this cluster." />
    </SpaceBetween>
  );
}
