import { type Backup, cloudhsm } from '../api/cloudhsm.ts';
import { useList, usePolling } from '../api/queries.ts';
import { type Column, ResourceTable } from '../components/resource-table.tsx';
import { inWords, isChanging, State } from '../components/state.tsx';
import { timeColumn } from '../components/time.tsx';
import { DeleteBackupButton } from './deletion.tsx';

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
      actions={([backup]) => <DeleteBackupButton backup={backup} />}
      empty="There are no backups yet. An active cluster is backed up every day."
    />
  );
}
