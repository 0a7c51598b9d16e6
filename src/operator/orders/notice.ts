/**
 * Notifies a tenant of a legal order, and publishes the order's approvals and reads in the tenant's audit
 * log.
 */

import { isoTime } from '@lockholm/base/aws/operator-shapes';
import { assertDefined, rootArn } from '@lockholm/base/ids';
import { retryConflicts } from '@lockholm/platform/database/conflict';
import type { Rows, RowsChange } from '@lockholm/platform/database/rows-contract';
import { joinChanges } from '@lockholm/platform/database/table';
import { actionTable } from '@lockholm/platform/service/custodians/actions';
import {
  disclosedPrefix,
  disclosedTable,
  noticeTable,
  resourcesName,
  serviceKeyName,
} from '@lockholm/platform/service/custodians/notices';
import { commitOrder, orderEvent } from './events.ts';
import type { OrderParts } from './parts.ts';
import type { ListedItem, Order, OrderItem } from './records.ts';
import { itemName, itemsOf, itemTable, orderTable, requireOrder } from './records.ts';

/**
 * Notifies the tenant if that is due at `now`. Each step is idempotent, so running the function again after a
 * crash completes the notification.
 */
export async function giveNotice(parts: OrderParts, id: string, now: number, signal: AbortSignal) {
  const order = await retryConflicts(() => announce(parts, id, now));
  if (order.noticed === undefined) return;
  for (const action of order.actions) await retryConflicts(() => publishAction(parts, order, action));
  for await (const { id: item, value } of itemsOf(parts.rows, id)) {
    signal.throwIfAborted();
    if (value.read && !value.isPublished) await recordRead(parts, id, item, value.read);
  }
}

async function announce(parts: OrderParts, id: string, now: number): Promise<Order> {
  const stored = await requireOrder(parts.rows, id);
  const { terms, approved, noticed, noticeDue = 0, state, archive } = stored.value;
  if (approved === undefined || noticed !== undefined || noticeDue > now) return stored.value;
  const order = { ...stored.value, noticed: now };
  const change = joinChanges(
    orderTable.update(stored, order),
    noticeTable.insert(`${terms.account}/${id}`, { ...terms, approved, noticed: now }),
  );
  const details = { ...terms, approved: isoTime(approved), state, ...(archive && { archive }) };
  const resources = [rootArn(terms.account)];
  await commitOrder(parts, change, orderEvent(parts, order, 'OrderNotice', details, { resources }));
  return order;
}

/** Shows the tenant an approval that was hidden from it, with its signatures and its review. */
async function publishAction(parts: OrderParts, order: Order, id: string): Promise<void> {
  const stored = assertDefined(await parts.rows.get(actionTable, id), 'approved action');
  const { statement, signatures, approvers, review, accounts } = stored.value;
  if (accounts.length > 0) return;
  const change = actionTable.update(stored, { ...stored.value, accounts: [order.terms.account] });
  const details = { approval: { statement, signatures, approvers }, ...(review && { review }) };
  await commitOrder(parts, change, orderEvent(parts, order, 'OrderApproval', details));
}

/**
 * Records in the audit log that an item was read. The commit requires that the order is unchanged, so a
 * concurrent notice either finds the unpublished read or causes it to be published here.
 */
export const recordRead = (parts: OrderParts, id: string, item: string, read: Required<OrderItem>['read']) =>
  retryConflicts(async () => {
    const order = await requireOrder(parts.rows, id);
    const stored = assertDefined(await parts.rows.get(itemTable, item), 'item');
    const { listed } = stored.value;
    const isPublished = order.value.noticed !== undefined;
    const change = joinChanges(
      orderTable.expect(order),
      itemTable.update(stored, { ...stored.value, read, isPublished }),
      isPublished ? await custodyRows(parts.rows, order.value, listed, read.keys) : [],
    );
    const details = {
      item: itemName(listed),
      version: listed.version,
      ...(read.assumed ? { assumed: true } : { readAt: isoTime(read.time) }),
    };
    const resources = [...(listed.ciphertext ? [] : [itemName(listed)]), ...read.keys];
    await commitOrder(
      parts,
      change,
      orderEvent(parts, order.value, 'OrderItemDisclosed', details, { resources }),
    );
  });

/**
 * Returns the inserts for the rows that let the custody report find this disclosure, unless they already
 * exist.
 */
function custodyRows(rows: Rows, { terms }: Order, item: ListedItem, keys: readonly string[]) {
  const { id, account, authority, jurisdiction } = terms;
  const names = new Set([itemName(item), item.resource, ...keys]);
  if (keys.length === 0) names.add(serviceKeyName(account));
  if (!item.resource.startsWith('arn:aws:s3:') && !item.ciphertext) names.add(resourcesName(account));
  return Array.fromAsync(names, async (name): Promise<RowsChange> => {
    const row = disclosedPrefix(name) + id;
    const exists = (await rows.get(disclosedTable, row)) !== undefined;
    return exists ? {} : disclosedTable.insert(row, { id, account, authority, jurisdiction });
  });
}
