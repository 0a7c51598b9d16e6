/**
 * The pages of a user, a group and a role. Each section loads separately, because the signed-in user may have
 * permission to see only some sections.
 */

import { iam } from '../api/iam.ts';
import { useCall } from '../api/queries.ts';
import { calling, DialogButton } from '../components/dialogs.tsx';
import { Loaded } from '../components/loaded.tsx';
import { Page } from '../components/page.tsx';
import { AccessKeys } from './access-keys.tsx';
import { AttachedPolicies } from './attachments.tsx';
import { useEntityName } from './columns.tsx';
import { DeleteEntityButton } from './deletion.tsx';
import { DocumentPanel, type EditablePolicy } from './documents.tsx';
import { MembershipActions } from './groups.tsx';
import { useIamList } from './iam-list.ts';
import { InlinePolicies } from './inline-policies.tsx';
import { GroupTable, UserTable } from './lists.tsx';
import { Summary } from './summary.tsx';
import { BoundaryButtons, EditRoleDescription, IamTagsButton, RenameButton } from './summary-dialogs.tsx';

export function UserPage() {
  const UserName = useEntityName();
  return (
    <Page
      key={UserName}
      title={UserName}
      parents={[{ text: 'Users', path: '/access/users' }]}
      actions={<DeleteEntityButton kind="users" id={UserName} />}
    >
      <Loaded query={useCall(iam, 'GetUser', { UserName })}>
        {({ User }) => (
          <Summary of={User}>
            <RenameButton kind="User" name={UserName} />
            <BoundaryButtons kind="User" name={UserName} boundary={User.PermissionsBoundary} />
            <IamTagsButton kind="User" name={UserName} tags={User.Tags} />
          </Summary>
        )}
      </Loaded>
      <AttachedPolicies kind="User" name={UserName} />
      <AccessKeys UserName={UserName} />
      <InlinePolicies kind="User" name={UserName} />
      <GroupTable
        list={useIamList('ListGroupsForUser', { UserName }, ({ Groups }) => Groups)}
        selectionType="single"
        actions={([group]) => (
          <MembershipActions listed="Group" owner={UserName} selected={group?.GroupName} />
        )}
        empty="This user is in no group."
      />
    </Page>
  );
}

export function GroupPage() {
  const GroupName = useEntityName();
  return (
    <Page
      key={GroupName}
      title={GroupName}
      parents={[{ text: 'Groups', path: '/access/groups' }]}
      actions={<DeleteEntityButton kind="groups" id={GroupName} />}
    >
      <Loaded query={useCall(iam, 'GetGroup', { GroupName, MaxItems: 1 })}>
        {({ Group }) => (
          <Summary of={Group}>
            <RenameButton kind="Group" name={GroupName} />
          </Summary>
        )}
      </Loaded>
      <AttachedPolicies kind="Group" name={GroupName} />
      <InlinePolicies kind="Group" name={GroupName} />
      <UserTable
        list={useIamList('GetGroup', { GroupName }, ({ Users }) => Users)}
        selectionType="single"
        actions={([user]) => <MembershipActions listed="User" owner={GroupName} selected={user?.UserName} />}
        empty="This group has no users."
      />
    </Page>
  );
}

const trustPolicy = (RoleName: string): EditablePolicy => ({
  id: `Role/${RoleName}`,
  load: async () => (await iam.call('GetRole', { RoleName })).Role.AssumeRolePolicyDocument,
  saving: (PolicyDocument) =>
    calling(iam, 'UpdateAssumeRolePolicy', { RoleName, PolicyDocument }, 'The trust policy was saved.'),
});

export function RolePage() {
  const RoleName = useEntityName();
  return (
    <Page
      key={RoleName}
      title={RoleName}
      parents={[{ text: 'Roles', path: '/access/roles' }]}
      actions={<DeleteEntityButton kind="roles" id={RoleName} />}
    >
      <Loaded query={useCall(iam, 'GetRole', { RoleName })}>
        {({ Role }) => (
          <Summary of={Role}>
            <DialogButton text="Edit description">
              {(onClose) => <EditRoleDescription role={Role} onClose={onClose} />}
            </DialogButton>
            <BoundaryButtons kind="Role" name={RoleName} boundary={Role.PermissionsBoundary} />
            <IamTagsButton kind="Role" name={RoleName} tags={Role.Tags} />
          </Summary>
        )}
      </Loaded>
      <DocumentPanel
        title="Trust policy"
        description="Who may assume this role."
        editText="Edit trust policy"
        policy={trustPolicy(RoleName)}
        constraintText="The change applies to new sessions. Sessions that have begun continue until they expire."
      />
      <AttachedPolicies kind="Role" name={RoleName} />
      <InlinePolicies kind="Role" name={RoleName} />
    </Page>
  );
}
