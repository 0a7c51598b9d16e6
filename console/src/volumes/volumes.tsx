/** The page that lists the Region's EBS volumes, and the page of one volume. */

import { useParams } from 'react-router';
import { awsCommand, lockholmCommand } from '../api/command.ts';
import { ec2, type Volume } from '../api/ec2.ts';
import { useCall, useList, usePolling, wasDenied } from '../api/queries.ts';
import { CustodyButton } from '../components/custody-link.tsx';
import { Actions, Details } from '../components/details.tsx';
import { CommandButton, calling, DeleteButton } from '../components/dialogs.tsx';
import { LinkButton } from '../components/link.tsx';
import { Loaded } from '../components/loaded.tsx';
import { Page } from '../components/page.tsx';
import { ResourceTable } from '../components/resource-table.tsx';
import { isChanging, State } from '../components/state.tsx';
import { Time } from '../components/time.tsx';
import { VolumeDefaults } from './defaults.tsx';
import { DiskKey, DiskLink, diskColumns, nameOf } from './disk.tsx';
import { SnapshotTable } from './snapshots.tsx';

const idOf = ({ VolumeId = '' }: Volume): string => VolumeId;
const attachmentOf = ({ Attachments }: Volume) => Attachments?.map(({ InstanceId }) => InstanceId).join(', ');
const columns = diskColumns(idOf, ({ Size }) => Size, { header: 'Attached to', value: attachmentOf });

export function VolumesPage() {
  const list = useList(['ec2', 'DescribeVolumes'], async (NextToken, signal) => {
    const page = await ec2.call('DescribeVolumes', { NextToken, MaxResults: 1000 }, { signal });
    return { items: page.Volumes, next: page.NextToken };
  });
  usePolling(
    list.items.some((volume) => isChanging(volume.State)),
    list,
  );
  return (
    <Page
      title="Volumes"
      description="Block devices that a machine uses over NBD."
      actions={
        <LinkButton variant="primary" to="/volumes/create">
          Create volume
        </LinkButton>
      }
    >
      <ResourceTable
        title="Volumes"
        list={list}
        idOf={idOf}
        columns={columns}
        empty="You have no volumes in this Region."
      />
      <VolumeDefaults />
    </Page>
  );
}

export function VolumePage() {
  const { id: VolumeId = '' } = useParams();
  const query = useCall(ec2, 'DescribeVolumes', { VolumeIds: [VolumeId] });
  const volume = query.data?.Volumes?.[0];
  usePolling(isChanging(volume?.State), query);
  return (
    <Page
      title={(volume && nameOf(volume)) ?? VolumeId}
      parents={[{ text: 'Volumes', path: '/volumes' }]}
      actions={
        volume && (
          <Actions>
            <DeleteVolumeButton volume={volume} />
            <ConnectButton volume={volume} />
            <CustodyButton subject={VolumeId} />
          </Actions>
        )
      }
    >
      <Loaded query={query}>
        {() =>
          volume && (
            <Details
              title="Summary"
              items={{
                'Volume ID': VolumeId,
                State: <State value={volume.State} />,
                Key: <DiskKey of={volume} />,
                Size: `${volume.Size} GiB`,
                Created: <Time value={volume.CreateTime} />,
                Zone: volume.AvailabilityZone,
                'Attached to': attachmentOf(volume),
                'Created from': volume.SnapshotId && <DiskLink id={volume.SnapshotId} />,
              }}
            />
          )
        }
      </Loaded>
      {(volume || wasDenied(query)) && <SnapshotTable volumeId={VolumeId} />}
    </Page>
  );
}

/** Deletes a volume. For an attached volume, shows the command that detaches it. */
function DeleteVolumeButton({ volume }: { readonly volume: Volume }) {
  const VolumeId = idOf(volume);
  if (attachmentOf(volume))
    return (
      <CommandButton
        text="Delete"
        title="Detach the volume first"
        command={ec2.command('DetachVolume', { VolumeId })}
      >
        An attached volume cannot be deleted. Unmount it on {attachmentOf(volume)}, because detaching closes
        all connections at once. Then run this command, and reload this page.
      </CommandButton>
    );
  return (
    <DeleteButton
      name={VolumeId}
      thenGoTo="/volumes"
      {...calling(ec2, 'DeleteVolume', { VolumeId }, 'The volume is being deleted.')}
    >
      Its content is lost, and this cannot be undone. Its snapshots are kept.
    </DeleteButton>
  );
}

function ConnectButton({ volume }: { readonly volume: Volume }) {
  const VolumeId = idOf(volume);
  const attach = [
    ec2.command('AttachVolume', { VolumeId, InstanceId: 'i-00000001', Device: '/dev/sdf' }),
    awsCommand('ec2', 'wait volume-in-use', { 'volume-ids': VolumeId }),
  ];
  const connect = lockholmCommand('volume connect --socket disk.sock --background', VolumeId);
  return (
    <CommandButton
      text="Connect"
      title="Use the volume"
      command={[...(attachmentOf(volume) ? [] : attach), connect].join('\n')}
    >
      Run this on the machine that will use the volume. The connection's pre-shared key never enters the
      browser. An instance ID is a name that you choose for that machine.
    </CommandButton>
  );
}
