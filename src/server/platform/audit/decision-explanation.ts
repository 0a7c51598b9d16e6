/** Explains why policies allowed or refused a request, based on its audit event. */
import type { DecidingStatement } from '../../../base/aws/call.ts';
import { parseBody, parseEnvelope } from '../../../verify/log/entry.ts';
import type { EncodedEvent } from './contract.ts';

export interface DecisionExplanation {
  readonly RequestId: string;
  readonly EventId: string;
  readonly Time: string;
  /** The account of the caller. */
  readonly Account: string;
  /**
   * The caller's ARN. Like the other details, it is absent if the event's body, which has the personal data,
   * was erased.
   */
  readonly Principal?: string;
  readonly PrincipalId?: string;
  readonly Event: string;
  /** `fixed`: no decision is recorded, for example because a fixed rule applied. */
  readonly Outcome: 'allowed' | 'refused' | 'fixed';
  readonly Action?: string;
  readonly Resource?: string;
  /** The kind of policy that had to allow a refused request. Absent if a statement denied it. */
  readonly Missing?: string;
  readonly Statements: readonly DecidingStatement[];
  /** The error that was returned, if the request failed. */
  readonly Error?: string;
}

/** Returns the decision recorded in an event. Policies are not evaluated again. */
export function explainDecision(event: Pick<EncodedEvent, 'envelope' | 'body'>): DecisionExplanation {
  const { id, requestId, time, name, account, errorCode } = parseEnvelope(event);
  const body = parseBody(event);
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
