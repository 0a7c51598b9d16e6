/** A valid request for each operation that writes a setting, and the operation that reads the setting. */

import { ACCOUNT, ALLOW_ALL, IAM, Tags } from '../../platform/auth/sample-requests.ts';
import { policyOf } from '../../support/any-service.ts';
import type { Input } from './members.ts';
import { s3Settings } from './s3-settings.ts';
import { type Setting, setting } from './setting.ts';

export interface Resources {
  readonly KeyId: string;
  readonly VolumeId: string;
  readonly SnapshotId: string;
  readonly ClusterId: string;
  readonly BackupId: string;
}

const PolicyDocument = policyOf(ALLOW_ALL);
const trust = policyOf({ Effect: 'Allow', Principal: { AWS: `${IAM}:root` }, Action: 'sts:AssumeRole' });
const PermissionsBoundary = `${IAM}:policy/sample`;
const boundary = { renamed: { PermissionsBoundary: 'PermissionsBoundaryArn' } };
const OpenIDConnectProviderArn = `${IAM}:oidc-provider/sample.example.com`;
const newTags = [{ Key: 'team', Value: 'v#' }];
const tagged = (ResourceType: string) => ({ TagSpecifications: [{ ResourceType, Tags: newTags }] });
const ofTagging = { 'TagSpecifications.ResourceType': 'it addresses the tags' };
const grantees = { GranteePrincipal: `${IAM}:role/sample`, RetiringPrincipal: `${IAM}:user/sample` };
const MAP = 'it is a map, whose entries are compared instead';
const role = { Description: 'd#', MaxSessionDuration: 7200 };

const iam = {
  ...Object.fromEntries(
    ['User', 'Group', 'Role'].map((kind) => [
      `iam:Put${kind}Policy`,
      setting(`Get${kind}Policy`, { [`${kind}Name`]: 'sample', PolicyName: 'p#', PolicyDocument }),
    ]),
  ),
  ...Object.fromEntries(
    ['User', 'Role'].map((kind) => [
      `iam:Put${kind}PermissionsBoundary`,
      setting(`Get${kind}`, { [`${kind}Name`]: 'sample', PermissionsBoundary }, boundary),
    ]),
  ),
  ...Object.fromEntries(
    Object.entries({
      User: { UserName: 'sample' },
      Role: { RoleName: 'sample' },
      InstanceProfile: { InstanceProfileName: 'sample' },
      Policy: { PolicyArn: PermissionsBoundary },
      OpenIDConnectProvider: { OpenIDConnectProviderArn },
    }).map(([kind, name]) => [`iam:Tag${kind}`, setting(`List${kind}Tags`, { ...name, Tags: newTags })]),
  ),
  'iam:CreateUser': setting('GetUser', { UserName: 'u#', Path: '/a/', PermissionsBoundary, Tags }, boundary),
  'iam:CreateGroup': setting('GetGroup', { GroupName: 'g#', Path: '/a/' }),
  'iam:CreateInstanceProfile': setting('GetInstanceProfile', {
    InstanceProfileName: 'i#',
    Path: '/a/',
    Tags,
  }),
  'iam:CreateRole': setting(
    'GetRole',
    { RoleName: 'r#', Path: '/a/', AssumeRolePolicyDocument: trust, PermissionsBoundary, Tags, ...role },
    boundary,
  ),
  'iam:CreatePolicy': setting(
    'GetPolicy',
    { PolicyName: 'p#', Path: '/a/', PolicyDocument, Tags },
    {
      by: ({ PolicyName }) => ({ PolicyArn: `${IAM}:policy/a/${PolicyName}` }),
      unread: { PolicyDocument: 'it is a version, as in CreatePolicyVersion' },
    },
  ),
  'iam:CreatePolicyVersion': setting(
    'GetPolicyVersion',
    { PolicyArn: PermissionsBoundary, PolicyDocument },
    { renamed: { PolicyDocument: 'Document', SetAsDefault: 'IsDefaultVersion' } },
  ),
  'iam:CreateOpenIDConnectProvider': setting(
    'GetOpenIDConnectProvider',
    { Url: 'https://h#.example.com', ClientIDList: ['a'], ThumbprintList: ['b'.repeat(40)], Tags },
    { unread: { Url: 'AWS drops the scheme' } },
  ),
  'iam:CreateAccountAlias': setting(
    'ListAccountAliases',
    { AccountAlias: 'alias#' },
    { renamed: { AccountAlias: 'AccountAliases' } },
  ),
  'iam:CreateServiceLinkedRole': setting(
    'GetRole',
    { AWSServiceName: 'autoscaling.amazonaws.com', CustomSuffix: 's#', Description: 'd#' },
    { unread: { AWSServiceName: 'it is part of the path', CustomSuffix: 'it is part of the name' } },
  ),
  'iam:UpdateAccessKey': setting('ListAccessKeys', {
    UserName: 'sample',
    AccessKeyId: '@',
    Status: 'Inactive',
  }),
  'iam:UpdateAssumeRolePolicy': setting(
    'GetRole',
    { RoleName: 'sample', PolicyDocument: trust },
    { renamed: { PolicyDocument: 'AssumeRolePolicyDocument' } },
  ),
  'iam:UpdateRole': setting('GetRole', { RoleName: 'sample', ...role }),
  'iam:UpdateRoleDescription': setting('GetRole', { RoleName: 'sample', Description: 'd#' }),
  'iam:UpdateOpenIDConnectProviderThumbprint': setting('GetOpenIDConnectProvider', {
    OpenIDConnectProviderArn,
    ThumbprintList: ['c'.repeat(40)],
  }),
  ...Object.fromEntries(
    ['User', 'Group'].map((kind) => [
      `iam:Update${kind}`,
      setting(
        `Get${kind}`,
        { [`${kind}Name`]: 'old', [`New${kind}Name`]: 'new', NewPath: '/b/' },
        {
          by: () => ({ [`${kind}Name`]: 'new' }),
          renamed: { NewPath: 'Path', [`New${kind}Name`]: `${kind}Name` },
        },
      ),
    ]),
  ),
};

function others({ KeyId, VolumeId, SnapshotId, ClusterId, BackupId }: Resources) {
  const Policy = policyOf({ ...ALLOW_ALL, Principal: { AWS: `${IAM}:root` } });
  const aliases = { by: () => ({ KeyId }) };
  const TargetKeyId = KeyId.split('/').at(-1);
  const volume = { Size: 9, VolumeType: 'gp3', Iops: 3100, Throughput: 130 };
  const volumes = { by: ({ VolumeId: id }: Input) => ({ VolumeIds: [id] }) };
  const sharing = policyOf({
    Effect: 'Allow',
    Principal: { AWS: 'arn:aws:iam::111122223333:root' },
    Action: ['cloudhsm:DescribeBackups'],
    Resource: `arn:aws:cloudhsm:us-east-1:${ACCOUNT}:backup/${BackupId}`,
  });
  return {
    'kms:CreateKey': setting(
      'DescribeKey',
      [
        { Description: 'd#' },
        { KeySpec: 'HMAC_256', KeyUsage: 'GENERATE_VERIFY_MAC' },
        { Origin: 'EXTERNAL', Policy, Tags: [{ TagKey: 'a', TagValue: 'b' }] },
        { CustomerMasterKeySpec: 'ECC_NIST_P256', KeyUsage: 'SIGN_VERIFY' },
      ],
      { read: 'DescribeKey GetKeyPolicy ListResourceTags', refused: /CustomKeyStoreId|XksKeyId/ },
    ),
    'kms:CreateAlias': setting('ListAliases', { AliasName: 'alias/a#', TargetKeyId }, aliases),
    'kms:CreateGrant': setting(
      'ListGrants',
      [
        { ...grantees, Constraints: { EncryptionContextEquals: { a: 'v#' } } },
        { ...grantees, Constraints: { EncryptionContextSubset: { a: 'v#' } } },
        {
          GranteeServicePrincipal: 'logs.amazonaws.com',
          RetiringServicePrincipal: 'logs.amazonaws.com',
          Constraints: { SourceArn: `arn:aws:logs:us-east-1:${ACCOUNT}:log-group:g#` },
        },
      ].map((grant) => ({ KeyId, Name: 'g#', Operations: ['Decrypt'], ...grant })),
      {
        unread: {
          GrantTokens: 'they authorize the request',
          'Constraints.EncryptionContextEquals': MAP,
          'Constraints.EncryptionContextSubset': MAP,
        },
      },
    ),
    'kms:UpdateAlias': setting('ListAliases', { AliasName: 'alias/old', TargetKeyId }, aliases),
    'kms:PutKeyPolicy': setting('GetKeyPolicy', { KeyId, PolicyName: 'default', Policy }),
    'kms:UpdateKeyDescription': setting('DescribeKey', { KeyId, Description: 'd#' }),
    'kms:EnableKeyRotation': setting('GetKeyRotationStatus', { KeyId, RotationPeriodInDays: 100 }),
    'kms:TagResource': setting('ListResourceTags', { KeyId, Tags: [{ TagKey: 'a', TagValue: 'v#' }] }),
    'kms:UpdatePrimaryRegion': setting(
      'DescribeKey',
      { KeyId, PrimaryRegion: 'eu-west-1' },
      { renamed: { PrimaryRegion: 'PrimaryKey.Region' } },
    ),
    'cloudhsm:CreateCluster': setting(
      'DescribeClusters',
      {
        HsmType: 'hsm2m.medium',
        Mode: 'NON_FIPS',
        NetworkType: 'IPV4',
        SubnetIds: ['subnet-0123456789abcdef0'],
        BackupRetentionPolicy: { Type: 'DAYS', Value: '34' },
        TagList: newTags,
      },
      { unread: { SubnetIds: 'they become SubnetMapping', SourceBackupId: 'it needs a backup to restore' } },
    ),
    'cloudhsm:ModifyBackupAttributes': setting('DescribeBackups', { BackupId, NeverExpires: true }),
    'cloudhsm:ModifyCluster': setting(
      'DescribeClusters',
      { ClusterId, BackupRetentionPolicy: { Type: 'DAYS', Value: '33' } },
      { refused: /HsmType/ },
    ),
    'cloudhsm:PutResourcePolicy': setting('GetResourcePolicy', {
      ResourceArn: `arn:aws:cloudhsm:us-east-1:${ACCOUNT}:backup/${BackupId}`,
      Policy: sharing,
    }),
    'cloudhsm:TagResource': setting('ListTags', { ResourceId: ClusterId, TagList: newTags }),
    'ec2:CreateTags': setting(
      'DescribeTags',
      { Resources: [VolumeId], Tags: newTags },
      { renamed: { Resources: 'resourceId' } },
    ),
    'ec2:CreateVolume': setting(
      'DescribeVolumes',
      [
        { AvailabilityZone: 'us-east-1a', ...volume, Encrypted: true, KmsKeyId: KeyId, ...tagged('volume') },
        { AvailabilityZoneId: 'use1-az1', SnapshotId },
      ],
      { ...volumes, unread: { ...ofTagging, ClientToken: 'it identifies the request' } },
    ),
    'ec2:CreateSnapshot': setting(
      'DescribeSnapshots',
      { VolumeId, Description: 'd#', ...tagged('snapshot') },
      { unread: { ...ofTagging, Location: 'AWS does not return it' } },
    ),
    'ec2:CopySnapshot': setting(
      'DescribeSnapshots',
      {
        SourceRegion: 'us-east-1',
        SourceSnapshotId: SnapshotId,
        Description: 'd#',
        Encrypted: true,
        KmsKeyId: KeyId,
        ...tagged('snapshot'),
      },
      {
        unread: {
          ...ofTagging,
          ...Object.fromEntries(
            ['SourceRegion', 'SourceSnapshotId', 'DestinationRegion', 'PresignedUrl'].map((name) => [
              name,
              'it addresses the request',
            ]),
          ),
        },
      },
    ),
    'ec2:ModifyVolume': setting('DescribeVolumes', { VolumeId, ...volume }, volumes),
    'ec2:ModifyEbsDefaultKmsKeyId': setting('GetEbsDefaultKmsKeyId', { KmsKeyId: KeyId }),
    'ec2:ModifySnapshotAttribute': setting(
      'DescribeSnapshotAttribute',
      [
        { SnapshotId, CreateVolumePermission: { Add: [{ UserId: '111122223333' }] } },
        { SnapshotId, Attribute: 'createVolumePermission', OperationType: 'add', UserIds: ['444455556666'] },
      ],
      {
        by: () => ({ Attribute: 'createVolumePermission' }),
        renamed: { UserIds: 'userId' },
        unread: {
          OperationType: 'it is an instruction',
          'CreateVolumePermission.Remove.Group': 'it removes',
          'CreateVolumePermission.Remove.UserId': 'it removes',
        },
        refused: /Group/,
      },
    ),
    'xks:PutExternalKey': setting(
      'DescribeProxy',
      { Name: 'sample', KeyName: 'k#', KeyId, Usage: ['DECRYPT'] },
      { renamed: { KeyId: 'KeyArn' } },
    ),
    'lockholm:PutAccountJurisdiction': setting('GetAccountJurisdiction', { Jurisdictions: ['DE'] }),
    'lockholm:PutRootRecipient': setting('GetRootRecipient', { Recipient: '@' }),
  };
}

export const settingsOf = (resources: Resources): Readonly<Record<string, Setting>> => ({
  ...iam,
  ...others(resources),
  ...s3Settings,
});

/** The operations whose names suggest a setting, and which are not tried here. */
export const NOT_TRIED: Readonly<Record<string, string>> = {
  'ebs:PutSnapshotBlock': 'it writes content',
  's3:PutObject': 'it writes content',
  's3:CopyObject': 'it writes content',
  's3:CreateMultipartUpload': 'it writes content',
  's3:CreateBucket': 'its settings are read by the operations that are tried with their own writes',
  's3:UpdateObjectEncryption': 'it rewraps content',
  's3:PutBucketAcl': 'only the ACL that every bucket has is accepted',
  's3:PutObjectAcl': 'only the ACL that every object has is accepted',
  's3:PutBucketLogging': 'every member is refused',
  's3:PutBucketNotificationConfiguration': 'every member is refused',
  's3:PutBucketReplication': 'every member is refused',
  's3:PutBucketWebsite': 'every member is refused',
  's3:PutAccountPublicAccessBlock': 'it is of S3 Control, and shares its parser with PutPublicAccessBlock',
  's3:TagResource': 'it is of S3 Control, and shares its parser with PutBucketTagging',
  'tagging:TagResources': 'acceptance.system.test.ts reads it back for every type of resource',
  'kms:UpdateCustomKeyStore': 'it needs a key store, and never returns its secrets',
  'ec2:EnableEbsEncryptionByDefault': 'it has no members',
  'kms:CreateCustomKeyStore': 'it needs a cluster or a proxy, and never returns its secrets',
  'kms:ReplicateKey': 'the replica is in another Region, and this test calls only one',
  'cloudhsm:CopyBackupToRegion': 'the copy is in another Region, and this test calls only one',
  'cloudhsm:CreateHsm': 'it starts a process',
  'iam:CreateAccessKey': 'it has no members but the user',
  'xks:CreateProxy': 'it has no members but the name',
  'xks:CreateProxyCredential': 'it creates a credential',
  'lockholm:CreateRecoveryKey': 'it creates a credential',
  'lockholm:CreateSignInLink': 'it creates a credential',
  'kms:EnableKey': 'it has no members but the key',
  'iam:SetDefaultPolicyVersion': 'it has no members but the version',
};
