/** Extracts from an audit event the fields by which events are listed, filtered and counted. */

import type { ParsedEvent } from '@lockholm/audit-verifier/log/entry';
import type { LogEvent, PersonVia } from '@lockholm/base/aws/shapes/lockholm';
import type { JsonObject } from '@lockholm/base/text/json';
import { categoryOf } from './cloudtrail.ts';
import { personIn, principalIn } from './event-caller.ts';
import { isDryRun, itemOutcomeOf, itemsOf, type ObjectTest } from './event-outcome.ts';

export type EventSummary = Omit<LogEvent, 'Record'>;

/** Returns how the person obtained the credentials. Every event that names a person has `personVia`. */
const personViaIn = ({ personVia }: JsonObject): PersonVia =>
  personVia === 'sign-in' ? 'sign-in' : 'access-key';

/** The most items that a summary names. */
const MAX_ITEMS = 10;

/** In a search for objects, `isWanted` limits the summary of a batch to those objects. */
export function summarize(event: ParsedEvent, isWanted?: ObjectTest): EventSummary {
  const { envelope, body } = event;
  const identity = body?.userIdentity ?? {};
  const { accessKeyId, operatorCredential } = identity;
  const person = personIn(body);
  return {
    EventId: envelope.id,
    RequestId: envelope.requestId,
    Time: Date.parse(envelope.time),
    Account: envelope.account,
    Region: envelope.region,
    Source: envelope.source,
    Name: body?.eventName ?? envelope.name,
    Category: categoryOf(envelope),
    ReadOnly: envelope.readOnly,
    Resources: body?.resources ?? envelope.resources,
    Principal: principalIn(body),
    SourceIPAddress: body?.sourceIPAddress ?? '(erased)',
    ...(envelope.errorCode !== undefined && { ErrorCode: envelope.errorCode }),
    ...effectOf(event, isWanted),
    ...(typeof accessKeyId === 'string' && { AccessKeyId: accessKeyId }),
    ...(typeof operatorCredential === 'string' && { OperatorCredential: operatorCredential }),
    ...(person && { Person: person.name, PersonSubject: person.subject, PersonVia: personViaIn(identity) }),
  };
}

/** Returns what the event's `errorCode` and resources do not say about the call's effect. */
function effectOf(event: ParsedEvent, isWanted: ObjectTest | undefined): Partial<EventSummary> {
  const ItemOutcome = itemOutcomeOf(event, isWanted);
  const items = itemsOf(event, isWanted)?.named ?? [];
  const affected = event.envelope.name === 'RemovePerson' ? event.body?.responseElements?.person : undefined;
  const { name } = (affected ?? {}) as JsonObject;
  return {
    ...(ItemOutcome !== undefined && { ItemOutcome }),
    ...(isDryRun(event) && { DryRun: true }),
    ...(items.length > 0 && { Items: items.slice(0, MAX_ITEMS) }),
    ...(items.length > MAX_ITEMS && { MoreItems: items.length - MAX_ITEMS }),
    ...(typeof name === 'string' && { AffectedPerson: name }),
  };
}
