/** The settings of S3, as requests of the AWS SDK. */

import { ACCOUNT } from '../../platform/auth/sample-requests.ts';
import { policyOf } from '../../support/any-service.ts';
import type { Input } from './members.ts';
import { type Setting, setting } from './setting.ts';

const Bucket = 'settings';
const object = { Bucket, Key: 'a' };
const Tag = { Key: 'k', Value: 'v#' };
const filters = [{ Prefix: 'p#' }, { Tag }, { And: { Prefix: 'q#', Tags: [Tag] } }];
const sizes = { ObjectSizeGreaterThan: 5, ObjectSizeLessThan: 50 };
const Date2100 = new Date('2100-01-01');
/** Returns the setting of a bucket whose request has one document, with a request for each of `documents`. */
const document = (
  read: string,
  name: string,
  documents: readonly unknown[],
  more?: Partial<Setting>,
  target: Input = { Bucket },
) =>
  setting(
    read,
    documents.map((each) => ({ ...target, [name]: each })),
    more,
  );
const configuration = (kind: string, documents: readonly Input[]) => ({
  [`s3:PutBucket${kind}Configuration`]: document(
    `GetBucket${kind}Configuration`,
    `${kind}Configuration`,
    documents.map((each) => ({ Id: 'a', ...each })),
    {},
    { Bucket, Id: 'a' },
  ),
});
const S3BucketDestination = {
  Format: 'CSV',
  Bucket: 'arn:aws:s3:::b',
  BucketAccountId: ACCOUNT,
  Prefix: 'p',
};
const lifecycleRules = [
  ...[...filters, { ObjectSizeGreaterThan: 4 }, { ObjectSizeLessThan: 40 }, { And: sizes }].map((Filter) => ({
    Filter,
    Expiration: { Days: 7 },
  })),
  {
    Prefix: 'old',
    Expiration: { Date: Date2100 },
    Transitions: [{ Date: new Date('2099-01-01'), StorageClass: 'GLACIER' }],
  },
  {
    Filter: {},
    Expiration: { ExpiredObjectDeleteMarker: true },
    Transitions: [{ Days: 0, StorageClass: 'GLACIER_IR' }],
    NoncurrentVersionTransitions: [
      { NoncurrentDays: 30, NewerNoncurrentVersions: 2, StorageClass: 'ONEZONE_IA' },
    ],
    NoncurrentVersionExpiration: { NoncurrentDays: 31, NewerNoncurrentVersions: 3 },
    AbortIncompleteMultipartUpload: { DaysAfterInitiation: 4 },
  },
];

export const s3Settings = {
  ...configuration(
    'Metrics',
    [...filters, { AccessPointArn: 'arn:a' }, { And: { Prefix: 'p', AccessPointArn: 'arn:b' } }].map(
      (Filter) => ({ Filter }),
    ),
  ),
  ...configuration(
    'Analytics',
    filters.map((Filter) => ({
      Filter,
      StorageClassAnalysis: {
        DataExport: { OutputSchemaVersion: 'V_1', Destination: { S3BucketDestination } },
      },
    })),
  ),
  ...configuration(
    'IntelligentTiering',
    filters.map((Filter) => ({
      Filter,
      Status: 'Disabled',
      Tierings: [{ Days: 91, AccessTier: 'ARCHIVE_ACCESS' }],
    })),
  ),
  's3:PutBucketAccelerateConfiguration': document(
    'GetBucketAccelerateConfiguration',
    'AccelerateConfiguration',
    [{ Status: 'Suspended' }, { Status: 'Enabled' }],
  ),
  's3:PutBucketRequestPayment': document('GetBucketRequestPayment', 'RequestPaymentConfiguration', [
    { Payer: 'BucketOwner' },
  ]),
  's3:PutBucketVersioning': document(
    'GetBucketVersioning',
    'VersioningConfiguration',
    [{ Status: 'Enabled', MFADelete: 'Disabled' }],
    { refused: /^MFA$/ },
  ),
  's3:PutBucketLifecycleConfiguration': setting(
    'GetBucketLifecycleConfiguration',
    lifecycleRules.map((rule) => ({
      Bucket,
      TransitionDefaultMinimumObjectSize: 'varies_by_storage_class',
      LifecycleConfiguration: { Rules: [{ Status: 'Disabled', ...rule }] },
    })),
  ),
  's3:PutBucketCors': document('GetBucketCors', 'CORSConfiguration', [
    { CORSRules: [{ AllowedMethods: ['GET'], AllowedOrigins: ['*'] }] },
  ]),
  's3:PutBucketEncryption': document(
    'GetBucketEncryption',
    'ServerSideEncryptionConfiguration',
    [
      ['aws:kms', 'NONE'],
      ['aws:kms:dsse', 'SSE-C'],
    ].map(([SSEAlgorithm, type]) => ({
      Rules: [
        {
          ApplyServerSideEncryptionByDefault: { SSEAlgorithm },
          BlockedEncryptionTypes: { EncryptionType: [type] },
        },
      ],
    })),
  ),
  's3:PutBucketOwnershipControls': document('GetBucketOwnershipControls', 'OwnershipControls', [
    { Rules: [{ ObjectOwnership: 'ObjectWriter' }] },
  ]),
  's3:PutBucketPolicy': document(
    'GetBucketPolicy',
    'Policy',
    [
      policyOf({
        Effect: 'Deny',
        Principal: '*',
        Action: 's3:PutBucketWebsite',
        Resource: `arn:aws:s3:::${Bucket}`,
      }),
    ],
    { unread: { ConfirmRemoveSelfBucketAccess: 'it is an instruction' } },
  ),
  's3:PutBucketTagging': document('GetBucketTagging', 'Tagging', [{ TagSet: [Tag] }]),
  's3:PutPublicAccessBlock': document('GetPublicAccessBlock', 'PublicAccessBlockConfiguration', [
    { BlockPublicAcls: true },
  ]),
  's3:PutObjectTagging': document('GetObjectTagging', 'Tagging', [{ TagSet: [Tag] }], {}, object),
  's3:PutObjectLegalHold': document(
    'GetObjectLegalHold',
    'LegalHold',
    [{ Status: 'ON' }, { Status: 'OFF' }],
    {},
    object,
  ),
  's3:PutObjectRetention': document(
    'GetObjectRetention',
    'Retention',
    [{ Mode: 'GOVERNANCE', RetainUntilDate: Date2100 }],
    { refused: /EventHold/, unread: { BypassGovernanceRetention: 'it is an instruction' } },
    object,
  ),
  's3:PutObjectLockConfiguration': document(
    'GetObjectLockConfiguration',
    'ObjectLockConfiguration',
    [{ Days: 2 }, { Years: 1 }].map((period) => ({
      ObjectLockEnabled: 'Enabled',
      Rule: { DefaultRetention: { Mode: 'GOVERNANCE', ...period } },
    })),
    { refused: /EventHold/, unread: { Token: 'AWS no longer needs it' } },
  ),
};
