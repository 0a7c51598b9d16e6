/** Explains why policies allowed or refused a request, based on its audit event. */

import type { ParsedEvent } from '@lockholm/audit-verifier/log/entry';
import type { DecisionExplanation } from '@lockholm/base/aws/decision-text';
import { isPerson, parsePerson } from '@lockholm/custody-rules/person-name';

/** Returns the decision recorded in an event. Policies are not evaluated again. */
export function explainDecision({ envelope, body }: ParsedEvent): DecisionExplanation {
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
  };
  const { decision } = body ?? {};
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
  return ({ envelope, body }) => {
    if (caller?.principal !== undefined) return isPerson(caller, String(body?.userIdentity.arn));
    if (head !== undefined) return envelope.name === head;
    if (text === '' || envelope.id === text || envelope.requestId === text) return true;
    const message = body?.errorMessage?.replace(/\s+/g, ' ');
    return message !== undefined && (text.includes(message) || message.includes(text));
  };
}
