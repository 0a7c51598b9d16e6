/** The dialogs that create and delete an IAM user. */

import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useNavigate } from 'react-router';
import type { InputOf, NameIn } from '../../../src/base/aws/shapes/operation-model.ts';
import { iam } from '../api/iam.ts';
import { useIdentity } from '../api/session.ts';
import { calling, type DialogProps } from '../components/dialogs.tsx';
import { TextField } from '../components/fields.tsx';
import { ActionModal } from '../components/form.tsx';
import { Loaded } from '../components/loaded.tsx';
import { notify } from '../components/notifications.tsx';
import { pathOf } from './columns.tsx';
import type { Iam } from './iam-list.ts';

export interface UserProps {
  readonly UserName: string;
}

/** Creates a user, and opens its page. */
export function CreateUser({ onClose }: DialogProps) {
  const [UserName, setName] = useState('');
  const navigate = useNavigate();
  const { command, onSubmit } = calling(
    iam,
    'CreateUser',
    { UserName },
    'The user was created. Now give it a policy and an access key.',
  );
  return (
    <ActionModal
      title="Create a user"
      submitText="Create user"
      disabled={UserName === ''}
      command={command}
      onSubmit={() => onSubmit().then(() => navigate(pathOf('users', UserName)))}
      onClose={onClose}
    >
      <TextField
        label="User name"
        description="A new user has no policy and no access key."
        constraintText="Up to 64 letters, digits and + = , . @ _ -"
        value={UserName}
        onChange={setName}
      />
    </ActionModal>
  );
}

/**
 * Returns the calls that delete a user. IAM refuses DeleteUser while the user has access keys, policies or
 * groups. The access keys are deleted first, because otherwise they would briefly work without the policies
 * that restrict them.
 */
async function deletionOf(UserName: string) {
  // IAM's quotas keep each of these lists within one page.
  const input = { UserName, MaxItems: 1000 };
  const [{ AccessKeyMetadata }, { AttachedPolicies = [] }, { PolicyNames }, { Groups }] = await Promise.all([
    iam.call('ListAccessKeys', input),
    iam.call('ListAttachedUserPolicies', input),
    iam.call('ListUserPolicies', input),
    iam.call('ListGroupsForUser', input),
  ]);
  const step = <N extends NameIn<Iam>>(name: N, given: InputOf<Iam, N>) => ({
    command: iam.command(name, given),
    run: (): Promise<unknown> => iam.call(name, given),
  });
  return [
    ...AccessKeyMetadata.map(({ AccessKeyId = '' }) => step('DeleteAccessKey', { UserName, AccessKeyId })),
    ...AttachedPolicies.map(({ PolicyArn = '' }) => step('DetachUserPolicy', { UserName, PolicyArn })),
    ...PolicyNames.map((PolicyName) => step('DeleteUserPolicy', { UserName, PolicyName })),
    ...Groups.map(({ GroupName }) => step('RemoveUserFromGroup', { UserName, GroupName })),
    step('DeleteUser', { UserName }),
  ];
}

/** Deletes a user with its access keys, policies and memberships, and leaves its page. */
export function DeleteUser({ UserName, onClose }: UserProps & DialogProps) {
  const navigate = useNavigate();
  const { arn } = useIdentity();
  // Users cannot delete themselves here, because the first step would end their session and leave the rest
  // undone.
  const isSelf = arn.includes(':user/') && arn.toLowerCase().endsWith(`/${UserName.toLowerCase()}`);
  const steps = useQuery({
    queryKey: ['deletion', UserName],
    queryFn: () => deletionOf(UserName),
    gcTime: 0,
  });
  async function onSubmit(): Promise<void> {
    for (const { run } of steps.data ?? []) await run();
    notify('The user was deleted.');
    await navigate('/access/users', { replace: true });
  }
  return (
    <ActionModal
      title={`Delete ${UserName}`}
      submitText="Delete user"
      disabled={isSelf || !steps.isSuccess || steps.isFetching}
      command={steps.data?.map(({ command }) => command) ?? []}
      onSubmit={onSubmit}
      onClose={onClose}
    >
      <Loaded query={steps}>
        {() =>
          isSelf
            ? 'You are signed in as this user. Have another administrator delete it.'
            : 'This also deletes its access keys and inline policies, so programs that sign with them stop working. ' +
              'It cannot be undone: policies that name this user do not apply to a new one of the same name.'
        }
      </Loaded>
    </ActionModal>
  );
}
