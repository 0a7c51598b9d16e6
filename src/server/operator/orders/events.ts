/** Builds and commits the audit events of a legal order. Their principal is `order:<id>`. */

import type { Caller } from '../../../base/aws/call.ts';
import { OPERATOR_ACCOUNT } from '../../../base/ids.ts';
import type { JsonObject } from '../../../base/text/json.ts';
import type { EncodedEvent, EventFacts } from '../../platform/audit/contract.ts';
import { lockholmEvent } from '../../platform/audit/lockholm-event.ts';
import type { RowsChange } from '../../platform/database/rows-contract.ts';
import { commitWithEvent } from '../../platform/service/server-event.ts';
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
