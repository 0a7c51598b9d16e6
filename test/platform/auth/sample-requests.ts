/**
 * Tagged resources of every type, and requests for every action with all members that have a condition key.
 */

import { generateKeyPairSync, hash } from 'node:crypto';
import { operations as hsmModel } from '../../../src/base/aws/shapes/cloudhsmv2.ts';
import { operations as iamModel } from '../../../src/base/aws/shapes/iam.ts';
import { operations as kmsModel } from '../../../src/base/aws/shapes/kms.ts';
import type { OperationModel } from '../../../src/base/aws/shapes/operation-model.ts';
import { operations as stsModel } from '../../../src/base/aws/shapes/sts.ts';
import { cloudHsmService } from '../../../src/cloudhsm/index.ts';
import { operations as iamOperations } from '../../../src/iam/operations/index.ts';
import { stsService } from '../../../src/iam/sts/index.ts';
import { kmsService } from '../../../src/kms/index.ts';
import * as kmsOperations from '../../../src/kms/operations/index.ts';
import type { S3Operation } from '../../../src/s3/operation.ts';
import { operationTable as s3Table } from '../../../src/s3/operations/index.ts';
import { type S3Options, type S3Reply, s3Caller } from '../../s3/s3-raw.ts';
import { type AnyCall, policyOf, succeeded } from '../../support/any-service.ts';
import type { TestHypervisor } from '../../support/attestation.ts';
import { HsmUser, SUBNETS, ZONES } from '../../support/cloudhsm.ts';
import { validValue } from '../../support/valid-input.ts';
import type { Reachable } from '../../system/clients/environment.ts';

export interface Sample {
  readonly operation?: string;
  /** Absent for S3. */
  readonly input?: Members;
  /** An action that the request must be authorized for. */
  readonly action: string;
  send(options: S3Options): Promise<S3Reply>;
}

export const ACCOUNT = '000000000000';
export const IAM = `arn:aws:iam::${ACCOUNT}`;
/** The value of sensitive members. */
export const SECRET = 'NeverInTheJournal1';
export const Tags = [{ Key: 'env', Value: 'prod' }];
export const ALLOW_ALL = { Effect: 'Allow', Action: '*', Resource: '*' };

type Members = Readonly<Record<string, unknown>>;

interface Api {
  readonly service: string;
  readonly model: Readonly<Record<string, OperationModel>>;
  readonly built: Iterable<string>;
  /** The value of a member in every operation that has it. */
  readonly members: Members;
  /** For some operations, the changes to `members` in each of their requests. */
  readonly variants?: Readonly<Record<string, readonly Members[]>>;
  /** The actions of the operations that do not need just the action of the same name. */
  readonly actions?: Readonly<Record<string, readonly string[]>>;
}

export function inputOf({ model, members }: Api, name: string, variant: Members = {}): Members {
  const { required = [], members: shapes = {} } = model[name]?.input ?? {};
  const given = { ...members, ...variant };
  return Object.fromEntries(
    Object.entries(shapes).map(([member, shape]) => {
      const value = given[member] ?? (required.includes(member) ? validValue(shape) : undefined);
      return [member, Buffer.isBuffer(value) ? value.toString('base64') : value];
    }),
  );
}

export const samplesOf = (call: AnyCall, api: Api): Sample[] =>
  [...api.built].flatMap((name) =>
    (api.actions?.[name] ?? [name]).flatMap((action) =>
      (api.variants?.[name] ?? [{}]).map((variant) => ({
        operation: name,
        input: inputOf(api, name, variant),
        action: `${api.service}:${action}`,
        send: (options: S3Options) => call(`${api.service}:${name}`, inputOf(api, name, variant), options),
      })),
    ),
  );

export async function cloudHsmSamples(call: AnyCall, server: Reachable): Promise<Sample[]> {
  const tenant = new HsmUser(server);
  try {
    const { id: ClusterId, hsm: HsmId } = await tenant.active({ TagList: Tags });
    await tenant.deleteHsm(ClusterId, HsmId);
    const BackupId = (await tenant.readyBackups(ClusterId, 1))[0]?.BackupId;
    succeeded(await call('cloudhsm:TagResource', { ResourceId: BackupId, TagList: Tags }));
    const both = [{ ResourceId: ClusterId }, { ResourceId: BackupId }];
    return samplesOf(call, {
      service: 'cloudhsm',
      model: hsmModel,
      built: cloudHsmService.operations.map(({ name }) => name),
      members: {
        ClusterId,
        HsmId,
        BackupId,
        SourceBackupId: BackupId,
        ResourceArn: `arn:aws:cloudhsm:us-east-1:${ACCOUNT}:backup/${BackupId}`,
        TagList: Tags,
        HsmType: 'hsm1.medium',
        SubnetIds: SUBNETS,
        AvailabilityZone: ZONES[0],
      },
      variants: { ListTags: both, TagResource: both, UntagResource: both },
    });
  } finally {
    tenant.close();
  }
}

export async function iamSamples(call: AnyCall): Promise<Sample[]> {
  const names = (name: string) => ({
    UserName: name,
    GroupName: name,
    RoleName: name,
    PolicyName: name,
    InstanceProfileName: name,
    Url: `https://${name}.example.com`,
  });
  const creations = ['Policy', 'User', 'Group', 'Role', 'InstanceProfile', 'OpenIDConnectProvider'].map(
    (kind) => `Create${kind}`,
  );
  const members = {
    ...names('sample'),
    Tags,
    PolicyArn: `${IAM}:policy/sample`,
    PermissionsBoundary: `${IAM}:policy/sample`,
    PolicySourceArn: `${IAM}:user/sample`,
    OpenIDConnectProviderArn: `${IAM}:oidc-provider/sample.example.com`,
    PolicyDocument: policyOf(ALLOW_ALL),
    AssumeRolePolicyDocument: policyOf({ Effect: 'Allow', Action: 'sts:*', Principal: { AWS: ACCOUNT } }),
    VersionId: 'v1',
    ActionNames: ['kms:Decrypt'],
    ThumbprintList: ['a'.repeat(40)],
    AccountAlias: 'sample',
    AWSServiceName: 'rds.amazonaws.com',
    DeletionTaskId: 'task/aws-service-role/rds.amazonaws.com/sample/1',
    AccessKeyId: '',
  };
  const api = {
    service: 'iam',
    model: iamModel,
    built: iamOperations.map(({ name }) => name),
    members,
    variants: Object.fromEntries(creations.map((name) => [name, [names('new')]])),
    actions: { AddRoleToInstanceProfile: ['AddRoleToInstanceProfile', 'PassRole'] },
  };
  for (const name of creations) succeeded(await call(`iam:${name}`, inputOf(api, name)));
  members.AccessKeyId =
    /AKIA\w+/.exec(succeeded(await call('iam:CreateAccessKey', { UserName: 'sample' })))?.[0] ?? '';
  return samplesOf(call, api);
}

/** Uses the role that `iamSamples` creates. */
export const stsSamples = (call: AnyCall): Sample[] =>
  samplesOf(call, {
    service: 'sts',
    model: stsModel,
    built: stsService.operations
      .map(({ name }) => name)
      .filter((name) => name !== 'AssumeRoleWithWebIdentity'),
    members: {
      RoleArn: `${IAM}:role/sample`,
      RoleSessionName: 'sample',
      Name: 'sample',
      ExternalId: 'sample',
      SourceIdentity: 'sample',
      Tags,
      TransitiveTagKeys: ['env'],
    },
    actions: { AssumeRole: ['AssumeRole', 'TagSession', 'SetSourceIdentity'] },
  });

export async function kmsSamples(
  call: AnyCall,
  hypervisor: TestHypervisor,
  retirer: string,
): Promise<Sample[]> {
  const kms = async (name: string, input: object) =>
    JSON.parse(succeeded(await call(`kms:${name}`, input)) || '{}');
  const key = { MultiRegion: true, Tags: [{ TagKey: 'env', TagValue: 'prod' }] };
  const KeyId = (await kms('CreateKey', key)).KeyMetadata.Arn;
  const alias = { AliasName: 'alias/sample', TargetKeyId: KeyId };
  await kms('CreateAlias', alias);
  const context = { env: 'prod' };
  const { CiphertextBlob } = await kms('Encrypt', { KeyId, Plaintext: 'eA==', EncryptionContext: context });
  const grant = {
    KeyId,
    GranteePrincipal: `${IAM}:root`,
    RetiringPrincipal: retirer,
    Operations: ['Decrypt'],
    Constraints: { EncryptionContextEquals: context },
  };
  const { GrantId } = await kms('CreateGrant', grant);
  const { publicKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const registers = { 0: Buffer.alloc(48, 1) };
  const attested = (['pcrs', 'nitrotpm_pcrs'] as const).map((platform) => ({
    KeyId: alias.AliasName,
    Recipient: {
      KeyEncryptionAlgorithm: 'RSAES_OAEP_SHA_256',
      AttestationDocument: hypervisor.document({ publicKey, registers, platform }).toString('base64'),
    },
  }));
  const takingAliases = Object.values(kmsOperations).filter(
    ({ rule }) => rule.kind === 'key' && rule.forms === 'any',
  );
  const service = 'logs.amazonaws.com';
  return samplesOf(call, {
    service: 'kms',
    model: kmsModel,
    built: kmsService.operations.map(({ name }) => name),
    members: {
      ...key,
      ...alias,
      ...grant,
      GrantId,
      CiphertextBlob,
      EncryptionContext: context,
      SourceEncryptionContext: context,
      DestinationEncryptionContext: context,
      SourceKeyId: alias.AliasName,
      DestinationKeyId: alias.AliasName,
      Plaintext: Buffer.from(SECRET),
      Message: Buffer.from(SECRET),
      KeyStorePassword: SECRET,
      ValidTo: 4_000_000_000,
      ExpirationModel: 'KEY_MATERIAL_EXPIRES',
      BypassPolicyLockoutSafetyCheck: false,
      DryRun: true,
    },
    variants: {
      ...Object.fromEntries(takingAliases.map(({ name }) => [name, attested])),
      Decrypt: attested,
      GenerateRandom: attested,
      CreateGrant: [
        {
          GranteeServicePrincipal: service,
          RetiringServicePrincipal: service,
          Constraints: { ...grant.Constraints, SourceArn: KeyId },
        },
      ],
    },
    actions: { ReEncrypt: ['ReEncryptFrom', 'ReEncryptTo'] },
  });
}

/** Returns nested elements, such as `<a><b>text</b></a>` for the path `a/b`. */
const xml = (path: string, text = ''): string =>
  path.split('/').reduceRight((inner, name) => `<${name}>${inner}</${name}>`, text);

const TAG = xml('Tag', xml('Key', 'env') + xml('Value', 'prod'));
const KEY_ARN = `arn:aws:kms:us-east-1:${ACCOUNT}:key/11111111-1111-4111-8111-111111111111`;
const UNTIL = '2100-01-01T00:00:00Z';
const BLOCK = xml('PublicAccessBlockConfiguration/BlockPublicAcls', 'true');
const bodies: Readonly<Record<string, string>> = {
  CompleteMultipartUpload: xml('CompleteMultipartUpload/Part', xml('PartNumber', '1') + xml('ETag', 'a')),
  CreateBucket: xml('CreateBucketConfiguration', xml('LocationConstraint', 'eu-west-1') + xml('Tags', TAG)),
  DeleteObjects: xml('Delete/Object/Key', 'a'),
  PutAccountPublicAccessBlock: BLOCK,
  PutBucketAccelerateConfiguration: xml('AccelerateConfiguration/Status', 'Enabled'),
  PutBucketAnalyticsConfiguration: xml(
    'AnalyticsConfiguration',
    xml('Id', '1') + xml('StorageClassAnalysis'),
  ),
  PutBucketIntelligentTieringConfiguration: xml(
    'IntelligentTieringConfiguration',
    xml('Id', '1') +
      xml('Status', 'Enabled') +
      xml('Tiering', xml('AccessTier', 'ARCHIVE_ACCESS') + xml('Days', '90')),
  ),
  PutBucketMetricsConfiguration: xml('MetricsConfiguration/Id', '1'),
  PutBucketCors: xml('CORSConfiguration/CORSRule', xml('AllowedMethod', 'GET') + xml('AllowedOrigin', '*')),
  PutBucketEncryption: xml(
    'ServerSideEncryptionConfiguration/Rule/ApplyServerSideEncryptionByDefault/SSEAlgorithm',
    'AES256',
  ),
  PutBucketLifecycleConfiguration: xml(
    'LifecycleConfiguration/Rule',
    xml('Filter') + xml('Status', 'Enabled') + xml('Expiration/Days', '1'),
  ),
  PutBucketLogging: xml('BucketLoggingStatus'),
  PutBucketNotificationConfiguration: xml('NotificationConfiguration'),
  PutBucketOwnershipControls: xml('OwnershipControls/Rule/ObjectOwnership', 'BucketOwnerEnforced'),
  PutBucketPolicy: policyOf({
    Effect: 'Deny',
    Principal: '*',
    Action: 's3:*',
    Resource: 'arn:aws:s3:::sample',
  }),
  PutBucketRequestPayment: xml('RequestPaymentConfiguration'),
  PutBucketTagging: xml('Tagging/TagSet', TAG),
  PutBucketVersioning: xml('VersioningConfiguration/Status', 'Enabled'),
  PutObjectLegalHold: xml('LegalHold/Status', 'ON'),
  PutObjectLockConfiguration: xml('ObjectLockConfiguration/ObjectLockEnabled', 'Enabled'),
  PutObjectRetention: xml('Retention', xml('Mode', 'GOVERNANCE') + xml('RetainUntilDate', UNTIL)),
  PutObjectTagging: xml('Tagging/TagSet', TAG),
  PutPublicAccessBlock: BLOCK,
  TagResource: xml('TagResourceRequest/Tags', TAG),
  UpdateObjectEncryption: xml('ObjectEncryption/SSE-KMS/KMSKeyArn', KEY_ARN),
};

type Headers = Readonly<Record<string, string>>;
const SSE = 'x-amz-server-side-encryption';
const CUSTOMER_KEY = Buffer.alloc(32);
const COPY = { 'x-amz-copy-source': 'sample/a' };
const acls = (more: Headers): Headers[] => [
  { ...more, 'x-amz-acl': 'private' },
  Object.fromEntries(
    ['full-control', 'read', 'read-acp', 'write', 'write-acp'].map((right) => [
      `x-amz-grant-${right}`,
      `id=${'a'.repeat(64)}`,
    ]),
  ),
];
const headerVariants: Readonly<Record<string, readonly Headers[]>> = {
  CopyObject: [
    {
      ...COPY,
      'x-amz-metadata-directive': 'REPLACE',
      'x-amz-object-annotation-directive': 'COPY',
      'x-amz-storage-class': 'STANDARD',
      'x-amz-object-lock-mode': 'GOVERNANCE',
      'x-amz-object-lock-retain-until-date': UNTIL,
      'x-amz-object-lock-legal-hold': 'ON',
      'if-none-match': '*',
      [SSE]: 'aws:kms',
      [`${SSE}-aws-kms-key-id`]: KEY_ARN,
    },
  ],
  CreateBucket: acls({ 'x-amz-object-ownership': 'BucketOwnerEnforced', 'x-amz-bucket-namespace': 'global' }),
  DeleteObject: [{ 'if-match': '*' }],
  GetObjectAttributes: [{ 'x-amz-object-attributes': 'ETag' }],
  PutBucketAcl: acls({}),
  PutObject: acls({
    'x-amz-tagging': 'env=prod',
    'if-match': '"a"',
    [`${SSE}-customer-algorithm`]: 'AES256',
    [`${SSE}-customer-key`]: CUSTOMER_KEY.toString('base64'),
    [`${SSE}-customer-key-md5`]: hash('md5', CUSTOMER_KEY, 'base64'),
  }),
  PutObjectAcl: acls({ 'x-amz-storage-class': 'STANDARD' }),
  UploadPartCopy: [COPY],
};
/** These share their action with another operation, or are refused before they are authorized. */
const SKIPPED = /^(?:Head|PostObject|PutBucketReplication|PutBucketWebsite|UnwrapDataKey)/;

function pathOf({ on, marker, requires, query = [] }: S3Operation, isVersioned: boolean): string {
  if (marker?.[0] === 'tags/') return '/v20180820/tags/arn%3Aaws%3As3%3A%3A%3Asample?tagKeys=env';
  if (on === 'account') return `/v20180820/${marker?.[0]}`;
  const numbers = query.filter((name) =>
    [
      requires,
      'id',
      'prefix',
      'delimiter',
      'max-keys',
      'partNumber',
      'annotation-prefix',
      'max-annotation-results',
    ].includes(name),
  );
  const parameters = new URLSearchParams(numbers.map((name): [string, string] => [name, '1']));
  if (marker !== undefined) parameters.set(marker[0], marker[1] ?? '1');
  if (isVersioned) parameters.set('versionId', 'null');
  return `${{ service: '/', bucket: '/sample', object: '/sample/a' }[on]}?${parameters}`;
}

export async function s3Samples(server: Reachable): Promise<Sample[]> {
  const s3 = s3Caller(server);
  succeeded(await s3('PUT', '/sample', { body: xml('CreateBucketConfiguration/Tags', TAG) }));
  succeeded(await s3('PUT', '/sample/a', { body: SECRET, headers: { 'x-amz-tagging': 'env=prod' } }));
  const samples: Sample[] = [];
  for (const declaration of s3Table.filter(({ name }) => !SKIPPED.test(name))) {
    const body = bodies[declaration.name] ?? '';
    const common = {
      'Content-MD5': hash('md5', body, 'base64'),
      ...(declaration.on === 'account' && { 'x-amz-account-id': ACCOUNT }),
    };
    const actions = [declaration.action];
    if (declaration.on === 'object' && declaration.versionAction) actions.push(declaration.versionAction);
    if (declaration.createsBucket) actions.push('s3:TagResource');
    for (const action of actions)
      for (const headers of headerVariants[declaration.name] ?? [{}])
        samples.push({
          operation: declaration.name,
          action,
          send: (options) =>
            s3(declaration.method, pathOf(declaration, action === declaration.versionAction), {
              ...options,
              body,
              headers: { ...common, ...headers, ...options.headers },
            }),
        });
  }
  return samples;
}
