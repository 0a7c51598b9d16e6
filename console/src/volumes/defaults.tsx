/**
 * The panel that shows and edits the Region's defaults for new volumes: encryption by default, and the
 * default key.
 */
import { useState } from 'react';
import { ec2 } from '../api/ec2.ts';
import { useCall } from '../api/queries.ts';
import { Actions, Details } from '../components/details.tsx';
import {
  ConfirmButton,
  calling,
  DialogButton,
  type DialogProps,
  ifUnchanged,
  useOpenedWith,
} from '../components/dialogs.tsx';
import { ActionModal } from '../components/form.tsx';
import { LoadedCell, State } from '../components/state.tsx';
import { KeyLink } from '../keys/key.tsx';
import { KeyField } from '../keys/key-field.tsx';

const MANAGED_KEY = 'alias/aws/ebs';

export function VolumeDefaults() {
  const byDefault = useCall(ec2, 'GetEbsEncryptionByDefault', {});
  const key = useCall(ec2, 'GetEbsDefaultKmsKeyId', {});
  const stored = key.data?.KmsKeyId === MANAGED_KEY ? undefined : key.data?.KmsKeyId;
  return (
    <Details
      title="Default encryption"
      description="These settings apply to new volumes in this Region."
      actions={
        <Actions>
          {byDefault.data?.EbsEncryptionByDefault ? (
            <ConfirmButton
              text="Allow unencrypted"
              title="Allow unencrypted volumes"
              {...calling(ec2, 'DisableEbsEncryptionByDefault', {}, 'Encryption by default is off.')}
            >
              A new volume is then encrypted only if its request says so, or if its snapshot is.
            </ConfirmButton>
          ) : (
            <ConfirmButton
              text="Always encrypt"
              title="Encrypt all new volumes"
              disabled={byDefault.isPending}
              {...calling(ec2, 'EnableEbsEncryptionByDefault', {}, 'Encryption by default is on.')}
            >
              Existing volumes do not change.
            </ConfirmButton>
          )}
          <DialogButton text="Change key" disabled={key.isPending}>
            {(onClose) => <ChangeKey shown={key.data?.KmsKeyId} onClose={onClose} />}
          </DialogButton>
        </Actions>
      }
      items={{
        'Encryption by default': (
          <LoadedCell query={byDefault}>
            {({ EbsEncryptionByDefault }) => (
              <State value={EbsEncryptionByDefault ? 'Enabled' : 'Disabled'} />
            )}
          </LoadedCell>
        ),
        'Default key': (
          <LoadedCell query={key}>
            {() => (stored === undefined ? 'aws/ebs' : <KeyLink name={stored} />)}
          </LoadedCell>
        ),
      }}
    />
  );
}

/** `shown` is the present default key, or undefined if the user could not read it. */
function ChangeKey({ shown, onClose }: DialogProps & { readonly shown: string | undefined }) {
  const seen = useOpenedWith(shown);
  const read = async () => (await ec2.call('GetEbsDefaultKmsKeyId', {})).KmsKeyId;
  const [KmsKeyId, setKey] = useState(seen === MANAGED_KEY ? undefined : seen);
  const success = 'The default key was saved.';
  const change =
    KmsKeyId === undefined
      ? calling(ec2, 'ResetEbsDefaultKmsKeyId', {}, success)
      : calling(ec2, 'ModifyEbsDefaultKmsKeyId', { KmsKeyId }, success);
  return (
    <ActionModal
      title="Change the default key"
      submitText="Save"
      disabled={KmsKeyId === ''}
      onClose={onClose}
      {...(seen === undefined ? change : ifUnchanged('The default key', seen, read, change))}
    >
      <div>
        Existing volumes keep their keys. Users and applications that may not use this key can then create a
        volume only if they name another key.
      </div>
      <KeyField defaultLabel="AWS managed key (aws/ebs)" value={KmsKeyId} onChange={setKey} />
    </ActionModal>
  );
}
