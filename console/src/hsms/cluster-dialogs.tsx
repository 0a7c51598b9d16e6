/** The buttons that change an HSM cluster's backup retention and tags, and add an HSM to it. */

import { useState } from 'react';
import { type Cluster, cloudhsm } from '../api/cloudhsm.ts';
import { wholeNumberError } from '../components/checks.ts';
import {
  calling,
  DialogButton,
  type DialogProps,
  ifUnchanged,
  useOpenedWith,
} from '../components/dialogs.tsx';
import { SelectField, TextField } from '../components/fields.tsx';
import { ActionModal } from '../components/form.tsx';
import { EditTagsButton, TAGS_SAVED } from '../components/tags-dialog.tsx';
import { loadCluster } from './queries.ts';

interface ClusterProps {
  readonly cluster: Cluster;
}

export function ClusterSettingsButtons({ cluster }: ClusterProps) {
  const { ClusterId: ResourceId = '', TagList = [] } = cluster;
  return (
    <>
      <DialogButton text="Edit backup retention">
        {(onClose) => <EditRetention cluster={cluster} onClose={onClose} />}
      </DialogButton>
      <EditTagsButton
        // The server reserves these tags for the cluster's settings.
        tags={TagList.filter(({ Key }) => !Key.startsWith('lockholm:'))}
        reload={async () => (await loadCluster(ResourceId))?.TagList}
        tagging={(tags) => calling(cloudhsm, 'TagResource', { ResourceId, TagList: tags }, TAGS_SAVED)}
        untagging={(TagKeyList) => calling(cloudhsm, 'UntagResource', { ResourceId, TagKeyList }, TAGS_SAVED)}
      />
    </>
  );
}

function EditRetention({ cluster, onClose }: ClusterProps & DialogProps) {
  const { ClusterId = '', BackupRetentionPolicy: { Value: stored = '' } = {} } = useOpenedWith(cluster);
  const read = async () => (await loadCluster(ClusterId))?.BackupRetentionPolicy?.Value ?? '';
  const [Value, setDays] = useState(stored);
  const error = wholeNumberError(Value, 7, 379);
  const input = { ClusterId, BackupRetentionPolicy: { Type: 'DAYS', Value } } as const;
  return (
    <ActionModal
      title="Edit backup retention"
      submitText="Save"
      disabled={error !== undefined}
      onClose={onClose}
      {...ifUnchanged(
        'The retention',
        stored,
        read,
        calling(cloudhsm, 'ModifyCluster', input, 'The backup retention was saved.'),
      )}
    >
      <TextField
        label="Retention in days"
        errorText={error}
        warningText={
          Number(Value) < Number(stored) && 'Existing backups that are older than this will expire.'
        }
        value={Value}
        onChange={setDays}
      />
    </ActionModal>
  );
}

/** A cluster has only one HSM until it is activated. */
const canAddHsm = ({ State, Hsms = [] }: Cluster): boolean =>
  State === 'ACTIVE' || State === 'DEGRADED' || (State === 'UNINITIALIZED' && Hsms.length === 0);

export const AddHsmButton = ({ cluster }: ClusterProps) => (
  <DialogButton text="Add HSM" disabled={!canAddHsm(cluster)}>
    {(onClose) => <AddHsm cluster={cluster} onClose={onClose} />}
  </DialogButton>
);

function AddHsm({ cluster: { ClusterId = '', SubnetMapping = {} }, onClose }: ClusterProps & DialogProps) {
  const zones = Object.keys(SubnetMapping);
  const [AvailabilityZone, setZone] = useState(zones[0] ?? '');
  return (
    <ActionModal
      title={`Add an HSM to ${ClusterId}`}
      submitText="Add HSM"
      onClose={onClose}
      {...calling(cloudhsm, 'CreateHsm', { ClusterId, AvailabilityZone }, 'The HSM is being created.')}
    >
      <div>
        The HSM gets the keys from the cluster’s other HSMs, or from a backup if there are none. With manual
        unlock, it first waits for a command that needs your secrets, which this page then shows.
      </div>
      <SelectField
        label="Availability Zone"
        choices={zones.map((value) => ({ value, label: value }))}
        value={AvailabilityZone}
        onChange={setZone}
      />
    </ActionModal>
  );
}
