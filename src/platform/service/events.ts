/**
 * Writes the audit events for changes that a service makes on its own, such as rotating or destroying a key.
 * They have the form of CloudTrail's service events.
 */

import type { Caller } from '@lockholm/base/aws/call';
import { INTERNAL_ADDRESS } from '@lockholm/base/aws/source-address';
import type { Clock } from '@lockholm/base/clock';
import { randomUUID } from '@lockholm/base/crypto/random';
import type { AccountId, AccountRegion } from '@lockholm/base/ids';
import type { JsonObject } from '@lockholm/base/text/json';
import type { Ledger } from '../api/ledger.ts';
import type { EncodedEvent, EventFacts, Journal } from '../audit/contract.ts';
import type { Rows, RowsChange } from '../database/rows-contract.ts';

const callerOf = (source: string, account: AccountId): Caller => ({
  type: 'AWSService',
  account,
  arn: source,
  principalId: source,
  invokedBy: INTERNAL_ADDRESS,
});

export interface ServiceEventParts {
  readonly encodeEvent: (facts: EventFacts) => EncodedEvent;
  readonly rows: Rows;
  readonly ledger?: Pick<Ledger, 'commit'>;
  readonly journal: Journal;
  readonly clock: Clock;
}

interface EventStart {
  readonly eventId: string;
  /** Milliseconds since the epoch. */
  readonly time: number;
}

export interface ServiceEvent<Name extends string> extends EventStart, AccountRegion {
  readonly name: Name;
  readonly resources: readonly string[];
  readonly additionalEventData: JsonObject;
  /**
   * Set this if a tenant's call caused the change. The change is then refused if the account is at its
   * storage limit.
   */
  readonly isRequested?: true;
}

/** Records a service's own events. `begin` assigns an event's id and time. */
export interface EventsOf<Name extends string> {
  begin(): EventStart;
  /** Makes the change and its audit event durable together, as a call's `commit` does. */
  commit(change: RowsChange, event: ServiceEvent<Name>): Promise<void>;
}

/**
 * Returns a service's event recorder. `commit` stores a change and its event atomically, then appends the
 * event to the audit log.
 */
export function serviceEvents(
  source: string,
  { encodeEvent, rows, ledger, journal, clock }: ServiceEventParts,
): EventsOf<string> {
  return {
    begin: () => ({ eventId: randomUUID(), time: clock.now() }),
    async commit(
      change,
      { eventId, time, account, region, name, resources, additionalEventData, isRequested },
    ) {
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
        sourceIp: INTERNAL_ADDRESS,
        userAgent: INTERNAL_ADDRESS,
        resources,
        uses: [],
        requestParameters: null,
        responseElements: null,
        additionalEventData,
      });
      if (isRequested && ledger) await ledger.commit({ ...change, event }, 'refused');
      else await rows.commit({ ...change, event });
      await journal.append(event);
    },
  };
}
