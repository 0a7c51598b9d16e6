/**
 * Classifies the actions of each type of AWS resource whose policy the custody report examines. Source: AWS's
 * service authorization reference. test/custody-aws/actions.test.ts fails if an action of it is missing here.
 *
 * AWS keeps adding actions, so an action counts as access unless this table lists it as harmless
 * (`countedActions` in external-principals.ts). If you are unsure about an action, list it as revealing.
 */

export interface ClassifiedActions {
  /**
   * The actions that may return the data or use the key, copy the data elsewhere, or let the caller grant
   * itself such access.
   */
  readonly actions: readonly string[];
  /** The actions that only return settings, or that change or delete something without returning data. */
  readonly harmless: readonly string[];
}

function classify(service: string, names: Readonly<Record<'revealing' | 'harmless', string>>) {
  const parse = (list: string) => Array.from(list.match(/\w+/g) ?? [], (name) => `${service}:${name}`);
  return { actions: parse(names.revealing), harmless: parse(names.harmless) } satisfies ClassifiedActions;
}

const s3Objects = classify('s3', {
  revealing: `GetObject GetObjectAnnotation GetObjectAttributes GetObjectTagging GetObjectTorrent
    GetObjectVersion GetObjectVersionAnnotation GetObjectVersionAnnotationForReplication
    GetObjectVersionAttributes GetObjectVersionForReplication GetObjectVersionTagging GetObjectVersionTorrent
    InitiateReplication ListObjectAnnotations ListObjectVersionAnnotations PutObjectAcl PutObjectVersionAcl
    UpdateObjectEncryption`,
  harmless: `AbortMultipartUpload BypassGovernanceRetention DeleteObject DeleteObjectAnnotation
    DeleteObjectTagging DeleteObjectVersion DeleteObjectVersionAnnotation DeleteObjectVersionTagging
    GetObjectAcl GetObjectLegalHold GetObjectRetention GetObjectVersionAcl ListMultipartUploadParts
    ObjectOwnerOverrideToBucketOwner PutObject PutObjectAnnotation PutObjectLegalHold PutObjectRetention
    PutObjectTagging PutObjectVersionAnnotation PutObjectVersionTagging ReplicateDelete ReplicateObject
    ReplicateObjectAnnotation ReplicateTags RestoreObject`,
});

/** The names of objects count as data. Inventories, logs, notifications and metadata tables contain them. */
const s3Buckets = classify('s3', {
  revealing: `AllowVendedLogDeliveryForResource CreateBucketMetadataTableConfiguration DeleteBucketPolicy
    ListBucket ListBucketMultipartUploads ListBucketVersions PutAnalyticsConfiguration PutBucketAbac
    PutBucketAcl PutBucketCORS PutBucketLogging PutBucketNotification PutBucketOwnershipControls
    PutBucketPolicy PutBucketPublicAccessBlock PutBucketWebsite PutEncryptionConfiguration
    PutInventoryConfiguration PutReplicationConfiguration UpdateBucketMetadataAnnotationTableConfiguration
    UpdateBucketMetadataInventoryTableConfiguration UpdateBucketMetadataJournalTableConfiguration`,
  harmless: `CreateBucket DeleteBucket DeleteBucketMetadataTableConfiguration DeleteBucketWebsite
    GetAccelerateConfiguration GetAnalyticsConfiguration GetBucketAbac GetBucketAcl GetBucketCORS
    GetBucketLocation GetBucketLogging GetBucketMetadataTableConfiguration GetBucketNotification
    GetBucketObjectLockConfiguration GetBucketOwnershipControls GetBucketPolicy GetBucketPolicyStatus
    GetBucketPublicAccessBlock GetBucketRequestPayment GetBucketTagging GetBucketVersioning GetBucketWebsite
    GetEncryptionConfiguration GetIntelligentTieringConfiguration GetInventoryConfiguration
    GetLifecycleConfiguration GetMetricsConfiguration GetReplicationConfiguration ListTagsForResource
    PauseReplication PutAccelerateConfiguration PutBucketObjectLockConfiguration PutBucketRequestPayment
    PutBucketTagging PutBucketVersioning PutIntelligentTieringConfiguration PutLifecycleConfiguration
    PutMetricsConfiguration TagResource UntagResource`,
});

/** A bucket and its objects share a policy, but an action on either does not apply to the other's ARN. */
const ignoring = (own: ClassifiedActions, other: ClassifiedActions): ClassifiedActions => ({
  actions: own.actions,
  harmless: [...own.harmless, ...other.actions, ...other.harmless],
});

export const actionsOn = {
  object: ignoring(s3Objects, s3Buckets),
  bucket: ignoring(s3Buckets, s3Objects),
  // A write can return the item that it replaces, and a condition can test the item's attributes.
  table: classify('dynamodb', {
    revealing: `AssociateTableReplica BatchGetItem ConditionCheckItem CreateBackup CreateGlobalTable
      CreateGlobalTableWitness CreateTableReplica DeleteItem DeleteResourcePolicy
      EnableKinesisStreamingDestination ExportTableToPointInTime GetItem PartiQLDelete PartiQLInsert
      PartiQLSelect PartiQLUpdate PutItem PutResourcePolicy Query ReadDataForReplication ReplicateSettings
      RestoreTableFromAwsBackup RestoreTableFromBackup RestoreTableToPointInTime Scan SearchVectors
      StartAwsBackupJob UpdateContributorInsights UpdateGlobalTable UpdateGlobalTableVersion UpdateItem
      UpdateKinesisStreamingDestination UpdateTable WriteDataForReplication`,
    harmless: `BatchWriteItem CreateTable DeleteGlobalTableWitness DeleteTable DeleteTableReplica
      DescribeContinuousBackups DescribeContributorInsights DescribeKinesisStreamingDestination DescribeTable
      DescribeTableReplicaAutoScaling DescribeTimeToLive DisableKinesisStreamingDestination GetResourcePolicy
      ImportTable ListExports ListImports ListTables ListTagsOfResource TagResource UntagResource
      UpdateContinuousBackups UpdateGlobalTableSettings UpdateTableReplicaAutoScaling UpdateTimeToLive`,
  }),
  // A file system without a policy is open to every client that can reach it.
  fileSystem: classify('elasticfilesystem', {
    revealing: `Backup ClientMount ClientRootAccess ClientWrite CreateAccessPoint CreateMountTarget
      CreateReplicationConfiguration DeleteFileSystemPolicy ModifyMountTargetSecurityGroups
      PutFileSystemPolicy ReplicationRead Restore`,
    harmless: `CreateTags DeleteFileSystem DeleteMountTarget DeleteReplicationConfiguration DeleteTags
      DescribeAccessPoints DescribeBackupPolicy DescribeFileSystemPolicy DescribeFileSystems
      DescribeLifecycleConfiguration DescribeMountTargetSecurityGroups DescribeMountTargets
      DescribeReplicationConfigurations DescribeTags ListTagsForResource PutBackupPolicy
      PutLifecycleConfiguration ReplicationWrite TagResource UntagResource UpdateFileSystem
      UpdateFileSystemProtection`,
  }),
  // Policies often name the batch operations, although they are not actions.
  queue: classify('sqs', {
    revealing: 'AddPermission ReceiveMessage RemovePermission SetQueueAttributes StartMessageMoveTask',
    harmless: `CancelMessageMoveTask ChangeMessageVisibility ChangeMessageVisibilityBatch CreateQueue
      DeleteMessage DeleteMessageBatch DeleteQueue GetQueueAttributes GetQueueUrl ListDeadLetterSourceQueues
      ListMessageMoveTasks ListQueues ListQueueTags PurgeQueue SendMessage SendMessageBatch TagQueue
      UntagQueue`,
  }),
  // `Receive` is not in the reference, but the default policy of older topics has it.
  topic: classify('sns', {
    revealing: `AddPermission ConfirmSubscription PutDataProtectionPolicy Receive RemovePermission
      SetSubscriptionAttributes SetTopicAttributes Subscribe`,
    harmless: `CreateTopic DeleteTopic GetDataProtectionPolicy GetSubscriptionAttributes GetTopicAttributes
      ListSubscriptionsByTopic ListTagsForResource Publish TagResource Unsubscribe UntagResource`,
  }),
  // The findings of a scan list the packages in an image.
  repository: classify('ecr', {
    revealing: `BatchGetImage DeleteRepositoryPolicy DescribeImageScanFindings GetDownloadUrlForLayer
      SetRepositoryPolicy`,
    harmless: `BatchCheckLayerAvailability BatchDeleteImage BatchGetRepositoryScanningConfiguration
      BatchImportUpstreamImage CompleteLayerUpload CreateRepository DeleteLifecyclePolicy DeleteRepository
      DescribeImageReplicationStatus DescribeImages DescribeImageSigningStatus DescribeRepositories
      GetAuthorizationToken GetImageCopyStatus GetLifecyclePolicy GetLifecyclePolicyPreview
      GetRepositoryPolicy InitiateLayerUpload ListImages ListTagsForResource PutImage
      PutImageScanningConfiguration PutImageTagMutability PutLifecyclePolicy ReplicateImage StartImageScan
      StartLifecyclePolicyPreview TagResource UntagResource UpdateImageStorageClass UploadLayerPart`,
  }),
  // The data is the environment variables, which every response with the function's configuration contains.
  // An invocation returns only what the function's own code chooses to return.
  function: classify('lambda', {
    revealing: `AddPermission CreateFunction DeleteResourcePolicy EnableReplication GetFunction
      GetFunctionConfiguration ListVersionsByFunction PublishVersion PutFunctionEventInvokeConfig
      PutResourcePolicy RemovePermission UpdateFunctionCode UpdateFunctionConfiguration
      UpdateFunctionEventInvokeConfig`,
    harmless: `CreateAlias CreateFunctionUrlConfig DeleteAlias DeleteFunction DeleteFunctionCodeSigningConfig
      DeleteFunctionConcurrency DeleteFunctionEventInvokeConfig DeleteFunctionUrlConfig DisableReplication
      GetAlias GetFunctionCodeSigningConfig GetFunctionConcurrency GetFunctionEventInvokeConfig
      GetFunctionRecursionConfig GetFunctionScalingConfig GetFunctionUrlConfig GetPolicy GetResourcePolicy
      GetRuntimeManagementConfig InvokeAsync InvokeFunction InvokeFunctionUrl ListAliases
      ListDurableExecutionsByFunction ListFunctionEventInvokeConfigs ListFunctionUrlConfigs
      ListProvisionedConcurrencyConfigs ListTags PutFunctionCodeSigningConfig PutFunctionConcurrency
      PutFunctionRecursionConfig PutFunctionScalingConfig PutRuntimeManagementConfig TagResource UntagResource
      UpdateAlias UpdateFunctionCodeSigningConfig UpdateFunctionUrlConfig`,
  }),
  stream: classify('kinesis', {
    revealing: `AssociateStreamsWithChannel DeleteResourcePolicy GetRecords GetShardIterator PutResourcePolicy
      RegisterStreamConsumer StartStreamEncryption StopStreamEncryption SubscribeToShard`,
    harmless: `AddTagsToStream CreateStream DecreaseStreamRetentionPeriod DeleteStream DescribeStream
      DescribeStreamSummary GetResourcePolicy IncreaseStreamRetentionPeriod ListShards ListStreamConsumers
      ListTagsForResource ListTagsForStream MergeShards PutRecord PutRecords RemoveTagsFromStream SplitShard
      TagResource UntagResource UpdateMaxRecordSize UpdateStreamRecordDistributionStrategy
      UpdateStreamWarmThroughput`,
  }),
  // Each HTTP method reaches many of OpenSearch's APIs, including those for snapshots and for security.
  domain: classify('es', {
    revealing: `AddDataSource AssociatePackage AssociatePackages CreateIndex CreateOutboundConnection
      CreateOutboundCrossClusterSearchConnection DescribeInsightDetails ESCrossClusterGet ESHttpDelete
      ESHttpGet ESHttpHead ESHttpPatch ESHttpPost ESHttpPut GetIndex UpdateDataSource UpdateDomainConfig
      UpdateElasticsearchDomainConfig UpdateIndex`,
    harmless: `AddTags CancelDomainConfigChange CancelElasticsearchServiceSoftwareUpdate
      CancelServiceSoftwareUpdate CreateDomain CreateElasticsearchDomain DeleteDataSource DeleteDomain
      DeleteElasticsearchDomain DeleteIndex DescribeDomain DescribeDomainAutoTunes
      DescribeDomainChangeProgress DescribeDomainConfig DescribeDomainHealth DescribeDomainNodes
      DescribeDomains DescribeDryRunProgress DescribeElasticsearchDomain DescribeElasticsearchDomainConfig
      DescribeElasticsearchDomains DissociatePackage DissociatePackages GetCompatibleElasticsearchVersions
      GetCompatibleVersions GetDataSource GetDomainMaintenanceStatus GetUpgradeHistory GetUpgradeStatus
      InsightFeedback ListDataSources ListDomainMaintenances ListInsights ListPackagesForDomain
      ListScheduledActions ListTags RemoveTags RollbackElasticsearchServiceSoftwareUpdate
      RollbackServiceSoftwareUpdate StartDomainMaintenance StartElasticsearchServiceSoftwareUpdate
      StartServiceSoftwareUpdate UpdateScheduledAction UpgradeDomain UpgradeElasticsearchDomain`,
  }),
  // A caller that sets a secret's value knows that value.
  secret: classify('secretsmanager', {
    revealing: `CreateSecret DeleteResourcePolicy GetSecretValue PutResourcePolicy PutSecretValue
      ReplicateSecretToRegions RotateSecret StopReplicationToReplica UpdateSecret`,
    harmless: `CancelRotateSecret DeleteSecret DescribeSecret GetResourcePolicy ListSecrets
      ListSecretVersionIds RemoveRegionsFromReplication RestoreSecret TagResource UntagResource
      UpdateSecretVersionStage ValidateResourcePolicy`,
  }),
  // A vault's policy also covers its recovery points.
  vault: classify('backup', {
    revealing: `AssociateBackupVaultMpaApprovalTeam CopyFromBackupVault CreateBackupAccessPoint
      CreateRestoreAccessBackupVault DeleteBackupVaultAccessPolicy DeleteBackupVaultSharingPolicy
      GetPITRMalwareScanResults GetRecoveryPointRestoreMetadata PutBackupVaultAccessPolicy
      PutBackupVaultSharingPolicy SearchRecoveryPoint StartCopyJob StartRestoreJob StartScanJob`,
    harmless: `CopyIntoBackupVault CreateBackupVault CreateLogicallyAirGappedBackupVault DeleteBackupVault
      DeleteBackupVaultLockConfiguration DeleteBackupVaultNotifications DeleteRecoveryPoint
      DescribeBackupVault DescribeRecoveryPoint DisassociateBackupVaultMpaApprovalTeam
      DisassociateRecoveryPoint DisassociateRecoveryPointFromParent GetBackupVaultAccessPolicy
      GetBackupVaultNotifications GetBackupVaultSharingPolicy GetRecoveryPointIndexDetails
      ListProtectedResourcesByBackupVault ListRecoveryPointsByBackupVault ListRestoreAccessBackupVaults
      ListTags PutBackupVaultLockConfiguration PutBackupVaultNotifications RevokeRestoreAccessBackupVault
      StartBackupJob TagResource UntagResource UpdateRecoveryPointIndexSettings UpdateRecoveryPointLifecycle`,
  }),
  key: classify('kms', {
    revealing: `CreateGrant Decrypt DeriveSharedSecret GenerateDataKey GenerateDataKeyPair GenerateMac
      ImportKeyMaterial PutKeyPolicy ReEncryptFrom ReplicateKey Sign SynchronizeMultiRegionKey`,
    harmless: `CancelKeyDeletion CreateAlias DeleteAlias DeleteImportedKeyMaterial DescribeKey DisableKey
      DisableKeyRotation EnableKey EnableKeyRotation Encrypt GenerateDataKeyPairWithoutPlaintext
      GenerateDataKeyWithoutPlaintext GetKeyLastUsage GetKeyPolicy GetKeyRotationStatus GetParametersForImport
      GetPublicKey ListAliases ListGrants ListKeyPolicies ListKeyRotations ListKeys ListResourceTags
      ReEncryptTo RetireGrant RevokeGrant RotateKeyOnDemand ScheduleKeyDeletion TagResource UntagResource
      UpdateAlias UpdateKeyDescription UpdatePrimaryRegion Verify VerifyMac`,
  }),
  // `DescribeBackups` is the action that the policy of a shared backup allows.
  hsmBackup: classify('cloudhsm', {
    revealing: 'CopyBackupToRegion CreateCluster DeleteResourcePolicy DescribeBackups PutResourcePolicy',
    harmless: `DeleteBackup GetResourcePolicy ListTags ModifyBackupAttributes RestoreBackup TagResource
      UntagResource`,
  }),
  role: classify('sts', {
    revealing: 'AssumeRole AssumeRoleWithSAML AssumeRoleWithWebIdentity',
    harmless: 'SetContext SetSourceIdentity TagSession',
  }),
} as const satisfies Record<string, ClassifiedActions>;
