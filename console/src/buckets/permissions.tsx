/**
 * The tab with a bucket's Block Public Access settings and its policy. S3 has no conditional write for
 * either, so each form reads the setting again just before it saves, to avoid undoing another user's change.
 */
import Alert from '@cloudscape-design/components/alert';
import Button from '@cloudscape-design/components/button';
import Checkbox from '@cloudscape-design/components/checkbox';
import KeyValuePairs from '@cloudscape-design/components/key-value-pairs';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useState } from 'react';
import { awsCommand } from '../api/command.ts';
import { childText, s3 } from '../api/s3.ts';
import { Actions } from '../components/details.tsx';
import { DialogButton, type DialogProps, useOpenedWith } from '../components/dialogs.tsx';
import { useDraft } from '../components/fields.tsx';
import { ActionModal } from '../components/form.tsx';
import { notify } from '../components/notifications.tsx';
import { PolicyEditor, PolicyText } from '../components/policy-editor.tsx';
import { type BucketProps, getSetting, Setting, useSetting } from './setting.tsx';

export const Permissions = ({ bucket }: BucketProps) => (
  <SpaceBetween size="l">
    <PublicAccess bucket={bucket} />
    <BucketPolicy bucket={bucket} />
  </SpaceBetween>
);

const blockSettings = [
  {
    name: 'BlockPublicPolicy',
    label: 'Block public policies',
    description: 'Refuses a new bucket policy that grants public access.',
  },
  {
    name: 'RestrictPublicBuckets',
    label: 'Restrict public buckets',
    description: 'If the policy is public, only this account has access.',
  },
  {
    name: 'BlockPublicAcls',
    label: 'Block public ACLs',
    description: 'Refuses a new ACL that grants public access.',
  },
  {
    name: 'IgnorePublicAcls',
    label: 'Ignore public ACLs',
    description: 'Existing ACLs grant no public access.',
  },
] as const;
type Block = Record<(typeof blockSettings)[number]['name'], boolean>;

const parseBlock = ({ xml }: { readonly xml?: Element | undefined }) =>
  Object.fromEntries(blockSettings.map(({ name }) => [name, childText(xml, name) === 'true'])) as Block;

const PublicAccess = ({ bucket }: BucketProps) => (
  <Setting
    title="Block Public Access"
    description="These are the bucket's own settings. A setting also applies if it is on for the whole account."
    query={useSetting(bucket, 'publicAccessBlock', parseBlock)}
    actions={(stored) => (
      <DialogButton text="Edit public access">
        {(onClose) => <EditPublicAccess bucket={bucket} stored={stored} onClose={onClose} />}
      </DialogButton>
    )}
  >
    {(block) => (
      <KeyValuePairs
        columns={4}
        items={blockSettings.map(({ name, label }) => ({ label, value: block[name] ? 'On' : 'Off' }))}
      />
    )}
  </Setting>
);

function EditPublicAccess({
  bucket,
  stored,
  onClose,
}: BucketProps & DialogProps & { readonly stored: Block }) {
  const [changes, change] = useDraft<Partial<Block>>({});
  const draft = { ...stored, ...changes };
  async function save(): Promise<void> {
    const block = { ...parseBlock(await getSetting(bucket, 'publicAccessBlock')), ...changes };
    await s3({
      method: 'PUT',
      bucket,
      query: { publicAccessBlock: '' },
      body: ['PublicAccessBlockConfiguration', block],
    });
    notify('The Block Public Access settings were saved.');
  }
  return (
    <ActionModal
      title="Edit Block Public Access"
      submitText="Save"
      command={awsCommand('s3api', 'put-public-access-block', {
        bucket,
        'public-access-block-configuration': draft,
      })}
      onSubmit={save}
      onClose={onClose}
    >
      {blockSettings.map(({ name, label, description }) => (
        <Checkbox
          key={name}
          checked={draft[name]}
          description={description}
          onChange={({ detail }) => change({ [name]: detail.checked })}
        >
          {label}
        </Checkbox>
      ))}
      {Object.values(draft).includes(false) && (
        <Alert type="warning">
          With a setting off, the bucket could become accessible to anyone who can reach the server.
        </Alert>
      )}
    </ActionModal>
  );
}

const NO_POLICY = '';
const NEW_POLICY = JSON.stringify({ Version: '2012-10-17', Statement: [] });

/** Rejects if the bucket's policy is no longer the one that the user has seen. */
async function requirePolicy(bucket: string, seen: string): Promise<void> {
  const { text = NO_POLICY } = await getSetting(bucket, 'policy');
  if (text !== seen)
    throw new Error(
      'Someone else has changed the policy. Copy any edits, and choose Cancel to see the new policy.',
    );
}

function DeletePolicy({ bucket, stored, onClose }: BucketProps & DialogProps & { readonly stored: string }) {
  const seen = useOpenedWith(stored);
  async function remove(): Promise<void> {
    await requirePolicy(bucket, seen);
    await s3({ method: 'DELETE', bucket, query: { policy: '' } });
    notify('The bucket policy was deleted.');
  }
  return (
    <ActionModal
      title="Delete the bucket policy"
      submitText="Delete policy"
      command={awsCommand('s3api', 'delete-bucket-policy', { bucket })}
      onSubmit={remove}
      onClose={onClose}
    >
      The policy's Allow and Deny statements stop applying, so principals can lose or gain access. This cannot
      be undone, so copy the policy first if you may need it again.
    </ActionModal>
  );
}

function BucketPolicy({ bucket }: BucketProps) {
  // The policy at the time when the editor opened, or undefined while the editor is closed.
  const [original, setOriginal] = useState<string>();
  async function save(seen: string, policy: string): Promise<void> {
    await requirePolicy(bucket, seen);
    await s3({ method: 'PUT', bucket, query: { policy: '' }, body: policy });
    notify('The bucket policy was saved.');
    setOriginal(undefined);
  }
  return (
    <Setting
      title="Bucket policy"
      description="Allows or denies access to the bucket, in addition to IAM policies."
      query={useSetting(bucket, 'policy', ({ text = NO_POLICY }) => text)}
      actions={(stored) =>
        original === undefined && (
          <Actions>
            <DialogButton text="Delete policy" disabled={stored === NO_POLICY}>
              {(onClose) => <DeletePolicy bucket={bucket} stored={stored} onClose={onClose} />}
            </DialogButton>
            <Button onClick={() => setOriginal(stored)}>Edit policy</Button>
          </Actions>
        )
      }
    >
      {(stored) => {
        if (original === undefined)
          return stored === NO_POLICY ? 'This bucket has no policy.' : <PolicyText>{stored}</PolicyText>;
        return (
          <PolicyEditor
            initial={original || NEW_POLICY}
            constraintText={`The bucket is arn:aws:s3:::${bucket}, and its objects are arn:aws:s3:::${bucket}/*.`}
            command={(policy) => awsCommand('s3api', 'put-bucket-policy', { bucket, policy })}
            onSubmit={(policy) => save(original, policy)}
            onCancel={() => setOriginal(undefined)}
          />
        );
      }}
    </Setting>
  );
}
