/** The Rotation tab of a KMS key's page: automatic rotation, on-demand rotation and the key's materials. */

import Checkbox from '@cloudscape-design/components/checkbox';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useState } from 'react';
import { MAX_ON_DEMAND_ROTATIONS } from '../../../src/base/aws/key-specs.ts';
import { type GetKeyRotationStatusResponse, kms, type RotationsListEntry } from '../api/kms.ts';
import { useCall, useList } from '../api/queries.ts';
import { wholeNumberError } from '../components/checks.ts';
import { Details } from '../components/details.tsx';
import {
  ConfirmButton,
  calling,
  DialogButton,
  type DialogProps,
  ifUnchanged,
  useOpenedWith,
} from '../components/dialogs.tsx';
import { TextField } from '../components/fields.tsx';
import { ActionModal } from '../components/form.tsx';
import { Loaded } from '../components/loaded.tsx';
import { ResourceTable } from '../components/resource-table.tsx';
import { inWords, State } from '../components/state.tsx';
import { Time, timeColumn } from '../components/time.tsx';
import type { KeyProps } from './key.tsx';
import { ifNotRotatable } from './refusals.ts';

export const useMaterials = (KeyId: string) =>
  useList(['kms', 'ListKeyRotations', KeyId], async (Marker, signal) => {
    const input = { KeyId, IncludeKeyMaterial: 'ALL_KEY_MATERIAL', Marker } as const;
    const page = await kms.call('ListKeyRotations', input, { signal });
    return { items: page.Rotations, next: page.NextMarker };
  });

export function RotateButton({ metadata, disabled = false }: KeyProps & { readonly disabled?: boolean }) {
  const { KeyId } = metadata;
  const used = useMaterials(KeyId).items.filter(({ RotationType }) => RotationType === 'ON_DEMAND').length;
  const exhausted = `The key has used all of its ${MAX_ON_DEMAND_ROTATIONS} on-demand rotations.`;
  return (
    <ConfirmButton
      text="Rotate now"
      title="Rotate the key"
      disabled={disabled}
      disabledReason={ifNotRotatable(metadata) ?? (used >= MAX_ON_DEMAND_ROTATIONS ? exhausted : undefined)}
      {...calling(kms, 'RotateKeyOnDemand', { KeyId }, 'The key was rotated.')}
    >
      New data is encrypted with new key material. Existing data is not re-encrypted, and stays readable. A
      key can be rotated on demand {MAX_ON_DEMAND_ROTATIONS} times.
    </ConfirmButton>
  );
}

export function Rotation({ metadata }: KeyProps) {
  const { KeyId, KeyManager } = metadata;
  const isOwn = KeyManager === 'CUSTOMER';
  return (
    <SpaceBetween size="l">
      <Loaded query={useCall(kms, 'GetKeyRotationStatus', { KeyId })}>
        {(status) => (
          <Details
            title="Automatic rotation"
            actions={
              isOwn && (
                <DialogButton text="Edit rotation" disabledReason={ifNotRotatable(metadata)}>
                  {(onClose) => <EditRotation metadata={metadata} status={status} onClose={onClose} />}
                </DialogButton>
              )
            }
            items={{
              Status: <State value={status.KeyRotationEnabled ? 'Enabled' : 'Disabled'} />,
              Period: status.RotationPeriodInDays && `${status.RotationPeriodInDays} days`,
              'Next rotation': status.NextRotationDate && <Time value={status.NextRotationDate} />,
            }}
          />
        )}
      </Loaded>
      <ResourceTable
        title="Key materials"
        description="The current material encrypts. All materials decrypt."
        list={useMaterials(KeyId)}
        idOf={({ KeyMaterialId = '' }) => KeyMaterialId}
        columns={[
          timeColumn<RotationsListEntry>('Date', ({ RotationDate = metadata.CreationDate }) => RotationDate),
          { header: 'Type', value: ({ RotationType = 'Original' }) => inWords(RotationType) },
          { header: 'State', value: ({ KeyMaterialState }) => inWords(KeyMaterialState) },
          { header: 'Key material ID', value: ({ KeyMaterialId }) => KeyMaterialId },
        ]}
        actions={() => isOwn && <RotateButton metadata={metadata} />}
        empty="This key has no material."
      />
    </SpaceBetween>
  );
}

const scheduleOf = (status: GetKeyRotationStatusResponse) => [
  status.KeyRotationEnabled,
  status.RotationPeriodInDays,
];

function EditRotation({
  metadata: { KeyId },
  status,
  onClose,
}: KeyProps & DialogProps & { readonly status: GetKeyRotationStatusResponse }) {
  const seen = useOpenedWith(scheduleOf(status));
  const read = () => kms.call('GetKeyRotationStatus', { KeyId }).then(scheduleOf);
  const [isOn, setOn] = useState(status.KeyRotationEnabled ?? false);
  const [days, setDays] = useState(String(status.RotationPeriodInDays ?? 365));
  const change = isOn
    ? calling(
        kms,
        'EnableKeyRotation',
        { KeyId, RotationPeriodInDays: Number(days) },
        'Automatic rotation is on.',
      )
    : calling(kms, 'DisableKeyRotation', { KeyId }, 'Automatic rotation is off.');
  return (
    <ActionModal
      title="Edit automatic rotation"
      submitText="Save"
      onClose={onClose}
      {...ifUnchanged('The rotation', seen, read, change)}
    >
      <Checkbox checked={isOn} onChange={({ detail }) => setOn(detail.checked)}>
        Rotate this key automatically
      </Checkbox>
      {isOn && (
        <TextField
          type="number"
          label="Period in days"
          constraintText="From 90 to 2,560."
          errorText={wholeNumberError(days, 90, 2560)}
          value={days}
          onChange={setDays}
        />
      )}
    </ActionModal>
  );
}
