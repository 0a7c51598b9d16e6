import Alert from '@cloudscape-design/components/alert';
import Box from '@cloudscape-design/components/box';
import Button from '@cloudscape-design/components/button';
import KeyValuePairs from '@cloudscape-design/components/key-value-pairs';
import Modal from '@cloudscape-design/components/modal';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useState } from 'react';
import { type AccessKey, iam } from '../api/iam.ts';
import { Copyable } from '../components/code.tsx';
import { Actions } from '../components/details.tsx';
import { ConfirmButton, calling, type DialogProps } from '../components/dialogs.tsx';
import { ResourceTable } from '../components/resource-table.tsx';
import { useUnsaved } from '../components/unsaved.tsx';
import { createdColumn } from './columns.tsx';
import { useIamList } from './iam-list.ts';
import type { UserProps } from './user-dialogs.tsx';

/**
 * The table of a user's access keys, with buttons to create, deactivate and delete them. A new secret is
 * kept only in this component's state, and never in the query cache.
 */
export function AccessKeys({ UserName }: UserProps) {
  const [created, setCreated] = useState<AccessKey>();
  const list = useIamList('ListAccessKeys', { UserName }, ({ AccessKeyMetadata }) => AccessKeyMetadata);
  return (
    <>
      <ResourceTable
        title="Access keys"
        list={list}
        idOf={({ AccessKeyId = '' }) => AccessKeyId}
        selectionType="single"
        columns={[
          { header: 'Access key ID', value: ({ AccessKeyId }) => AccessKeyId },
          { header: 'Status', value: ({ Status }) => Status },
          createdColumn,
        ]}
        actions={([{ AccessKeyId = '', Status } = {}]) => (
          <Actions>
            <ConfirmButton
              text="Delete"
              title={`Delete ${AccessKeyId}`}
              disabled={AccessKeyId === ''}
              {...calling(iam, 'DeleteAccessKey', { UserName, AccessKeyId }, 'The access key was deleted.')}
            >
              Programs that sign with this key stop working, but sessions that they have begun, such as of a
              role, continue until they expire. This cannot be undone.
            </ConfirmButton>
            <StatusButton UserName={UserName} AccessKeyId={AccessKeyId} isActive={Status !== 'Inactive'} />
            <ConfirmButton
              text="Create access key"
              disabledReason={
                list.items.length >= 2 ? 'A user can have only two access keys. Delete one first.' : undefined
              }
              title={`Create an access key for ${UserName}`}
              command={iam.command('CreateAccessKey', { UserName })}
              onSubmit={async () => setCreated((await iam.call('CreateAccessKey', { UserName })).AccessKey)}
            >
              The key has all permissions of {UserName} until it is deleted, also after you sign out. The log
              records that you created it.
            </ConfirmButton>
          </Actions>
        )}
        empty="This user has no access key."
      />
      {created && <NewKey created={created} onClose={() => setCreated(undefined)} />}
    </>
  );
}

function StatusButton({
  isActive,
  ...key
}: UserProps & { readonly AccessKeyId: string; readonly isActive: boolean }) {
  const verb = isActive ? 'Deactivate' : 'Activate';
  return (
    <ConfirmButton
      text={verb}
      title={`${verb} ${key.AccessKeyId}`}
      disabled={key.AccessKeyId === ''}
      {...calling(
        iam,
        'UpdateAccessKey',
        { ...key, Status: isActive ? 'Inactive' : 'Active' },
        `The access key was ${verb.toLowerCase()}d.`,
      )}
    >
      {isActive
        ? 'Programs that sign with this key stop working until you activate it again. So do console sessions that began with it. Other sessions, such as role sessions, continue until they expire.'
        : `Anyone who knows the key’s secret can then act as ${key.UserName} again.`}
    </ConfirmButton>
  );
}

function NewKey({ created, onClose }: DialogProps & { readonly created: AccessKey }) {
  const leave = useUnsaved('secret', onClose);
  return (
    <Modal
      visible
      header={`The new access key of ${created.UserName}`}
      onDismiss={({ detail }) => detail.reason !== 'overlay' && leave(onClose)}
      footer={
        <Box float="right">
          <Button variant="primary" onClick={onClose}>
            Done
          </Button>
        </Box>
      }
    >
      <SpaceBetween size="m">
        <Alert type="warning">Copy the secret now. It cannot be shown again.</Alert>
        <KeyValuePairs
          items={[
            {
              label: 'Access key ID',
              value: <Copyable name="access key ID">{created.AccessKeyId}</Copyable>,
            },
            {
              label: 'Secret access key',
              value: <Copyable name="secret">{created.SecretAccessKey}</Copyable>,
            },
          ]}
        />
      </SpaceBetween>
    </Modal>
  );
}
