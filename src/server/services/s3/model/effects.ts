import type { Effects } from '../../../platform/service/effects.ts';

/**
 * Classifies every S3 action for the custody report, which shows who can read data. An action either reads
 * data (`reads`), gives control of the resource (`resource`), or does neither (`none`).
 *
 * Changing tags is `none`, because the report already assumes that conditions on tags are met. Changing ACLs
 * is `none`, because ACLs never grant access in Lockholm.
 */
export const effects = {
  GetObject: 'reads',
  GetObjectVersion: 'reads',

  DeleteBucketPolicy: 'resource',
  PutAccountPublicAccessBlock: 'resource',
  PutBucketPolicy: 'resource',
  PutBucketPublicAccessBlock: 'resource',
  UpdateObjectEncryption: 'resource',

  AbortMultipartUpload: 'none',
  BypassGovernanceRetention: 'none',
  CreateBucket: 'none',
  DeleteBucket: 'none',
  DeleteBucketWebsite: 'none',
  DeleteObject: 'none',
  DeleteObjectTagging: 'none',
  DeleteObjectVersion: 'none',
  DeleteObjectVersionTagging: 'none',
  GetAccelerateConfiguration: 'none',
  GetAccountPublicAccessBlock: 'none',
  GetAnalyticsConfiguration: 'none',
  GetBucketABAC: 'none',
  GetBucketAcl: 'none',
  GetBucketCORS: 'none',
  GetBucketDefaultStorageClass: 'none',
  GetBucketLocation: 'none',
  GetBucketLogging: 'none',
  GetBucketMetadataTableConfiguration: 'none',
  GetBucketNotification: 'none',
  GetBucketObjectLockConfiguration: 'none',
  GetBucketOwnershipControls: 'none',
  GetBucketPolicy: 'none',
  GetBucketPolicyStatus: 'none',
  GetBucketPublicAccessBlock: 'none',
  GetBucketRequestPayment: 'none',
  GetBucketTagging: 'none',
  GetBucketVersioning: 'none',
  GetBucketWebsite: 'none',
  GetEncryptionConfiguration: 'none',
  GetIntelligentTieringConfiguration: 'none',
  GetInventoryConfiguration: 'none',
  GetLifecycleConfiguration: 'none',
  GetMetricsConfiguration: 'none',
  GetObjectAcl: 'none',
  GetObjectAnnotation: 'none',
  GetObjectAttributes: 'none',
  GetObjectLegalHold: 'none',
  GetObjectRetention: 'none',
  GetObjectTagging: 'none',
  GetObjectVersionAcl: 'none',
  GetObjectVersionAnnotation: 'none',
  GetObjectVersionAttributes: 'none',
  GetObjectVersionTagging: 'none',
  GetReplicationConfiguration: 'none',
  ListAccessPoints: 'none',
  ListAllMyBuckets: 'none',
  ListBucket: 'none',
  ListBucketMultipartUploads: 'none',
  ListBucketVersions: 'none',
  ListMultipartUploadParts: 'none',
  ListObjectAnnotations: 'none',
  ListObjectVersionAnnotations: 'none',
  ListTagsForResource: 'none',
  PutAccelerateConfiguration: 'none',
  PutAnalyticsConfiguration: 'none',
  PutBucketAcl: 'none',
  PutBucketCORS: 'none',
  PutBucketLogging: 'none',
  PutBucketNotification: 'none',
  PutBucketObjectLockConfiguration: 'none',
  PutBucketOwnershipControls: 'none',
  PutBucketRequestPayment: 'none',
  PutBucketTagging: 'none',
  PutBucketVersioning: 'none',
  PutBucketWebsite: 'none',
  PutEncryptionConfiguration: 'none',
  PutIntelligentTieringConfiguration: 'none',
  PutLifecycleConfiguration: 'none',
  PutMetricsConfiguration: 'none',
  PutObject: 'none',
  PutObjectAcl: 'none',
  PutObjectLegalHold: 'none',
  PutObjectRetention: 'none',
  PutObjectTagging: 'none',
  PutObjectVersionAcl: 'none',
  PutObjectVersionTagging: 'none',
  PutReplicationConfiguration: 'none',
  // Re-encryption gives no new access, because moving objects to another key also requires the permission to
  // read them.
  RekeyObjects: 'none',
  TagResource: 'none',
  UntagResource: 'none',
} satisfies Effects;

/**
 * An S3 action. The type is derived from `effects`, so code cannot authorize an action that is not
 * classified.
 */
export type S3Action = `s3:${keyof typeof effects}`;
