/**
 * The Put and Delete operations for bucket features that Lockholm does not implement: logging, notifications,
 * replication, website hosting and Requester Pays.
 *
 * Storing such a setting would mislead, because it promises protection or a copy of data or events. Requester
 * Pays, for example, would shut out anonymous callers. A request that disables a feature or sets its default
 * succeeds, as on AWS. Any other request fails with NotImplemented and the name of the operation.
 */
import type { HttpHead } from '@lockholm/base/net/http-head';
import { parseXml } from '@lockholm/platform/api/rest-xml/xml';
import { notImplemented } from '../errors.ts';
import { checkDocument, checksumHeaders } from '../model/body-checksums.ts';
import { operation, type S3Operation } from '../operation.ts';

interface RefusedSetting {
  readonly name: string;
  /** The query parameter that selects the operation. */
  readonly marker: string;
  readonly action: S3Operation['action'];
  /** The name of the XML document's root element. */
  readonly root: string;
  /** The elements of the document, each with its only accepted value, or undefined if none is accepted. */
  readonly members: Readonly<Record<string, string | undefined>>;
  /** Set if even an empty document is refused. */
  readonly needsMember?: true;
}

const settings: readonly RefusedSetting[] = [
  {
    name: 'PutBucketLogging',
    marker: 'logging',
    action: 's3:PutBucketLogging',
    root: 'BucketLoggingStatus',
    members: { LoggingEnabled: undefined },
  },
  {
    name: 'PutBucketNotificationConfiguration',
    marker: 'notification',
    action: 's3:PutBucketNotification',
    root: 'NotificationConfiguration',
    members: {
      TopicConfiguration: undefined,
      QueueConfiguration: undefined,
      CloudFunctionConfiguration: undefined,
      EventBridgeConfiguration: undefined,
    },
  },
  {
    name: 'PutBucketReplication',
    marker: 'replication',
    action: 's3:PutReplicationConfiguration',
    root: 'ReplicationConfiguration',
    members: { Role: undefined, Rule: undefined },
    needsMember: true,
  },
  {
    name: 'PutBucketWebsite',
    marker: 'website',
    action: 's3:PutBucketWebsite',
    root: 'WebsiteConfiguration',
    members: {
      ErrorDocument: undefined,
      IndexDocument: undefined,
      RedirectAllRequestsTo: undefined,
      RoutingRules: undefined,
    },
    needsMember: true,
  },
  {
    name: 'PutBucketRequestPayment',
    marker: 'requestPayment',
    action: 's3:PutBucketRequestPayment',
    root: 'RequestPaymentConfiguration',
    members: { Payer: 'BucketOwner' },
  },
];

interface Input {
  readonly head: HttpHead;
  readonly body: Buffer;
}

const put = ({ name, marker, action, root, members, needsMember }: RefusedSetting): S3Operation =>
  operation<Input>(name, {
    method: 'PUT',
    on: 'bucket',
    marker: [marker],
    action,
    readOnly: false,
    body: 'document',
    headers: checksumHeaders,
    decode({ head, body }) {
      const document = parseXml(body, root).only(...Object.keys(members));
      const changes = Object.entries(members).some(([member, usual]) =>
        document.all(member).some((given) => usual === undefined || given.token !== usual),
      );
      if (changes || needsMember) throw notImplemented(name);
      return { head, body };
    },
    run({ head, body }) {
      checkDocument(head, body, 'optional');
      return {};
    },
  });

/** Defines a delete operation that does nothing, because the setting never exists. */
const remove = (name: string, marker: string, action: S3Operation['action']): S3Operation =>
  operation(name, {
    method: 'DELETE',
    on: 'bucket',
    marker: [marker],
    action,
    readOnly: false,
    decode: () => null,
    run: () => ({ status: 204 }),
  });

export const refusedSettings: readonly S3Operation[] = [
  ...settings.map(put),
  remove('DeleteBucketReplication', 'replication', 's3:PutReplicationConfiguration'),
  remove('DeleteBucketWebsite', 'website', 's3:DeleteBucketWebsite'),
];
