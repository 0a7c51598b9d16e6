/** Builds the audit event of an API call from the state that the request pipeline has collected. */

import type { CallRecord } from '@lockholm/base/aws/call';
import { newUuid } from '@lockholm/base/crypto/random-uuid';
import type { ServiceError } from '@lockholm/base/errors';
import { accountInArn } from '@lockholm/base/ids';
import type { EventFacts } from '../audit/contract.ts';
import { OPERATOR_SERVICE } from '../auth/authorizer.ts';
import type { PipelineCall } from './call.ts';

/**
 * Returns the contents of a call's audit event. With `error`, the event records a failure. `code` is the
 * error's code as the client receives it.
 */
export function eventFacts(call: PipelineCall, error?: ServiceError, code?: string): EventFacts {
  const { service, operation } = call.bound;
  const { record } = call;
  const facts = {
    // If a commit was started, its success event may be stored despite the error, so the failure gets a new
    // id.
    id: error !== undefined && call.commitBegun ? newUuid(call.time) : call.eventId,
    requestId: call.requestId,
    time: call.time,
    type: service.name === OPERATOR_SERVICE ? ('LockholmEvent' as const) : ('AwsApiCall' as const),
    source: service.eventSource,
    name: operation.name,
    account: call.account,
    owners: ownersOf(call, error),
    region: call.region,
    readOnly: operation.readOnly,
    caller: call.caller,
    sourceIp: call.sourceIp,
    userAgent: call.userAgent,
    resources: record.resources,
    uses: record.uses,
    decision: decisionOf(record, error),
    requestParameters:
      call.input === undefined ? null : operation.audit(operation.modelled?.(call.input) ?? call.input),
    responseElements: error === undefined ? record.responseElements : null,
    // CloudTrail marks the use of a presigned URL in this way.
    additionalEventData:
      call.signature?.type === 'REST-QUERY-STRING'
        ? { ...record.additionalEventData, AuthenticationMethod: 'QueryString' }
        : record.additionalEventData,
  };
  if (error === undefined) return facts;
  const errorCode = code ?? error.code;
  if (record.completedPart !== undefined) {
    const additionalEventData = { ...facts.additionalEventData, stoppedBy: errorCode };
    return { ...facts, responseElements: record.completedPart, additionalEventData };
  }
  const { wireMessage } = error;
  return { ...facts, errorCode, ...(wireMessage === undefined ? {} : { errorMessage: wireMessage }) };
}

/**
 * Returns the other accounts that get a copy of the event. An operator's change is logged in each affected
 * account.
 */
function ownersOf({ bound, record, account }: PipelineCall, error?: ServiceError): readonly string[] {
  if (bound.service.name !== OPERATOR_SERVICE) return record.owners;
  if (error !== undefined || bound.operation.readOnly) return [];
  const accounts = new Set([...record.owners, ...record.resources.map(accountInArn)]);
  return [...accounts].filter((owner) => owner !== '' && owner !== account);
}

function decisionOf(record: CallRecord, error?: ServiceError): EventFacts['decision'] {
  const { allowedBy, refusal } = record;
  if (refusal !== undefined && error !== undefined) return refusal;
  // A call that succeeds has a refusal only if some of its objects were refused.
  if (refusal !== undefined && record.additionalEventData?.refused) return { ...refusal, allowedBy };
  return allowedBy.length === 0 ? undefined : { statements: allowedBy };
}
