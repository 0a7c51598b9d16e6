/** Builds and commits the audit events of a legal order. Their principal is `order:<id>`. */

import type { Caller } from '@lockholm/base/aws/call';
import { OPERATOR_ACCOUNT } from '@lockholm/base/ids';
import type { JsonObject } from '@lockholm/base/text/json';
import type { EncodedEvent, EventFacts } from '@lockholm/platform/audit/contract';
import { lockholmEvent } from '@lockholm/platform/audit/lockholm-event';
import type { RowsChange } from '@lockholm/platform/database/rows-contract';
import { commitWithEvent } from '@lockholm/platform/service/server-event';
import type { OrderParts } from './parts.ts';
import type { Order } from './records.ts';

export const callerOf = (order: string): Caller => ({
  type: 'Operator',
  account: OPERATOR_ACCOUNT,
  arn: `order:${order}`,
  principalId: `order:${order}`,
});

/**
 * Encodes an event for the operator's audit log, with a copy for the tenant if it has been notified of the
 * order. The event names differ from those of KMS and S3, so the views that tenants read, such as a key's
 * last use, ignore these events.
 */
export function orderEvent(
  { encodeEvent, clock, region }: OrderParts,
  { terms, noticed }: Order,
  name: `Order${string}`,
  details: JsonObject,
  more: Partial<Pick<EventFacts, 'resources'>> = {},
): EncodedEvent {
  const home = { account: OPERATOR_ACCOUNT, region };
  return encodeEvent({
    ...lockholmEvent(name, home, clock.now(), { orderId: terms.id, ...details }),
    ...more,
    caller: callerOf(terms.id),
    owners: noticed === undefined ? [] : [terms.account],
  });
}

export const commitOrder = (parts: OrderParts, change: RowsChange, event: EncodedEvent): Promise<void> =>
  commitWithEvent(parts, event, () => parts.rows.commit({ ...change, event }));
