/**
 * Writes the audit events for the server's own actions, such as those of timers, and commits each event
 * together with the database rows that the action changed.
 */
import type { Caller } from '@lockholm/base/aws/call';
import type { Clock } from '@lockholm/base/clock';
import { randomUUID } from '@lockholm/base/crypto/random';
import { OPERATOR_ACCOUNT, type Region } from '@lockholm/base/ids';
import type { JsonObject } from '@lockholm/base/text/json';
import type { EncodedEvent, EventFacts, Journal } from '../audit/contract.ts';

export interface EventParts {
  readonly journal: Journal;
  readonly encodeEvent: (facts: EventFacts) => EncodedEvent;
  readonly clock: Clock;
  /** The Region that is recorded in these events. */
  readonly region: Region;
}

/** The event source of the operator's calls and of Lockholm's own acts. */
export const OPERATOR_EVENTS = 'lockholm';
const ITSELF = 'Lockholm';
const caller: Caller = Object.freeze({
  type: 'AWSService',
  account: OPERATOR_ACCOUNT,
  arn: OPERATOR_EVENTS,
  principalId: OPERATOR_EVENTS,
  invokedBy: ITSELF,
});

/** Encodes an event whose caller is Lockholm itself. `facts` MUST NOT contain plaintext, keys or tokens. */
export function encodeServerEvent(
  { encodeEvent, clock, region }: EventParts,
  name: string,
  facts: JsonObject,
  resources: readonly string[] = [],
  account = OPERATOR_ACCOUNT,
): EncodedEvent {
  const id = randomUUID();
  return encodeEvent({
    id,
    requestId: id,
    time: clock.now(),
    type: 'LockholmEvent',
    source: OPERATOR_EVENTS,
    name,
    account,
    region,
    readOnly: false,
    caller,
    sourceIp: ITSELF,
    userAgent: ITSELF,
    resources,
    uses: [],
    requestParameters: null,
    responseElements: null,
    additionalEventData: facts,
  });
}

/**
 * Calls `commit`, which must write the rows and the event in one transaction, and resolves when the audit log
 * has the event.
 */
export async function commitWithEvent(
  { journal }: EventParts,
  event: EncodedEvent,
  commit: (event: EncodedEvent) => Promise<unknown>,
): Promise<void> {
  await commit(event);
  await journal.append(event);
}
