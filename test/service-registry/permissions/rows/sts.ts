import { credentialsIn, policyOf } from '../../../support/any-service.ts';
import { allow, arnOf, type Row, row, TAG, withTag } from '../row.ts';
import { type Site, USER } from '../site.ts';

const session = { RoleSessionName: 'test', Tags: [TAG], SourceIdentity: 'ann' };

/** Returns the ARN of a new role that may do everything, and trusts `principal`. */
async function newRole(site: Site, principal: string): Promise<string> {
  const RoleName = site.newName();
  const AssumeRolePolicyDocument = policyOf({
    Effect: 'Allow',
    Action: 'sts:*',
    Principal: { AWS: arnOf('iam', principal) },
  });
  await site.must('iam:CreateRole', { RoleName, AssumeRolePolicyDocument });
  await site.must('iam:AttachRolePolicy', {
    RoleName,
    PolicyArn: 'arn:aws:iam::aws:policy/AdministratorAccess',
  });
  return arnOf('iam', `role/${RoleName}`);
}

export const stsRows: readonly Row[] = [
  row('sts:AssumeRole', 'with tags and a source identity', async (site) => {
    const RoleArn = await newRole(site, 'root');
    return {
      needs: [
        allow('sts:AssumeRole', RoleArn),
        allow('sts:TagSession', RoleArn, withTag),
        allow('sts:SetSourceIdentity', RoleArn, { 'sts:SourceIdentity': session.SourceIdentity }),
      ],
      send: ({ call }) => call('sts:AssumeRole', { RoleArn, ...session }),
    };
  }),
  row('sts:AssumeRole', 'with inherited tags and an inherited source identity', async (site) => {
    // The first role's trust policy names the user, who therefore needs no permission to assume it.
    const [first, RoleArn] = [await newRole(site, `user/${USER}`), await newRole(site, 'root')];
    return {
      needs: ['AssumeRole', 'TagSession', 'SetSourceIdentity'].map((name) => allow(`sts:${name}`, RoleArn)),
      async send({ call, must, policy }) {
        const input = { RoleArn: first, ...session, TransitiveTagKeys: [TAG.Key], Policy: policy };
        const credentials = credentialsIn(await must('sts:AssumeRole', input));
        return call('sts:AssumeRole', { RoleArn, RoleSessionName: 'chained' }, { credentials });
      },
    };
  }),
  row('sts:GetFederationToken', 'with tags', () => ({
    needs: ['GetFederationToken', 'TagSession'].map((name) =>
      allow(`sts:${name}`, arnOf('sts', 'federated-user/guest', ''), withTag),
    ),
    send: ({ call }) => call('sts:GetFederationToken', { Name: 'guest', Tags: [TAG] }),
  })),
];
