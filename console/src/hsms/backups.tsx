import { type Backup, cloudhsm } from '../api/cloudhsm.ts';
import { useList, usePolling } from '../api/queries.ts';
import { Actions } from '../components/details.tsx';
import { ConfirmButton, calling } from '../components/dialogs.tsx';
import { type Column, ResourceTable } from '../components/resource-table.tsx';
import { inWords, isChanging, State } from '../components/state.tsx';
import { timeColumn } from '../components/time.tsx';

const columns: readonly Column<Backup>[] = [
  { header: 'Backup ID', value: ({ BackupId }) => BackupId },
  {
    header: 'State',
    value: ({ BackupState }) => inWords(BackupState),
    cell: ({ BackupState }) => <State value={BackupState} />,
  },
  { header: 'Cluster', value: ({ ClusterId }) => ClusterId },
  timeColumn('Created', ({ CreateTimestamp }) => CreateTimestamp),
  {
    header: 'Retention',
    value: ({ NeverExpires }) => (NeverExpires ? 'Never expires' : 'Cluster’s retention policy'),
  },
];

/** The table of HSM backups, for one cluster or for all clusters, including deleted ones. */
export function Backups({ clusterId }: { readonly clusterId?: string }) {
  const list = useList(
    ['cloudhsm', 'DescribeBackups', clusterId],
    async (NextToken, signal) => {
      const Filters = clusterId === undefined ? undefined : { clusterIds: [clusterId] };
      const page = await cloudhsm.call('DescribeBackups', { Filters, NextToken }, { signal });
      return { items: page.Backups, next: page.NextToken };
    },
    { limit: 500 },
  );
  usePolling(
    list.items.some(({ BackupState }) => isChanging(BackupState)),
    list,
  );
  return (
    <ResourceTable
      title="Backups"
      description="A backup outlives its cluster, and contains the keys that the HSMs stored when it was created."
      list={list}
      idOf={({ BackupId }) => BackupId}
      columns={columns}
      selectionType="single"
      actions={([backup]) => <BackupActions backup={backup} />}
      empty="There are no backups yet. An active cluster is backed up every day."
    />
  );
}

function BackupActions({ backup }: { readonly backup: Backup | undefined }) {
  const { BackupId = '', BackupState, HsmType = 'hsm2m.medium', NeverExpires = false } = backup ?? {};
  return (
    <Actions>
      <ConfirmButton
        text="Delete backup"
        title={`Delete ${BackupId}`}
        disabled={BackupState !== 'READY'}
        {...calling(cloudhsm, 'DeleteBackup', { BackupId }, 'The backup will be deleted in seven days.')}
      >
        The backup is deleted after seven days.{' '}
        <strong>Keys that are in no HSM and no other backup are then lost.</strong> Until then, you can cancel
        the deletion.
      </ConfirmButton>
      <ConfirmButton
        text="Cancel deletion"
        title={`Cancel the deletion of ${BackupId}`}
        disabled={BackupState !== 'PENDING_DELETION'}
        {...calling(cloudhsm, 'RestoreBackup', { BackupId }, 'The deletion was cancelled.')}
      >
        The backup is kept. The cluster’s HSMs do not change.
      </ConfirmButton>
      <ConfirmButton
        text="Restore"
        listPath="/hsms"
        title={`Create a cluster from ${BackupId}`}
        disabled={BackupState !== 'READY'}
        {...calling(
          cloudhsm,
          'CreateCluster',
          // The server has no subnets, and accepts any IDs.
          { SourceBackupId: BackupId, HsmType, SubnetIds: ['subnet-0000000a', 'subnet-0000000b'] },
          'The cluster is being created. When it is active, open it under HSM clusters, and choose Add HSM.',
        )}
      >
        The HSMs of the new cluster get the users, passwords and keys of the backup. Existing clusters and key
        stores do not change.
      </ConfirmButton>
      <ConfirmButton
        text={NeverExpires ? 'Let expire' : 'Never expire'}
        title={`Change the retention of ${BackupId}`}
        disabled={BackupState !== 'READY'}
        {...calling(
          cloudhsm,
          'ModifyBackupAttributes',
          { BackupId, NeverExpires: !NeverExpires },
          'The retention was saved.',
        )}
      >
        {NeverExpires
          ? 'The cluster’s retention policy then applies to this backup, so an old backup expires soon.'
          : 'The backup is then kept until you delete it.'}
      </ConfirmButton>
    </Actions>
  );
}
