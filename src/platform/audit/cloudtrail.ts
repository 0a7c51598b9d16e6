/**
 * Converts entries of the audit log to CloudTrail records. The format follows the AWS CloudTrail user guide,
 * "CloudTrail record contents" (version 1.11), and the KMS developer guide's examples of log entries. Members
 * are in the order of those examples.
 *
 * An entry has an *envelope*, which contains no personal data, and a *body* with the details. The body can be
 * erased.
 */

import { type Body, type Envelope, type ParsedEvent, parseEvent } from '@lockholm/audit-verifier/log/entry';
import { accountInArn } from '@lockholm/base/ids';
import { type JsonObject, withoutUndefined } from '@lockholm/base/text/json';
import type { JournalEntry } from './contract.ts';
import { EVENT_VERSION } from './event-body.ts';

/** Replaces the identity if the body was erased. Other members of an erased body are absent. */
const ERASED: JsonObject = { type: 'Unknown' };

/**
 * Returns the CloudTrail record of an entry. If the body was erased, only the envelope's fields are filled
 * in.
 */
export const toCloudTrail = (entry: JournalEntry): JsonObject => recordOf(parseEvent(entry));

/** Like `toCloudTrail`, for an entry that has been parsed. */
export function recordOf({ envelope, body }: ParsedEvent): JsonObject {
  const category = categoryOf(envelope);
  const isServiceEvent = envelope.type === 'AwsServiceEvent';
  return withoutUndefined({
    eventVersion: body?.eventVersion ?? EVENT_VERSION,
    userIdentity: identity(body, isServiceEvent),
    // CloudTrail timestamps have a resolution of one second.
    eventTime: envelope.time.replace(/\.[0-9]{3}Z$/, 'Z'),
    eventSource: envelope.source,
    eventName: body?.eventName ?? envelope.name,
    awsRegion: envelope.region,
    sourceIPAddress: body?.sourceIPAddress,
    userAgent: body?.userAgent,
    errorCode: envelope.errorCode,
    errorMessage: body?.errorMessage,
    requestParameters: body?.requestParameters ?? null,
    responseElements: body?.responseElements ?? null,
    additionalEventData: isServiceEvent ? undefined : body?.additionalEventData,
    requestID: isServiceEvent ? undefined : envelope.requestId,
    eventID: envelope.id,
    readOnly: envelope.readOnly,
    resources: resources(envelope, body),
    eventType: envelope.type,
    managementEvent: category === 'Management',
    recipientAccountId: envelope.account,
    sharedEventID: envelope.shared,
    serviceEventDetails: isServiceEvent ? body?.additionalEventData : undefined,
    eventCategory: category,
  });
}

/**
 * Returns the record's `userIdentity`. In AWS's examples, the identity of a service event has `accountId` and
 * `invokedBy`, but no `type`.
 */
function identity(body: Body | undefined, isServiceEvent: boolean): JsonObject {
  if (body === undefined) return ERASED;
  const { type, principalId, arn, accountId, accessKeyId, sessionContext, invokedBy } = body.userIdentity;
  const { operatorCredential, person, personVia } = body.userIdentity;
  if (isServiceEvent) return withoutUndefined({ accountId, invokedBy });
  if (type === 'AWSService') return withoutUndefined({ type, invokedBy });
  return withoutUndefined({
    type,
    principalId,
    arn,
    accountId,
    accessKeyId,
    sessionContext,
    invokedBy,
    operatorCredential,
    person,
    personVia,
  });
}

function resources(envelope: Envelope, body: Body | undefined): readonly JsonObject[] | undefined {
  const arns = body?.resources ?? envelope.resources;
  return arns.length === 0 ? undefined : arns.map(resource);
}

function resource(arn: string): JsonObject {
  const accountId = accountInArn(arn);
  return withoutUndefined({
    accountId: accountId === '' ? undefined : accountId,
    type: resourceTypeOf(arn),
    ARN: arn,
  });
}

/**
 * The operations that are data events, by event source (CloudTrail user guide, "Data events"). All other
 * calls are management events, including the uses of KMS keys.
 */
const DATA_EVENTS: ReadonlyMap<string, RegExp> = new Map([
  ['s3.amazonaws.com', /Object(?!LockConfiguration)|Upload|^ListParts$|^HeadBucket$/],
  ['ebs.amazonaws.com', /Block/],
]);

export const categoryOf = ({ source, name }: Pick<Envelope, 'source' | 'name'>): 'Data' | 'Management' =>
  DATA_EVENTS.get(source)?.test(name) ? 'Data' : 'Management';

/** CloudTrail's names for resource types. In AWS's examples, aliases have no type. */
const RESOURCE_TYPES: ReadonlyMap<string, string> = new Map([
  ['kms:key', 'AWS::KMS::Key'],
  ['iam:user', 'AWS::IAM::User'],
  ['iam:role', 'AWS::IAM::Role'],
  ['iam:group', 'AWS::IAM::Group'],
  ['iam:policy', 'AWS::IAM::Policy'],
  ['ec2:volume', 'AWS::EC2::Volume'],
  ['ec2:snapshot', 'AWS::EC2::Snapshot'],
  ['secretsmanager:secret', 'AWS::SecretsManager::Secret'],
  ['ssm:parameter', 'AWS::SSM::Parameter'],
]);

/** Returns CloudTrail's name for the type of a resource, if it has one. */
export function resourceTypeOf(arn: string): string | undefined {
  if (arn.startsWith('arn:aws:s3:::')) return arn.includes('/') ? 'AWS::S3::Object' : 'AWS::S3::Bucket';
  const [, , service, , , type] = arn.split(/[:/]/, 6);
  return RESOURCE_TYPES.get(`${service}:${type}`);
}
