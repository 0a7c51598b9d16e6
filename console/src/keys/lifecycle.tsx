/** The buttons and dialogs that enable and disable a KMS key, and schedule or cancel its deletion. */

import { useState } from 'react';
import { quote } from '../api/command.ts';
import { type KeyMetadata, kms } from '../api/kms.ts';
import { useRegion } from '../api/session.ts';
import { wholeNumberError } from '../components/checks.ts';
import { Actions } from '../components/details.tsx';
import { ConfirmButton, calling, DialogButton, type DialogProps } from '../components/dialogs.tsx';
import { TextField } from '../components/fields.tsx';
import { notify, warn } from '../components/notifications.tsx';
import { DependentsModal } from './dependents.tsx';
import type { KeyProps } from './key.tsx';

export function LifecycleButtons({ metadata }: KeyProps) {
  const { KeyId, KeyState, Enabled } = metadata;
  const region = useRegion();
  if (KeyState === 'PendingDeletion' || KeyState === 'PendingReplicaDeletion')
    return (
      <Actions>
        <ConfirmButton
          text="Cancel deletion"
          title="Cancel the deletion"
          {...calling(kms, 'CancelKeyDeletion', { KeyId }, 'The deletion was cancelled.')}
        >
          The key is kept. It stays unusable until you enable it.
        </ConfirmButton>
        <KeepKeyButton id={KeyId} region={region} />
      </Actions>
    );
  return (
    <Actions>
      {KeyState === 'Disabled' ? (
        <ConfirmButton
          text="Enable"
          variant="primary"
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
              effect={() =>
                'Until you enable it again, KMS refuses to use this key. Data keys that were already decrypted keep working.'
              }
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

interface KeepKeyProps {
  readonly id: string;
  readonly region: string;
  /** Called once the deletion is cancelled, whether or not the key could be enabled. */
  readonly afterCancelling?: () => void;
}

/** Cancels a key's deletion, and enables the key, because KMS leaves it disabled. */
export function KeepKeyButton({ id, region, afterCancelling }: KeepKeyProps) {
  async function keep(): Promise<void> {
    await kms.call('CancelKeyDeletion', { KeyId: id }, { region });
    const failure = await kms.call('EnableKey', { KeyId: id }, { region }).then(
      () => undefined,
      (error: Error) => error,
    );
    afterCancelling?.();
    if (failure) warn(`The deletion was cancelled, but the key could not be enabled. ${failure.message}`);
    else notify('The deletion was cancelled, and the key is enabled.');
  }
  return (
    <ConfirmButton
      text="Keep key"
      title="Keep the key"
      variant="primary"
      command={`lockholm key enable --region ${quote(region)} ${quote(id)}`}
      onSubmit={keep}
    >
      This cancels the deletion, and enables the key. Principals that have permission can then use it again.
    </ConfirmButton>
  );
}

function deletionEffect({ MultiRegionConfiguration: related }: KeyMetadata): string {
  const effect =
    'The key stops working now. After the waiting period it is deleted, and the data that needs it is lost.';
  return related?.MultiRegionKeyType === 'PRIMARY' && related.ReplicaKeys?.length
    ? `${effect} This is a primary key, so that period begins only after its last replica is deleted.`
    : effect;
}

function ScheduleDeletion({ metadata, onClose }: KeyProps & DialogProps) {
  const [days, setDays] = useState('30');
  const input = { KeyId: metadata.KeyId, PendingWindowInDays: Number(days) };
  return (
    <DependentsModal
      metadata={metadata}
      title="Schedule the deletion of the key"
      submitText="Schedule deletion"
      effect={deletionEffect}
      confirmation="I no longer need any data that depends on this key"
      onClose={onClose}
      {...calling(kms, 'ScheduleKeyDeletion', input, 'The deletion is scheduled.')}
    >
      <TextField
        type="number"
        label="Waiting period in days"
        constraintText="From 7 to 30. Until it ends, you can cancel the deletion."
        errorText={wholeNumberError(days, 7, 30)}
        value={days}
        onChange={setDays}
      />
    </DependentsModal>
  );
}
