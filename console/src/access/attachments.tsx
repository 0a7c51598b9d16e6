/** Attaches managed policies to a user, a group or a role, and detaches them. */
import { useState } from 'react';
import { type AttachedPolicy, iam } from '../api/iam.ts';
import { Actions } from '../components/details.tsx';
import { ConfirmButton, calling, DialogButton, type DialogProps } from '../components/dialogs.tsx';
import { SelectField, TextField } from '../components/fields.tsx';
import { ActionModal } from '../components/form.tsx';
import { Prose } from '../components/prose.tsx';
import { ResourceTable } from '../components/resource-table.tsx';
import { nameColumn } from './columns.tsx';
import { type Holder, nameInput } from './holder.ts';
import { useIamList } from './iam-list.ts';

/** Returns the form properties that attach or detach a policy. */
const changing = (verb: 'Attach' | 'Detach', holder: Holder, PolicyArn: string) =>
  calling(
    iam,
    `${verb}${holder.kind}Policy`,
    { ...nameInput(holder), PolicyArn },
    `The policy was ${verb.toLowerCase()}ed.`,
  );

export const AttachedPolicies = (holder: Holder) => (
  <ResourceTable
    title="Attached policies"
    list={useIamList(
      `ListAttached${holder.kind}Policies`,
      nameInput(holder),
      (page) => page.AttachedPolicies,
    )}
    selectionType="single"
    actions={([selected]) => <PolicyActions {...holder} selected={selected} />}
    idOf={({ PolicyArn = '' }) => PolicyArn}
    columns={[
      nameColumn<AttachedPolicy>(
        'policies',
        ({ PolicyName }) => PolicyName,
        ({ PolicyArn }) => PolicyArn,
      ),
      { header: 'ARN', value: ({ PolicyArn }) => PolicyArn },
    ]}
    empty="No managed policy is attached."
  />
);

/** Describes who is affected when a policy is detached. */
const affected = ({ kind, name }: Holder): string =>
  ({
    User: `${name}, except through a group`,
    Group: `the users of ${name}, unless they have it in another way`,
    Role: `the sessions of ${name}, including those that have begun`,
  })[kind];

/** The buttons that attach a managed policy, and detach the selected one. */
const PolicyActions = ({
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
      {error ? (
        <TextField
          label="Policy ARN"
          warningText={<Prose>{`The policies could not be listed. ${error.message}`}</Prose>}
          value={PolicyArn}
          onChange={(text) => setArn(text.trim())}
        />
      ) : (
        <SelectField
          label="Managed policy"
          description="To allow the use of one key, add the user or role on that key's page instead."
          choices={items.map(({ Arn = '', PolicyName = '' }) => ({
            value: Arn,
            label: PolicyName,
            description: Arn,
          }))}
          value={PolicyArn}
          onChange={setArn}
        />
      )}
    </ActionModal>
  );
}
