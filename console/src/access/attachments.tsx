/** Attaches managed policies to a user, a group or a role, and detaches them. */
import { useState } from 'react';
import { type AttachedPolicy, iam } from '../api/iam.ts';
import { Actions } from '../components/details.tsx';
import { ConfirmButton, calling, DialogButton, type DialogProps } from '../components/dialogs.tsx';
import { SelectField } from '../components/fields.tsx';
import { ActionModal } from '../components/form.tsx';
import { useIamList } from './iam-list.ts';

/** The user, group or role to which policies are attached. */
interface Holder {
  readonly kind: 'User' | 'Group' | 'Role';
  readonly name: string;
}

/** Returns the form properties that attach or detach a policy. */
function changing(verb: 'Attach' | 'Detach', { kind, name }: Holder, PolicyArn: string) {
  const done = `The policy was ${verb.toLowerCase()}ed.`;
  switch (kind) {
    case 'User':
      return calling(iam, `${verb}UserPolicy`, { UserName: name, PolicyArn }, done);
    case 'Group':
      return calling(iam, `${verb}GroupPolicy`, { GroupName: name, PolicyArn }, done);
    case 'Role':
      return calling(iam, `${verb}RolePolicy`, { RoleName: name, PolicyArn }, done);
  }
}

/** Describes who is affected when a policy is detached. */
const affected = ({ kind, name }: Holder): string =>
  ({
    User: `${name}, except through a group`,
    Group: `the users of ${name}, unless they have it in another way`,
    Role: `the sessions of ${name}, including those that have begun`,
  })[kind];

/** The buttons that attach a managed policy, and detach the selected one. */
export const PolicyActions = ({
  selected,
  ...holder
}: Holder & { readonly selected: AttachedPolicy | undefined }) => (
  <Actions>
    <ConfirmButton
      text="Detach"
      title={`Detach ${selected?.PolicyName}`}
      disabled={selected === undefined}
      {...changing('Detach', holder, selected?.PolicyArn ?? '')}
    >
      What this policy allows or denies then no longer applies to {affected(holder)}.
    </ConfirmButton>
    <DialogButton text="Attach policy">
      {(onClose) => <AttachPolicy {...holder} onClose={onClose} />}
    </DialogButton>
  </Actions>
);

function AttachPolicy({ onClose, ...holder }: Holder & DialogProps) {
  const [PolicyArn, setArn] = useState('');
  const { items, error } = useIamList('ListPolicies', {}, ({ Policies }) => Policies);
  return (
    <ActionModal
      title={`Attach a policy to ${holder.name}`}
      submitText="Attach"
      disabled={PolicyArn === ''}
      onClose={onClose}
      {...changing('Attach', holder, PolicyArn)}
    >
      <SelectField
        label="Managed policy"
        description="To allow the use of one key, add the user or role on that key's page instead."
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
