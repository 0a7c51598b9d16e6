/**
 * The pages of a user, a group and a role. Each section loads separately, because the signed-in user may have
 * permission to see only some sections.
 */
import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useParams } from 'react-router';
import { iam } from '../api/iam.ts';
import { useCall } from '../api/queries.ts';
import { DialogButton } from '../components/dialogs.tsx';
import { Loaded } from '../components/loaded.tsx';
import { Page } from '../components/page.tsx';
import { AccessKeys } from './access-keys.tsx';
import { PolicyActions } from './attachments.tsx';
import { useIamList } from './iam-list.ts';
import { GroupTable, UserTable } from './lists.tsx';
import { AttachedPolicies, InlinePolicies, PolicyDocument } from './policies.tsx';
import { Summary } from './summary.tsx';
import { DeleteUser } from './user-dialogs.tsx';

export function UserPage() {
  const { name: UserName = '' } = useParams();
  return (
    <Page
      title={UserName}
      parents={[{ text: 'Users', path: '/access/users' }]}
      actions={
        <DialogButton text="Delete user">
          {(onClose) => <DeleteUser UserName={UserName} onClose={onClose} />}
        </DialogButton>
      }
    >
      <Loaded query={useCall(iam, 'GetUser', { UserName })}>{({ User }) => <Summary of={User} />}</Loaded>
      <AttachedPolicies
        list={useIamList('ListAttachedUserPolicies', { UserName }, (page) => page.AttachedPolicies)}
        actions={([selected]) => <PolicyActions kind="User" name={UserName} selected={selected} />}
      />
      <AccessKeys UserName={UserName} />
      <InlinePolicies
        owner={`user/${UserName}`}
        list={useIamList('ListUserPolicies', { UserName }, ({ PolicyNames }) => PolicyNames)}
        load={(PolicyName) => iam.call('GetUserPolicy', { UserName, PolicyName })}
      />
      <GroupTable
        list={useIamList('ListGroupsForUser', { UserName }, ({ Groups }) => Groups)}
        empty="This user is in no group."
      />
    </Page>
  );
}

export function GroupPage() {
  const { name: GroupName = '' } = useParams();
  return (
    <Page title={GroupName} parents={[{ text: 'Groups', path: '/access/groups' }]}>
      <Loaded query={useCall(iam, 'GetGroup', { GroupName, MaxItems: 1 })}>
        {({ Group }) => <Summary of={Group} />}
      </Loaded>
      <AttachedPolicies
        list={useIamList('ListAttachedGroupPolicies', { GroupName }, (page) => page.AttachedPolicies)}
        actions={([selected]) => <PolicyActions kind="Group" name={GroupName} selected={selected} />}
      />
      <InlinePolicies
        owner={`group/${GroupName}`}
        list={useIamList('ListGroupPolicies', { GroupName }, ({ PolicyNames }) => PolicyNames)}
        load={(PolicyName) => iam.call('GetGroupPolicy', { GroupName, PolicyName })}
      />
      <UserTable
        list={useIamList('GetGroup', { GroupName }, ({ Users }) => Users)}
        empty="This group has no users."
      />
    </Page>
  );
}

export function RolePage() {
  const { name: RoleName = '' } = useParams();
  return (
    <Page title={RoleName} parents={[{ text: 'Roles', path: '/access/roles' }]}>
      <Loaded query={useCall(iam, 'GetRole', { RoleName })}>
        {({ Role }) => (
          <SpaceBetween size="l">
            <Summary of={Role} />
            <Container header={<Header description="Who may assume this role.">Trust policy</Header>}>
              <PolicyDocument encoded={Role.AssumeRolePolicyDocument} />
            </Container>
          </SpaceBetween>
        )}
      </Loaded>
      <AttachedPolicies
        list={useIamList('ListAttachedRolePolicies', { RoleName }, (page) => page.AttachedPolicies)}
        actions={([selected]) => <PolicyActions kind="Role" name={RoleName} selected={selected} />}
      />
      <InlinePolicies
        owner={`role/${RoleName}`}
        list={useIamList('ListRolePolicies', { RoleName }, ({ PolicyNames }) => PolicyNames)}
        load={(PolicyName) => iam.call('GetRolePolicy', { RoleName, PolicyName })}
      />
    </Page>
  );
}
