/** The buttons and dialogs that enable and disable a KMS key, and schedule or cancel its deletion. */
import { useState } from 'react';
import { kms } from '../api/kms.ts';
import { Actions } from '../components/details.tsx';
import { ConfirmButton, calling, DialogButton, type DialogProps } from '../components/dialogs.tsx';
import { TextField } from '../components/fields.tsx';
import { DependentsModal } from './dependents.tsx';
import type { KeyProps } from './key.tsx';

export function LifecycleButtons({ metadata }: KeyProps) {
  const { KeyId, KeyState, Enabled } = metadata;
  if (KeyState === 'PendingDeletion' || KeyState === 'PendingReplicaDeletion')
    return (
      <ConfirmButton
        text="Cancel deletion"
        title="Cancel the deletion"
        {...calling(kms, 'CancelKeyDeletion', { KeyId }, 'The deletion was cancelled.')}
      >
        The key is kept. It stays unusable until you enable it.
      </ConfirmButton>
    );
  return (
    <Actions>
      {KeyState === 'Disabled' ? (
        <ConfirmButton
          text="Enable"
          title="Enable the key"
          {...calling(kms, 'EnableKey', { KeyId }, 'The key is enabled.')}
        >
          Principals that have permission can use the key again.
        </ConfirmButton>
      ) : (
        <DialogButton text="Disable" disabled={!Enabled && KeyState !== 'Unavailable'}>
          {(onClose) => (
            <DependentsModal
              metadata={metadata}
              title="Disable the key"
              submitText="Disable"
              effect="Until you enable it again, KMS refuses to use this key. Data keys that were already decrypted keep working."
              onClose={onClose}
              {...calling(kms, 'DisableKey', { KeyId }, 'The key is disabled.')}
            />
          )}
        </DialogButton>
      )}
      <DialogButton text="Schedule deletion">
        {(onClose) => <ScheduleDeletion metadata={metadata} onClose={onClose} />}
      </DialogButton>
    </Actions>
  );
}

function ScheduleDeletion({ metadata, onClose }: KeyProps & DialogProps) {
  const [days, setDays] = useState('30');
  const input = { KeyId: metadata.KeyId, PendingWindowInDays: Number(days) };
  return (
    <DependentsModal
      metadata={metadata}
      title="Schedule the deletion of the key"
      submitText="Schedule deletion"
      effect="The key stops working now. After the waiting period it is deleted, and the data that needs it is lost."
      confirmation="I no longer need any data that depends on this key"
      onClose={onClose}
      {...calling(kms, 'ScheduleKeyDeletion', input, 'The deletion is scheduled.')}
    >
      <TextField
        type="number"
        label="Waiting period in days"
        constraintText="From 7 to 30. Until it ends, you can cancel the deletion."
        value={days}
        onChange={setDays}
      />
    </DependentsModal>
  );
}
