/**
 * Converts journal entries to CloudTrail records: AWS CloudTrail user guide, "CloudTrail record contents" (version
 * 1.11), and the KMS developer guide's examples of log entries. Members are in the order of those examples.
 */
import { accountInArn, parseKmsArn } from '../../core/ids.ts';
import { type JsonObject, withoutUndefined } from '../../core/json.ts';
import type { JournalEntry } from './contract.ts';
import { type Body, type Envelope, parseBody, parseEnvelope } from './entry.ts';
import { EVENT_VERSION } from './event-body.ts';

/** Replaces the identity if the body was erased. Other members of an erased body are absent. */
const ERASED: JsonObject = { type: 'Unknown' };

/** Returns the CloudTrail record of an entry. If the body was erased, only the envelope's fields are filled in. */
export function toCloudTrail(entry: JournalEntry): JsonObject {
  const envelope = parseEnvelope(entry);
  const body = parseBody(entry);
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
    managementEvent: true,
    recipientAccountId: envelope.account,
    sharedEventID: envelope.shared,
    serviceEventDetails: isServiceEvent ? body?.additionalEventData : undefined,
    eventCategory: 'Management',
  });
}

/** In AWS's examples, the identity of a service event has `accountId` and `invokedBy`, but no `type`. */
function identity(body: Body | undefined, isServiceEvent: boolean): JsonObject {
  if (body === undefined) return ERASED;
  const { type, principalId, arn, accountId, accessKeyId, sessionContext, invokedBy } = body.userIdentity;
  if (isServiceEvent) return withoutUndefined({ accountId, invokedBy });
  if (type === 'AWSService') return withoutUndefined({ type, invokedBy });
  return withoutUndefined({ type, principalId, arn, accountId, accessKeyId, sessionContext, invokedBy });
}

function resources(envelope: Envelope, body: Body | undefined): readonly JsonObject[] | undefined {
  const arns = body?.resources ?? envelope.resources;
  return arns.length === 0 ? undefined : arns.map(resource);
}

/** In AWS's examples, keys have a `type` and aliases do not. */
function resource(arn: string): JsonObject {
  const accountId = accountInArn(arn);
  const isKey = parseKmsArn(arn)?.resource.startsWith('key/') ?? false;
  return withoutUndefined({
    accountId: accountId === '' ? undefined : accountId,
    type: isKey ? 'AWS::KMS::Key' : undefined,
    ARN: arn,
  });
}
