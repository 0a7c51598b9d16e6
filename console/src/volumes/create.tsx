/** The page that creates an EBS volume, either empty or from a snapshot. */

import Checkbox from '@cloudscape-design/components/checkbox';
import { useState } from 'react';
import { useNavigate, useSearchParams } from 'react-router';
import { ec2, type Snapshot } from '../api/ec2.ts';
import { hasCode, NoAnswerError } from '../api/error.ts';
import { useCall } from '../api/queries.ts';
import { useRegion } from '../api/session.ts';
import { lengthError, wholeNumberError } from '../components/checks.ts';
import { Fields, SelectField, TextField, useDraft } from '../components/fields.tsx';
import { ActionForm } from '../components/form.tsx';
import { notify } from '../components/notifications.tsx';
import { Page } from '../components/page.tsx';
import { KeyField } from '../keys/key-field.tsx';
import { nameTag } from './disk.tsx';

/** The largest volume of the default type, gp2, in GiB. */
const MAX_SIZE = 16_384;

/** Returns why the volume will be encrypted whatever the user chooses, if that is known. */
function useForcedEncryption(source: Snapshot | undefined): string | undefined {
  const byDefault = useCall(ec2, 'GetEbsEncryptionByDefault', {});
  if (source?.Encrypted) return 'The snapshot is encrypted, so the volume is too.';
  return byDefault.data?.EbsEncryptionByDefault
    ? 'Your account encrypts all new volumes in this Region.'
    : undefined;
}

/** Rethrows an error of CreateVolume, with what the client token means for another attempt. */
function explainRetry(error: unknown): never {
  if (error instanceof NoAnswerError) throw new Error(`${error.message} That cannot create a second volume.`);
  if (!hasCode(error, 'IdempotentParameterMismatch')) throw error;
  throw new Error(
    'An earlier attempt has created the volume, without your latest changes. Choose Cancel to find it in the list.',
  );
}

/** With `?snapshot=ID`, the volume starts with the content of that snapshot. */
export function CreateVolumePage() {
  const navigate = useNavigate();
  const SnapshotId = useSearchParams()[0].get('snapshot') ?? undefined;
  const region = useRegion();
  const source = useCall(
    ec2,
    'DescribeSnapshots',
    { SnapshotIds: [SnapshotId ?? ''] },
    { enabled: SnapshotId !== undefined },
  ).data?.Snapshots?.[0];
  const [draft, change] = useDraft({
    name: '',
    size: SnapshotId === undefined ? '8' : '',
    zone: `${region}a`,
    wantsEncryption: true,
    key: undefined as string | undefined,
  });
  const forced = useForcedEncryption(source);
  const isEncrypted = draft.wantsEncryption || forced !== undefined;
  const input = {
    AvailabilityZone: draft.zone,
    Size: draft.size === '' ? undefined : Number(draft.size),
    SnapshotId,
    Encrypted: isEncrypted || undefined,
    KmsKeyId: isEncrypted ? draft.key : undefined,
    TagSpecifications: nameTag('volume', draft.name),
  };

  // All attempts share one token, so the form creates at most one volume.
  const [ClientToken] = useState(() => crypto.randomUUID());

  async function create(): Promise<void> {
    const { VolumeId } = await ec2.call('CreateVolume', { ...input, ClientToken }).catch(explainRetry);
    notify('The volume was created.');
    await navigate(`/volumes/${VolumeId}`, { replace: true });
  }

  return (
    <Page
      title="Create volume"
      description={SnapshotId && `It starts with the content of ${SnapshotId}.`}
      parents={[{ text: 'Volumes', path: '/volumes' }]}
    >
      <ActionForm
        submitText="Create volume"
        command={ec2.command('CreateVolume', input)}
        onSubmit={create}
        onCancel={() => void navigate('/volumes')}
        disabled={input.KmsKeyId === ''}
      >
        <Fields title="Volume">
          <TextField
            label="Name (optional)"
            errorText={lengthError(draft.name, 256)}
            value={draft.name}
            onChange={(name) => change({ name })}
          />
          <TextField
            type="number"
            label="Size in GiB"
            constraintText={
              SnapshotId
                ? "Leave it empty for the snapshot's size."
                : 'Only the blocks that you write take disk space.'
            }
            errorText={
              (draft.size !== '' || !SnapshotId) &&
              wholeNumberError(draft.size, source?.VolumeSize ?? 1, MAX_SIZE)
            }
            value={draft.size}
            onChange={(size) => change({ size })}
          />
          <SelectField
            label="Availability zone"
            choices={[...'abcdef'].map((letter) => ({ value: region + letter, label: region + letter }))}
            constraintText="It is stored, but has no effect on this server."
            value={draft.zone}
            onChange={(zone) => change({ zone })}
          />
        </Fields>
        <Fields title="Encryption">
          <Checkbox
            checked={isEncrypted}
            disabled={forced !== undefined}
            onChange={({ detail }) => change({ wantsEncryption: detail.checked })}
            description={
              forced ??
              'This cannot be changed later. If you turn this off, the content is stored unencrypted.'
            }
          >
            Encrypt this volume
          </Checkbox>
          {isEncrypted && (
            <KeyField
              defaultLabel={
                SnapshotId
                  ? "The snapshot's key, or the default key if it has none"
                  : "The account's default key for volumes"
              }
              value={draft.key}
              onChange={(key) => change({ key })}
            />
          )}
        </Fields>
      </ActionForm>
    </Page>
  );
}
