/**
 * Lists the condition keys in AWS's service authorization reference that Lockholm never supplies, with the
 * reason for each. The list is printed in docs/reference/compatibility.md, and
 * test/platform/auth/condition-keys.system.test.ts compares it with what a running server supplies.
 */

/** Condition keys that have no value in requests for certain actions. */
export interface Gap {
  /** Patterns of condition keys, in which `*` matches any text. */
  readonly keys: readonly string[];
  readonly actions: readonly string[];
  readonly reason: string;
}

export const conditionKeyGaps: readonly Gap[] = [
  {
    keys: ['aws:*OrgID', 'aws:*OrgPaths', 'aws:AssumedRoot'],
    actions: ['*'],
    reason: 'There are no organizations.',
  },
  {
    keys: ['aws:SourceVpc*', 'aws:VpceAccount', 'aws:VpcSourceIp'],
    actions: ['*'],
    reason: 'There are no VPC endpoints.',
  },
  { keys: ['aws:MultiFactorAuthAge', 'saml:*'], actions: ['*'], reason: 'MFA and SAML are refused.' },
  {
    keys: [
      'aws:ChatbotSourceArn',
      'aws:Ec2Instance*',
      'aws:*MCP*',
      'aws:SourceOwner',
      'ec2:RoleDelivery',
      'ec2:SourceInstanceArn',
      'glue:*',
      'identitystore:*',
      'lambda:*',
      'ssm:*',
    ],
    actions: ['*'],
    reason: 'They describe calls from AWS services that do not exist here.',
  },
  {
    keys: ['aws:ResourceTag/*', 'iam:ResourceTag/*'],
    actions: [
      'iam:CreateInstanceProfile',
      'iam:CreateOpenIDConnectProvider',
      'iam:CreatePolicy',
      'iam:CreateRole',
      'iam:CreateServiceLinkedRole',
      'iam:CreateUser',
    ],
    reason: 'The resource does not exist yet. Use `aws:RequestTag`.',
  },
  {
    keys: [
      'ec2:CpuOptions*',
      'ec2:EbsOptimized',
      'ec2:InstanceAutoRecovery',
      'ec2:InstanceBandwidthWeighting',
      'ec2:InstanceMetadataTags',
      'ec2:InstanceProfile',
      'ec2:Instance*Type',
      'ec2:MetadataHttp*',
      'ec2:PlacementGroup',
      'ec2:RootDeviceType',
      'ec2:Tenancy',
    ],
    actions: ['ec2:*'],
    reason: 'An instance is only a name.',
  },
  {
    keys: [
      'ec2:*OutpostArn',
      'ec2:ManagedResourceOperator',
      'ec2:ProductCode',
      'ec2:VolumeInitializationRate',
    ],
    actions: ['ec2:*'],
    reason: 'Outposts, managed volumes, product codes and initialization rates are refused.',
  },
  {
    keys: ['ec2:ParentVolume'],
    actions: ['ec2:AttachVolume', 'ec2:DeleteVolume', 'ec2:DetachVolume', 'ec2:ModifyVolume'],
    reason: '`CopyVolumes` is refused.',
  },
  {
    keys: ['ec2:AvailabilityZone'],
    actions: ['ec2:DeleteSnapshot', 'ec2:ModifySnapshotAttribute'],
    reason: 'Snapshots in Local Zones are refused.',
  },
  { keys: ['iam:RoleTemplateARN'], actions: ['iam:*'], reason: 'There are no role templates.' },
  {
    keys: ['iam:AssociatedResourceArn'],
    actions: ['iam:PassRole'],
    reason: 'Roles are passed only to instance profiles, and there are no instances.',
  },
  {
    keys: ['graph.facebook.com:*', 'www.amazon.com:*'],
    actions: ['sts:*'],
    reason: 'OAuth 2.0 access tokens are refused.',
  },
  {
    keys: ['aws:ResourceTag/*', 's3:BucketTag/*'],
    actions: ['s3:*'],
    reason: 'AWS supplies the tags of a bucket only after `PutBucketAbac`, which is refused.',
  },
  {
    keys: ['aws:RequestTag/*', 'aws:TagKeys'],
    actions: ['s3:ListTagsForResource'],
    reason: 'The request has no tags.',
  },
  {
    keys: ['aws:RequestTag/*'],
    actions: ['s3:UntagResource'],
    reason: 'The request has only keys. Use `aws:TagKeys`.',
  },
  {
    keys: ['s3:*AccessPoint*', 's3:AccessGrant*'],
    actions: ['s3:*'],
    reason: 'There are no access points and no S3 Access Grants.',
  },
  {
    keys: [
      's3:isReplicationPauseRequest',
      's3:object-lock-event-hold*',
      's3:x-amz-website-redirect-location',
    ],
    actions: ['s3:*'],
    reason: 'Requests for replication, event holds and website redirects are refused.',
  },
];
