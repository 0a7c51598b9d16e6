/** The page of one S3 bucket, with its default encryption, its objects and its other settings. */

import Alert from '@cloudscape-design/components/alert';
import { useNavigate, useParams } from 'react-router';
import { SSE_S3 } from '../../../src/base/aws/rekey.ts';
import { awsCommand } from '../api/command.ts';
import { hasCode, isAccessDenied, WrongRegionError } from '../api/error.ts';
import { s3 } from '../api/s3.ts';
import { CustodyButton } from '../components/custody-link.tsx';
import { Actions, Details, PageTabs } from '../components/details.tsx';
import { DialogButton, type DialogProps } from '../components/dialogs.tsx';
import { ActionModal } from '../components/form.tsx';
import { Loaded } from '../components/loaded.tsx';
import { notify } from '../components/notifications.tsx';
import { Page } from '../components/page.tsx';
import { WhoCan } from '../components/who-can.tsx';
import { CustomerKeysButton } from './customer-keys.tsx';
import { DeletionButton } from './deletion-dialog.tsx';
import { planEmptying } from './deletion-plan.ts';
import { useSnapshot } from './dialog-hooks.tsx';
import { EditEncryption, SCOPE } from './edit-encryption.tsx';
import { defaultKeyOf, EncryptionKey, useEncryption, usesKms } from './encryption.tsx';
import { listVersions } from './listing.ts';
import { Objects } from './objects.tsx';
import { ExistingObjects } from './other-keys.tsx';
import { Permissions } from './permissions.tsx';
import { Properties } from './properties.tsx';
import { RekeyButton } from './rekey.tsx';

export function BucketPage() {
  const { bucket = '' } = useParams();
  const stored = useEncryption(bucket);
  const isMissing = hasCode(stored.error, 'NoSuchBucket') || stored.error instanceof WrongRegionError;
  return (
    <Page
      key={bucket}
      title={bucket}
      parents={[{ text: 'Buckets', path: '/buckets' }]}
      actions={
        !isMissing && (
          <Actions>
            <DeletionButton
              text="Empty bucket"
              title={`Empty ${bucket}`}
              confirmation={bucket}
              loadPlan={(signal) => planEmptying(bucket, signal)}
            />
            <DialogButton text="Delete bucket">
              {(onClose) => <DeleteBucket bucket={bucket} onClose={onClose} />}
            </DialogButton>
            <RekeyButton
              name={bucket}
              needsKey={false}
              bucketKey={stored.data && (defaultKeyOf(stored.data) ?? SSE_S3)}
              disabled={stored.isPending}
            />
            <CustodyButton subject={`s3://${bucket}`} />
          </Actions>
        )
      }
    >
      {isAccessDenied(stored.error) ? (
        <Details
          title="Default encryption"
          description={SCOPE}
          items={{ Key: 'Not shown: needs the permission s3:GetEncryptionConfiguration' }}
        />
      ) : (
        <Loaded query={stored}>
          {(encryption) => (
            <Details
              title="Default encryption"
              description={SCOPE}
              actions={
                <>
                  <CustomerKeysButton bucket={bucket} stored={encryption} />
                  <DialogButton text="Edit encryption">
                    {(onClose) => <EditEncryption bucket={bucket} stored={encryption} onClose={onClose} />}
                  </DialogButton>
                </>
              }
              items={{
                Key: <EncryptionKey of={encryption} />,
                'Existing objects': <ExistingObjects bucket={bucket} />,
                'S3 Bucket Key': usesKms(encryption) && (encryption.hasBucketKey ? 'On' : 'Off'),
                'Keys provided by clients (SSE-C)': encryption.blockedTypes.includes('SSE-C')
                  ? 'Blocked'
                  : 'Allowed',
              }}
            />
          )}
        </Loaded>
      )}
      {!isMissing && (
        <PageTabs
          tabs={[
            { id: 'objects', label: 'Objects', content: <Objects bucket={bucket} /> },
            { id: 'properties', label: 'Properties', content: <Properties bucket={bucket} /> },
            { id: 'permissions', label: 'Permissions', content: <Permissions bucket={bucket} /> },
            { id: 'access', label: 'Who has access', content: <BucketAccess bucket={bucket} /> },
          ]}
        />
      )}
    </Page>
  );
}

const BucketAccess = ({ bucket }: { readonly bucket: string }) => (
  <WhoCan
    subject={`s3://${bucket}`}
    actions={['s3:GetObject', 's3:GetObjectVersion', 's3:PutObject', 's3:DeleteObject', 's3:ListBucket']}
    note="An object under a KMS key also needs permission to use that key, so those who can use the key are listed too."
  />
);

function DeleteBucket({ bucket, onClose }: DialogProps & { readonly bucket: string }) {
  const navigate = useNavigate();
  // A user who may not list the versions can still try.
  const first = useSnapshot((signal) =>
    listVersions({ bucket, prefix: '', delimiter: '/' }, undefined, signal),
  );
  const hasContent = Boolean(first.data?.items?.length);
  async function remove(): Promise<void> {
    await s3({ method: 'DELETE', bucket });
    notify('The bucket was deleted.');
    await navigate('/buckets', { replace: true });
  }
  return (
    <ActionModal
      submitText="Delete bucket"
      disabled={first.isPending || hasContent}
      onClose={onClose}
      title={`Delete the bucket ${bucket}`}
      command={awsCommand('s3api', 'delete-bucket', { bucket })}
      onSubmit={remove}
    >
      <div>
        This deletes the bucket, its settings and any incomplete uploads, and cannot be undone. Any account
        can then take its name.
      </div>
      {hasContent && <Alert type="warning">The bucket is not empty. Choose Empty bucket first.</Alert>}
    </ActionModal>
  );
}
