/**
 * Changes that KMS, CloudHSM and S3 make without a request (create, rotate, destroy keys), journalled as service
 * events of CloudTrail.
 */
import { randomUUID } from 'node:crypto';
import type { Caller } from '../../core/call.ts';
import type { Clock } from '../../core/clock.ts';
import type { AccountId } from '../../core/ids.ts';
import type { EncodedEvent, EventFacts, Journal } from '../audit/contract.ts';
import type { Rows, RowsChange } from '../database/rows-contract.ts';
import type { ServiceEvent, ServiceEvents } from '../../services/kms/events.ts';

const KMS = 'kms.amazonaws.com';
/** CloudTrail has this instead of address and user agent for actions of AWS itself. */
const INTERNAL = 'AWS Internal';

const callerOf = (source: string, account: AccountId): Caller => ({
  type: 'AWSService',
  account,
  arn: source,
  principalId: source,
  invokedBy: INTERNAL,
});

export interface ServiceEventParts {
  readonly encodeEvent: (facts: EventFacts) => EncodedEvent;
  readonly rows: Rows;
  readonly journal: Journal;
  readonly clock: Clock;
  /** Called when the outbox row of the event may be deleted. */
  readonly journalled: (eventId: string) => void;
  /** The event source as in CloudTrail; KMS if absent. */
  readonly source?: string;
}

/** The events of a service with its own event names. */
type EventsOf<Name extends string> = Pick<ServiceEvents, 'begin'> & {
  commit(change: RowsChange, event: Omit<ServiceEvent, 'name'> & { readonly name: Name }): Promise<void>;
};

/** Returns a service's event recorder. `commit` stores a change and its event atomically, then journals the event. */
export function serviceEvents<Name extends string = ServiceEvent['name']>({
  encodeEvent,
  rows,
  journal,
  clock,
  journalled,
  source = KMS,
}: ServiceEventParts): EventsOf<Name> {
  return {
    begin: () => ({ eventId: randomUUID(), time: clock.now() }),
    async commit(change, { eventId, time, account, region, name, resources, additionalEventData }) {
      const event = encodeEvent({
        id: eventId,
        requestId: eventId,
        time,
        type: 'AwsServiceEvent',
        source,
        name,
        account,
        region,
        readOnly: false,
        caller: callerOf(source, account),
        sourceIp: INTERNAL,
        userAgent: INTERNAL,
        resources,
        uses: [],
        requestParameters: null,
        responseElements: null,
        additionalEventData,
      });
      await rows.commit({ ...change, event });
      await journal.append(event);
      for (const { id } of [event, ...(event.copies ?? [])]) journalled(id);
    },
  };
}
