/**
 * The Get and List operations for bucket features that Lockholm does not implement, such as logging and
 * replication. They return what a new bucket on AWS returns, which matches how buckets behave here. Clients
 * query these settings routinely, and would treat any other error as a failure.
 */
import { assertDefined } from '@lockholm/base/ids';
import { RestXmlError } from '@lockholm/platform/api/rest-xml/error';
import type { XmlElement } from '@lockholm/platform/api/rest-xml/xml';
import { noSuchConfiguration } from '../errors.ts';
import { operation, type S3Operation } from '../operation.ts';

interface Setting {
  readonly name: string;
  /** The query parameter that selects the operation. */
  readonly marker: string;
  /** The query parameter that selects one of several configurations. */
  readonly requires?: 'id';
  readonly query?: readonly string[];
  readonly action: S3Operation['action'];
  readonly answer: Answer;
}
/** An XML response, or the error that AWS returns if the setting does not exist. */
type Answer =
  | readonly [root: string, members: XmlElement]
  | { readonly status: number; readonly code: string; readonly message: string };

const none = (code: string, message: string): Answer => ({ status: 404, code, message });

const settings: readonly Setting[] = [
  {
    name: 'GetBucketLogging',
    marker: 'logging',
    action: 's3:GetBucketLogging',
    answer: ['BucketLoggingStatus', {}],
  },
  {
    name: 'GetBucketNotificationConfiguration',
    marker: 'notification',
    action: 's3:GetBucketNotification',
    answer: ['NotificationConfiguration', {}],
  },
  {
    name: 'GetBucketReplication',
    marker: 'replication',
    action: 's3:GetReplicationConfiguration',
    answer: none('ReplicationConfigurationNotFoundError', 'The replication configuration was not found'),
  },
  {
    name: 'GetBucketWebsite',
    marker: 'website',
    action: 's3:GetBucketWebsite',
    answer: none('NoSuchWebsiteConfiguration', 'The specified bucket does not have a website configuration'),
  },
  {
    name: 'GetBucketRequestPayment',
    marker: 'requestPayment',
    action: 's3:GetBucketRequestPayment',
    answer: ['RequestPaymentConfiguration', { Payer: 'BucketOwner' }],
  },
  {
    name: 'GetBucketAbac',
    marker: 'abac',
    action: 's3:GetBucketABAC',
    answer: ['AbacStatus', { Status: 'Disabled' }],
  },
  {
    name: 'GetBucketDefaultStorageClass',
    marker: 'default-storage-class',
    action: 's3:GetBucketDefaultStorageClass',
    answer: ['DefaultStorageClassConfiguration', { DefaultStorageClass: 'STANDARD' }],
  },
  {
    name: 'GetBucketMetadataConfiguration',
    marker: 'metadataConfiguration',
    action: 's3:GetBucketMetadataTableConfiguration',
    answer: none('MetadataConfigurationNotFound', 'The metadata configuration was not found'),
  },
  {
    name: 'GetBucketMetadataTableConfiguration',
    marker: 'metadataTable',
    action: 's3:GetBucketMetadataTableConfiguration',
    // Other projects report this error from AWS for accounts that have never used this older operation.
    answer: { status: 405, code: 'V1APIsNotAllowed', message: 'Use GetBucketMetadataConfiguration instead.' },
  },
  {
    name: 'GetBucketInventoryConfiguration',
    marker: 'inventory',
    requires: 'id',
    query: ['id'],
    action: 's3:GetInventoryConfiguration',
    answer: noSuchConfiguration(),
  },
  {
    name: 'ListBucketInventoryConfigurations',
    marker: 'inventory',
    query: ['continuation-token'],
    action: 's3:GetInventoryConfiguration',
    answer: ['ListInventoryConfigurationsResult', { IsTruncated: 'false' }],
  },
];

export const unimplementedSettingReads: readonly S3Operation[] = settings.map(
  ({ name, marker, requires, query, action, answer }) =>
    operation(name, {
      method: 'GET',
      on: 'bucket',
      marker: [marker],
      ...(requires !== undefined && { requires }),
      action,
      readOnly: true,
      ...(query !== undefined && { query }),
      decode: () => null,
      run(_, target) {
        const { id } = assertDefined(target.bucket, 'bucket');
        if ('code' in answer)
          throw new RestXmlError(answer.status, answer.code, answer.message, {
            elements: { BucketName: id },
          });
        return { xml: answer };
      },
    }),
);
