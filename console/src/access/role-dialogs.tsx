/**
 * The dialog that creates an IAM role for a group of the SSO provider. It generates the role's trust policy.
 */

import { useNavigate } from 'react-router';
import { type SignInProvider, signInTrust } from '../../../src/base/aws/sign-in-trust.ts';
import { iam } from '../api/iam.ts';
import { calling, type DialogProps } from '../components/dialogs.tsx';
import { TextField, useDraft } from '../components/fields.tsx';
import { ActionModal } from '../components/form.tsx';
import { pathOf } from './columns.tsx';

/**
 * Returns the trust policy, or the reason why the input is invalid. Returns neither while a field is empty.
 */
function trustFor(provider: SignInProvider, claim: string, group: string) {
  if (claim === '' || group === '') return {};
  try {
    return { document: signInTrust(provider, { claim, values: [group] }) };
  } catch (error) {
    return { problem: (error as Error).message };
  }
}

/** Creates a role for a group of the identity provider, and opens its page. */
export function CreateGroupRole({ provider, onClose }: DialogProps & { readonly provider: SignInProvider }) {
  const [{ RoleName, group, claim }, change] = useDraft({ RoleName: '', group: '', claim: 'groups' });
  const navigate = useNavigate();
  const { document = '', problem } = trustFor(provider, claim.trim(), group.trim());
  const { command, onSubmit } = calling(
    iam,
    'CreateRole',
    { RoleName, AssumeRolePolicyDocument: document },
    'The role was created. Now attach a policy. The group’s members get the role when they next run lockholm login.',
  );
  return (
    <ActionModal
      title="Create a role for a group"
      submitText="Create role"
      disabled={RoleName === '' || document === ''}
      command={command}
      onSubmit={() => onSubmit().then(() => navigate(pathOf('roles', RoleName)))}
      onClose={onClose}
    >
      <TextField
        label="Role name"
        description="A new role has no policy."
        constraintText="Up to 64 letters, digits and + = , . @ _ -"
        value={RoleName}
        onChange={(RoleName) => change({ RoleName })}
      />
      <TextField
        label="Group"
        description={`The group’s name at ${new URL(provider.issuer).host}, exactly as it appears in tokens. All its members can assume the role.`}
        errorText={problem}
        value={group}
        onChange={(group) => change({ group })}
      />
      <TextField
        label="Claim"
        description="The claim that lists a person's groups. For Entra ID it is roles. To allow a single person, enter email here, and the person’s email address as the group."
        value={claim}
        onChange={(claim) => change({ claim })}
      />
    </ActionModal>
  );
}
