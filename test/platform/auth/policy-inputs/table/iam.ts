/** The rows for IAM and STS. */
import { api, boundaryArn, exchanging, role, tags, trusting } from '../probes.ts';
import { IAM, provider } from '../site.ts';
import { ANY, type Entry, flag, number, requestTags } from './row.ts';

export const iamEntries: readonly Entry[] = [
  [
    'iam:TagUser',
    api('iam:TagUser', { UserName: 'managed', Tags: [{ Key: 'Site', Value: 'requested' }] }),
    ['aws:ResourceTag/Team', 'stored', 'of-user'],
    ['iam:ResourceTag/Team', 'stored', 'of-user'],
    ['aws:RequestTag/Site', 'requested', 'stored'],
    ['aws:TagKeys', 'Site', 'Team', ANY],
  ],
  [
    'iam:UntagUser',
    api('iam:UntagUser', { UserName: 'managed', TagKeys: ['a', 'b'] }),
    ['aws:TagKeys', 'b', 'Team', ANY],
  ],
  [
    'iam:DetachUserPolicy',
    api('iam:DetachUserPolicy', { UserName: 'managed', PolicyArn: `${IAM}:policy/named` }),
    ['iam:PolicyARN', `${IAM}:policy/named`, boundaryArn],
    ['iam:PermissionsBoundary', boundaryArn, `${IAM}:policy/named`],
  ],
  [
    'iam:PutUserPermissionsBoundary',
    api('iam:PutUserPermissionsBoundary', {
      UserName: 'managed',
      PermissionsBoundary: `${IAM}:policy/named`,
    }),
    ['iam:PermissionsBoundary', `${IAM}:policy/named`, boundaryArn],
  ],
  [
    'iam:CreateServiceLinkedRole',
    api('iam:CreateServiceLinkedRole', { AWSServiceName: 'rds.amazonaws.com' }),
    ['iam:AWSServiceName', 'rds.amazonaws.com', 'rds'],
  ],
  [
    'iam:PassRole',
    api(
      'iam:AddRoleToInstanceProfile',
      { InstanceProfileName: 'profile', RoleName: 'worker' },
      { action: 'iam:PassRole' },
    ),
    ['iam:PassedToService', 'ec2.amazonaws.com', 'iam.amazonaws.com'],
    ['iam:ResourceTag/Team', 'of-role', 'of-profile'],
  ],
  [
    'sts:AssumeRole',
    api('sts:AssumeRole', {
      RoleArn: role.arn,
      RoleSessionName: 'name',
      ExternalId: 'external',
      SourceIdentity: 'source',
      DurationSeconds: 1000,
      Tags: tags('requested'),
      TransitiveTagKeys: ['Team'],
    }),
    ['sts:RoleSessionName', 'name', 'source'],
    ['sts:ExternalId', 'external', 'name'],
    ['sts:SourceIdentity', 'source', 'name'],
    ['sts:TransitiveTagKeys', 'Team', 'first', ANY],
    number('sts:DurationSeconds', 1000),
    ['aws:ResourceTag/Team', 'of-role', 'requested'],
    ['iam:ResourceTag/Team', 'of-role', 'requested'],
    ...requestTags,
  ],
  [
    'sts:GetFederationToken',
    api('sts:GetFederationToken', { Name: 'name', Tags: tags('requested') }),
    ...requestTags,
  ],
  [
    'sts:AssumeRoleWithWebIdentity',
    exchanging({
      azp: 'lockholm',
      aud: 'original',
      amr: ['password', 'otp'],
      email: 'ana@example.com',
      google: { organization_number: 7 },
      'https://aws.amazon.com/roles': [trusting.arn],
      'https://aws.amazon.com/source_identity': 'source',
      'https://aws.amazon.com/tags': { principal_tags: { first: ['other'], Team: ['requested'] } },
    }),
    [`${provider}:aud`, 'lockholm', 'original'],
    [`${provider}:oaud`, 'original', 'lockholm'],
    [`${provider}:sub`, 'job:main', 'job'],
    [`${provider}:amr`, 'otp', 'mfa', ANY],
    [`${provider}:email`, 'ana@example.com', 'Ana@example.com'],
    number(`${provider}:google/organization_number`, 7),
    ['sts:SourceIdentity', 'source', 'job'],
    number('sts:DurationSeconds', 3600),
    flag('sts:RoleAuthorizedByIdp', true),
    ...requestTags,
  ],
  ['a token that lists no roles', exchanging({}), flag('sts:RoleAuthorizedByIdp', false)],
];
