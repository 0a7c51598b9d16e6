import { policyOf } from '../../../support/any-service.ts';
import { allow, arnOf, ofTagged, type Row, row, TAG, withTag } from '../row.ts';

const AssumeRolePolicyDocument = policyOf({
  Effect: 'Allow',
  Action: 'sts:AssumeRole',
  Principal: { Service: 'ec2.amazonaws.com' },
});

/** Returns the row of an operation that creates an entity. `type` is the entity's type in its ARN. */
const createWithTags = (entity: string, type: string, inputFor: (name: string) => object): Row =>
  row(`iam:Create${entity}`, 'with tags', (site) => {
    const name = site.newName();
    return {
      needs: ['Create', 'Tag'].map((verb) =>
        allow(`iam:${verb}${entity}`, arnOf('iam', `${type}/${name}`), withTag),
      ),
      send: ({ call }) => call(`iam:Create${entity}`, { ...inputFor(name), Tags: [TAG] }),
    };
  });

const rename = (entity: 'User' | 'Group'): Row =>
  row(`iam:Update${entity}`, 'on the old and the new name', async (site) => {
    const [name, next] = [site.newName(), site.newName()];
    await site.must(`iam:Create${entity}`, { [`${entity}Name`]: name });
    return {
      needs: [name, `moved/${next}`].map((each) =>
        allow(`iam:Update${entity}`, arnOf('iam', `${entity.toLowerCase()}/${each}`)),
      ),
      send: ({ call }) =>
        call(`iam:Update${entity}`, {
          [`${entity}Name`]: name,
          [`New${entity}Name`]: next,
          NewPath: '/moved/',
        }),
    };
  });

export const iamRows: readonly Row[] = [
  createWithTags('User', 'user', (UserName) => ({ UserName })),
  createWithTags('Role', 'role', (RoleName) => ({ RoleName, AssumeRolePolicyDocument })),
  createWithTags('Policy', 'policy', (PolicyName) => ({
    PolicyName,
    PolicyDocument: policyOf({ Effect: 'Allow', Action: 'kms:ListKeys', Resource: '*' }),
  })),
  createWithTags('InstanceProfile', 'instance-profile', (InstanceProfileName) => ({ InstanceProfileName })),
  createWithTags('OpenIDConnectProvider', 'oidc-provider', (name) => ({ Url: `https://${name}` })),
  rename('User'),
  rename('Group'),
  row('iam:AddRoleToInstanceProfile', 'passes the role', async (site) => {
    const [RoleName, InstanceProfileName] = [site.newName(), site.newName()];
    await site.must('iam:CreateRole', { RoleName, AssumeRolePolicyDocument, Tags: [TAG] });
    await site.must('iam:CreateInstanceProfile', { InstanceProfileName });
    return {
      needs: [
        allow('iam:AddRoleToInstanceProfile', arnOf('iam', `instance-profile/${InstanceProfileName}`)),
        allow('iam:PassRole', arnOf('iam', `role/${RoleName}`), {
          ...ofTagged,
          'iam:PassedToService': 'ec2.amazonaws.com',
        }),
      ],
      send: ({ call }) => call('iam:AddRoleToInstanceProfile', { InstanceProfileName, RoleName }),
    };
  }),
];
