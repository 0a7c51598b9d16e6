/** The dialogs that rename a volume or a snapshot, and enlarge a volume. */

import { useState } from 'react';
import { ec2, type Volume } from '../api/ec2.ts';
import { lengthError, wholeNumberError } from '../components/checks.ts';
import {
  calling,
  DialogButton,
  type DialogProps,
  ifUnchanged,
  useOpenedWith,
} from '../components/dialogs.tsx';
import { TextField } from '../components/fields.tsx';
import { ActionModal } from '../components/form.tsx';
import { nameOf } from './disk.tsx';

interface NamedProps {
  readonly id: string;
  readonly name: string | undefined;
}

export const RenameButton = (disk: NamedProps) => (
  <DialogButton text="Rename">{(onClose) => <Rename {...disk} onClose={onClose} />}</DialogButton>
);

async function loadName(id: string): Promise<string> {
  const disks = id.startsWith('snap-')
    ? (await ec2.call('DescribeSnapshots', { SnapshotIds: [id] })).Snapshots
    : (await ec2.call('DescribeVolumes', { VolumeIds: [id] })).Volumes;
  return nameOf(disks?.[0] ?? {}) ?? '';
}

function Rename({ id, name = '', onClose }: NamedProps & DialogProps) {
  const seen = useOpenedWith(name);
  const [Value, setName] = useState(name);
  const input = { Resources: [id], Tags: [{ Key: 'Name', Value }] };
  return (
    <ActionModal
      title={`Rename ${id}`}
      submitText="Rename"
      onClose={onClose}
      {...ifUnchanged(
        'The name',
        seen,
        () => loadName(id),
        calling(ec2, 'CreateTags', input, 'The name was saved.'),
      )}
    >
      <TextField
        label="Name"
        description="It is stored in the tag Name."
        errorText={lengthError(Value, 256)}
        value={Value}
        onChange={setName}
      />
    </ActionModal>
  );
}

/** The largest size in GiB, by volume type (EC2 API reference, "CreateVolume"). */
const maxSizeOf = (type = ''): number =>
  type === 'standard' ? 1024 : /^(?:gp3|io2)/.test(type) ? 65_536 : 16_384;

export function Resize({ volume, onClose }: DialogProps & { readonly volume: Volume }) {
  const { VolumeId = '', Size = 0, VolumeType } = volume;
  const [text, setText] = useState('');
  const error = wholeNumberError(text, Size + 1, maxSizeOf(VolumeType));
  return (
    <ActionModal
      title={`Resize ${VolumeId}`}
      submitText="Resize"
      disabled={error !== undefined}
      onClose={onClose}
      {...calling(ec2, 'ModifyVolume', { VolumeId, Size: Number(text) }, 'The volume was resized.')}
    >
      <TextField
        label="New size in GiB"
        description={`The volume has ${Size} GiB, and can never shrink. Afterwards, extend its file system on the machine that uses it.`}
        errorText={text !== '' && error}
        value={text}
        onChange={setText}
      />
    </ActionModal>
  );
}
