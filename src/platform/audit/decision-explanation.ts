/** Explains why policies allowed or refused a request, based on its audit event. */

import type { ParsedEvent } from '@lockholm/audit-verifier/log/entry';
import type { DecisionExplanation } from '@lockholm/base/aws/decision-text';
import { isDenialCode } from '@lockholm/base/aws/event-result';
import { isPerson, parsePerson } from '@lockholm/custody-rules/person-name';
import { itemsOf, LISTS_OBJECTS } from './event-outcome.ts';

/** Returns the ARNs and the counts of the objects that were denied in a batch, if any were. */
export function deniedObjectsOf(event: ParsedEvent) {
  const { name, errorCode } = event.envelope;
  const items = errorCode === undefined && LISTS_OBJECTS.includes(name) ? itemsOf(event) : undefined;
  if (items === undefined || items.denied === 0) return undefined;
  const arns = items.named.filter(({ ErrorCode }) => isDenialCode(ErrorCode)).map(({ Arn }) => Arn);
  return { arns, counts: { Count: items.denied, Of: items.total } };
}

/** Returns the decision recorded in an event. Policies are not evaluated again. */
export function explainDecision(event: ParsedEvent): DecisionExplanation {
  const { envelope, body } = event;
  const denied = deniedObjectsOf(event);
  const { id, requestId, time, name, account, errorCode } = envelope;
  const { arn, principalId } = body?.userIdentity ?? {};
  const error = body?.errorMessage ?? errorCode;
  const common = {
    RequestId: requestId,
    EventId: id,
    Time: time,
    Account: account,
    ...(typeof arn === 'string' && { Principal: arn }),
    ...(typeof principalId === 'string' && { PrincipalId: principalId }),
    Event: body?.eventName ?? name,
    ...(error !== undefined && { Error: error }),
    ...(denied && { DeniedObjects: denied.counts }),
  };
  const { decision } = body ?? {};
  if (denied !== undefined && (decision === undefined || !('missing' in decision)))
    return {
      ...common,
      Outcome: 'fixed',
      ...(denied.arns[0] && { Resource: denied.arns[0] }),
      Statements: [],
    };
  if (decision === undefined || 'omitted' in decision) return { ...common, Outcome: 'fixed', Statements: [] };
  const { statements } = decision;
  if (!('missing' in decision)) return { ...common, Outcome: 'allowed', Statements: statements };
  const { action, resource, missing } = decision;
  return {
    ...common,
    Outcome: 'refused',
    Action: action,
    Resource: resource,
    ...(missing[0] !== undefined && { Missing: missing[0] }),
    Statements: statements,
  };
}

/** Returns the request id in an error message, or else the text itself. Only some clients print the id. */
export const requestIdIn = (text: string): string =>
  /(?<!extended )request ?id[:>] ?([0-9a-f-]{36})/i.exec(text)?.[1] ?? text.trim();

/**
 * Returns a test of whether `printed` refers to an event. It can be the event's id, its request id, its
 * caller as `user/NAME` or `role/NAME`, or all or part of the error that a client has printed, possibly with
 * line breaks. An empty text matches every event.
 */
export function matchPrinted(printed: string): (event: ParsedEvent) => boolean {
  const text = printed.trim().replace(/\s+/g, ' ');
  // The response to a HEAD request has no message, so the AWS CLI prints only the status and the operation.
  const head = /\(403\) when calling the (Head\w+) operation/.exec(text)?.[1];
  const caller = text.startsWith('arn:') || text.includes(' ') ? undefined : parsePerson(text);
  return (event) => {
    const { envelope, body } = event;
    if (caller?.principal !== undefined) return isPerson(caller, String(body?.userIdentity.arn));
    if (head !== undefined) return envelope.name === head;
    if (text === '' || envelope.id === text || envelope.requestId === text) return true;
    return messagesOf(event)
      .map((message) => message.replace(/\s+/g, ' '))
      .some((message) => `${text} `.includes(message) || message.includes(text));
  };
}

/**
 * Returns the error messages that the caller received. The event of a batch has none, so this rebuilds the
 * part that names the caller and the object.
 */
function messagesOf(event: ParsedEvent): readonly string[] {
  const { errorMessage, userIdentity } = event.body ?? {};
  if (errorMessage !== undefined) return [errorMessage];
  if (event.envelope.name !== 'DeleteObjects') return [];
  return (deniedObjectsOf(event)?.arns ?? []).flatMap((arn) =>
    ['s3:DeleteObject', 's3:DeleteObjectVersion'].map(
      (action) => `User: ${userIdentity?.arn} is not authorized to perform: ${action} on resource: ${arn} `,
    ),
  );
}
