/**
 * Describes the calls that a rollback (a restore to an earlier time) undoes, so that the operator can repeat
 * the revocations among them.
 */

import { OPERATOR_ACCOUNT } from '../../../../base/ids.ts';
import type { JsonObject } from '../../../../base/text/json.ts';
import { type Envelope, parseBody, parseEnvelope } from '../../../../verify/log/entry.ts';
import type { EncodedEvent } from '../../../platform/audit/contract.ts';

/** One line of `later-calls.jsonl`. */
export interface LaterCall extends Pick<Envelope, 'account' | 'time' | 'name' | 'resources'> {
  readonly parameters?: JsonObject | undefined;
}

/**
 * Converts an audit event to a `LaterCall`. Returns undefined for reads, failed calls, and the server's
 * events about itself.
 */
export function toLaterCall(event: Pick<EncodedEvent, 'envelope' | 'body'>): LaterCall | undefined {
  const { readOnly, errorCode, account, time, name, resources } = parseEnvelope(event);
  if (readOnly || errorCode !== undefined) return undefined;
  const body = parseBody(event);
  if (account === OPERATOR_ACCOUNT && body?.userIdentity.type === 'AWSService') return undefined;
  // The envelope (the part of an event without personal data) names only KMS keys. Users, roles and buckets
  // are in the body.
  return {
    account,
    time,
    name,
    resources: body?.resources ?? resources,
    parameters: body?.requestParameters,
  };
}
