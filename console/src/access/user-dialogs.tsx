import { useState } from 'react';
import { useNavigate } from 'react-router';
import { type AttachedPolicy, iam } from '../api/iam.ts';
import { Actions } from '../components/details.tsx';
import { ConfirmButton, calling, DialogButton, type DialogProps } from '../components/dialogs.tsx';
import { SelectField, TextField } from '../components/fields.tsx';
import { ActionModal } from '../components/form.tsx';
import { pathOf } from './columns.tsx';
import { useIamList } from './iam-list.ts';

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

/** The buttons that attach a managed policy to a user, and detach the selected one. */
export const PolicyActions = ({
  UserName,
  selected,
}: UserProps & { readonly selected: AttachedPolicy | undefined }) => (
  <Actions>
    <ConfirmButton
      text="Detach"
      title={`Detach ${selected?.PolicyName}`}
      disabled={selected === undefined}
      {...calling(
        iam,
        'DetachUserPolicy',
        { UserName, PolicyArn: selected?.PolicyArn ?? '' },
        'The policy was detached.',
      )}
    >
      What this policy allows or denies then no longer applies to {UserName}, except through a group.
    </ConfirmButton>
    <DialogButton text="Attach policy">
      {(onClose) => <AttachPolicy UserName={UserName} onClose={onClose} />}
    </DialogButton>
  </Actions>
);

function AttachPolicy({ UserName, onClose }: UserProps & DialogProps) {
  const [PolicyArn, setArn] = useState('');
  const { items, error } = useIamList('ListPolicies', {}, ({ Policies }) => Policies);
  return (
    <ActionModal
      title={`Attach a policy to ${UserName}`}
      submitText="Attach"
      disabled={PolicyArn === ''}
      onClose={onClose}
      {...calling(iam, 'AttachUserPolicy', { UserName, PolicyArn }, 'The policy was attached.')}
    >
      <SelectField
        label="Managed policy"
        description="To allow the use of one key, add the user on that key's page instead."
        errorText={error?.message}
        choices={items.map(({ Arn = '', PolicyName = '' }) => ({
          value: Arn,
          label: PolicyName,
          description: Arn,
        }))}
        value={PolicyArn}
        onChange={setArn}
      />
    </ActionModal>
  );
}
