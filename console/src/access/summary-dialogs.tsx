/** The buttons that change what the summary of an IAM user, group, role or policy shows. */
import { useState } from 'react';
import { useNavigate } from 'react-router';
import { iam, type Role, type Tag } from '../api/iam.ts';
import { iamNameError, lengthError } from '../components/checks.ts';
import {
  type Change,
  ConfirmButton,
  calling,
  DialogButton,
  type DialogProps,
  ifUnchanged,
  useOpenedWith,
} from '../components/dialogs.tsx';
import { TextField } from '../components/fields.tsx';
import { ActionModal } from '../components/form.tsx';
import { EditTagsButton, TAGS_SAVED } from '../components/tags-dialog.tsx';
import { pathOf } from './columns.tsx';
import { nameInput } from './holder.ts';
import { PolicyField } from './pickers.tsx';

interface NamedProps<Kind> {
  readonly kind: Kind;
  /** The entity's name, or a policy's ARN. */
  readonly name: string;
}

export const RenameButton = (entity: NamedProps<'User' | 'Group'>) => (
  <DialogButton text="Rename">{(onClose) => <Rename {...entity} onClose={onClose} />}</DialogButton>
);

function Rename({ kind, name, onClose }: NamedProps<'User' | 'Group'> & DialogProps) {
  const [text, setText] = useState(name);
  const navigate = useNavigate();
  const isUser = kind === 'User';
  const error = iamNameError(text, isUser ? 64 : 128);
  const { command, onSubmit } = isUser
    ? calling(iam, 'UpdateUser', { UserName: name, NewUserName: text }, 'The user was renamed.')
    : calling(iam, 'UpdateGroup', { GroupName: name, NewGroupName: text }, 'The group was renamed.');
  const path = pathOf(isUser ? 'users' : 'groups', text);
  return (
    <ActionModal
      title={`Rename ${name}`}
      submitText="Rename"
      disabled={text === '' || text === name || error !== undefined}
      command={command}
      onSubmit={() => onSubmit().then(() => navigate(path, { replace: true }))}
      onClose={onClose}
    >
      <TextField
        label="New name"
        refusals={{ EntityAlreadyExists: 'This name is in use.' }}
        description="The ARN changes too. A policy statement that has the old name or ARN in a resource or a condition no longer matches, even if it is a Deny."
        errorText={error}
        value={text}
        onChange={setText}
      />
    </ActionModal>
  );
}

/** These are the calls that each page makes, so they need no further permission. */
const readers = {
  User: async (UserName: string) => (await iam.call('GetUser', { UserName })).User,
  Role: async (RoleName: string) => (await iam.call('GetRole', { RoleName })).Role,
  Policy: async (PolicyArn: string) => (await iam.call('GetPolicy', { PolicyArn })).Policy,
};

export function IamTagsButton({
  kind,
  name,
  tags = [],
}: NamedProps<'User' | 'Role' | 'Policy'> & { readonly tags: readonly Tag[] | undefined }) {
  const input = kind === 'Policy' ? { PolicyArn: name } : nameInput({ kind, name });
  return (
    <EditTagsButton
      tags={tags}
      ignoresCase
      reload={async () => (await readers[kind](name))?.Tags}
      tagging={(Tags) => calling(iam, `Tag${kind}`, { ...input, Tags }, TAGS_SAVED)}
      untagging={(TagKeys) => calling(iam, `Untag${kind}`, { ...input, TagKeys }, TAGS_SAVED)}
    />
  );
}

type BoundaryProps = NamedProps<'User' | 'Role'> & { readonly boundary: Role['PermissionsBoundary'] };

const ifBoundaryUnchanged = ({ kind, name, boundary }: BoundaryProps, change: Change): Change =>
  ifUnchanged(
    'The permissions boundary',
    boundary,
    async () => (await readers[kind](name)).PermissionsBoundary,
    change,
  );

export const BoundaryButtons = (props: BoundaryProps) => (
  <>
    {props.boundary && (
      <ConfirmButton
        text="Remove boundary"
        title={`Remove the permissions boundary of ${props.name}`}
        {...ifBoundaryUnchanged(
          props,
          calling(
            iam,
            `Delete${props.kind}PermissionsBoundary`,
            nameInput(props),
            'The permissions boundary was removed.',
          ),
        )}
      >
        Without {props.boundary.PermissionsBoundaryArn?.split('/').at(-1)}, {props.name} has all permissions
        that its policies allow.
      </ConfirmButton>
    )}
    <DialogButton text="Set boundary">
      {(onClose) => <SetBoundary {...props} onClose={onClose} />}
    </DialogButton>
  </>
);

function SetBoundary({ onClose, ...props }: BoundaryProps & DialogProps) {
  const holder = useOpenedWith(props);
  const [PermissionsBoundary, setArn] = useState(holder.boundary?.PermissionsBoundaryArn ?? '');
  return (
    <ActionModal
      title={`Set the permissions boundary of ${holder.name}`}
      submitText="Save"
      disabled={PermissionsBoundary === ''}
      onClose={onClose}
      {...ifBoundaryUnchanged(
        holder,
        calling(
          iam,
          `Put${holder.kind}PermissionsBoundary`,
          { ...nameInput(holder), PermissionsBoundary },
          'The permissions boundary was saved.',
        ),
      )}
    >
      <PolicyField
        description="A boundary grants nothing. It limits what the attached and inline policies allow."
        value={PermissionsBoundary}
        onChange={setArn}
      />
    </ActionModal>
  );
}

export function EditRoleDescription({ role, onClose }: DialogProps & { readonly role: Role }) {
  const seen = useOpenedWith(role.Description ?? '');
  const read = async () => (await readers.Role(role.RoleName)).Description ?? '';
  const [Description, setDescription] = useState(seen);
  const input = { RoleName: role.RoleName, Description };
  return (
    <ActionModal
      title="Edit description"
      submitText="Save"
      onClose={onClose}
      {...ifUnchanged(
        'The description',
        seen,
        read,
        calling(iam, 'UpdateRole', input, 'The description was saved.'),
      )}
    >
      <TextField
        label="Description"
        errorText={lengthError(Description, 1000)}
        value={Description}
        onChange={setDescription}
      />
    </ActionModal>
  );
}
