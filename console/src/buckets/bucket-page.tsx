/** The page of one S3 bucket, with its default encryption and its objects. */

import { useParams } from 'react-router';
import { awsCommand } from '../api/command.ts';
import { hasCode } from '../api/error.ts';
import { s3 } from '../api/s3.ts';
import { CustodyButton } from '../components/custody-link.tsx';
import { Actions, Details } from '../components/details.tsx';
import { DeleteButton, DialogButton, type DialogProps } from '../components/dialogs.tsx';
import { useDraft } from '../components/fields.tsx';
import { ActionModal } from '../components/form.tsx';
import { Loaded } from '../components/loaded.tsx';
import { notify } from '../components/notifications.tsx';
import { Page } from '../components/page.tsx';
import {
  type Encryption,
  EncryptionFields,
  EncryptionKey,
  encryptionCommand,
  getEncryption,
  isComplete,
  putEncryption,
  useEncryption,
  usesKms,
} from './encryption.tsx';
import { Objects } from './objects.tsx';
import { RekeyButton } from './rekey.tsx';

/** The explanation of which objects the default encryption applies to. */
const SCOPE = 'It applies to new objects whose upload names no other key. Existing objects keep their keys.';

export function BucketPage() {
  const { bucket = '' } = useParams();
  const stored = useEncryption(bucket);
  const isMissing = hasCode(stored.error, 'NoSuchBucket');
  const remove = () => s3({ method: 'DELETE', bucket }).then(() => notify('The bucket was deleted.'));
  return (
    <Page
      title={bucket}
      parents={[{ text: 'Buckets', path: '/buckets' }]}
      actions={
        !isMissing && (
          <Actions>
            <DeleteButton
              name={bucket}
              thenGoTo="/buckets"
              command={awsCommand('s3api', 'delete-bucket', { bucket })}
              onSubmit={remove}
            >
              Only an empty bucket can be deleted. Any account can then take its name.
            </DeleteButton>
            <RekeyButton name={bucket} needsKey={false} />
            <CustodyButton subject={`s3://${bucket}`} />
          </Actions>
        )
      }
    >
      <Loaded query={stored}>
        {(encryption) => (
          <Details
            title="Default encryption"
            description={SCOPE}
            actions={
              <DialogButton text="Edit encryption">
                {(onClose) => <EditEncryption bucket={bucket} stored={encryption} onClose={onClose} />}
              </DialogButton>
            }
            items={{
              Key: <EncryptionKey of={encryption} />,
              'S3 Bucket Key': usesKms(encryption) && (encryption.hasBucketKey ? 'On' : 'Off'),
              'Keys provided by clients (SSE-C)': encryption.blockedTypes.includes('SSE-C')
                ? 'Blocked'
                : 'Allowed',
            }}
          />
        )}
      </Loaded>
      {!isMissing && <Objects bucket={bucket} />}
    </Page>
  );
}

function EditEncryption({
  bucket,
  stored,
  onClose,
}: DialogProps & { readonly bucket: string; readonly stored: Encryption }) {
  const [draft, change] = useDraft(stored);
  async function save(): Promise<void> {
    // The form does not show the bucket's blocked encryption types (such as SSE-C), so reload them to avoid
    // undoing a concurrent change.
    const { blockedTypes } = await getEncryption(bucket);
    await putEncryption(bucket, { ...draft, blockedTypes });
    notify('The default encryption was saved.');
  }
  return (
    <ActionModal
      title="Edit default encryption"
      submitText="Save"
      disabled={!isComplete(draft)}
      command={encryptionCommand(bucket, draft)}
      onSubmit={save}
      onClose={onClose}
    >
      <div>{SCOPE}</div>
      <EncryptionFields draft={draft} change={change} />
    </ActionModal>
  );
}
