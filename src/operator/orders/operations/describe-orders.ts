/** The operator's read-only operations on legal orders: DescribeOrder, ListAllOrders and ListOrderItems. */

import type { ValueOf } from '@lockholm/base/aws/operator-shapes';
import { count, flag, isoTime, listOf, oneOf, structure, text } from '@lockholm/base/aws/operator-shapes';
import { accessDenied } from '@lockholm/base/errors';
import { scanAll } from '@lockholm/platform/database/scan-all';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import { orderId } from '../checks.ts';
import type { OrderParts } from '../parts.ts';
import type { Order, OrderItem, Tally } from '../records.ts';
import { archiveName, itemName, itemTable, orderStates, orderTable, requireOrder } from '../records.ts';

/** The numbers of items with content and of withheld items (`Statements`), the content's size, and a hash. */
const tally = { Content: count, Statements: count, Bytes: count, Sha256: text };
const order = structure(
  {
    OrderId: text,
    State: oneOf(...orderStates),
    AccountId: text,
    Authority: text,
    Jurisdiction: text,
    Basis: text,
    DocumentHash: text,
    Recipient: text,
    Scope: listOf(text),
    Opened: text,
    /** The totals and the hash of the order's list of items. Absent until the order is approved. */
    List: structure(tally),
    /** The ids of the approved actions, for `lockholm custodians review`. */
    Actions: listOf(text),
    NoticeDate: text,
    Noticed: text,
    Rejection: text,
    Archive: structure({ ...tally, IsStored: flag }),
    /** The progress of the job that produces the archive. `Failure` is the reason why its last run failed. */
    BytesWritten: count,
    Failure: text,
  },
  ['List', 'NoticeDate', 'Noticed', 'Rejection', 'Archive', 'BytesWritten', 'Failure'],
);
const item = structure(
  { Name: text, Version: text, Size: count, Result: oneOf('content', 'refused', 'impossible'), Reason: text },
  ['Reason'],
);
export type OrderDescription = ValueOf<typeof order>;
export type ItemDescription = ValueOf<typeof item>;

const PAGE = 1000;

export const describeOrder = (parts: OrderParts) =>
  operatorOperation({
    name: 'DescribeOrder',
    input: structure({ OrderId: orderId }),
    output: order,
    readOnly: true,
    audit: ['OrderId'],
    run: async ({ OrderId }) => describe(parts, (await requireOrder(parts.rows, OrderId)).value),
  });

/** Lists the orders of all accounts, oldest first. */
export const listOrders = (parts: OrderParts) =>
  operatorOperation({
    name: 'ListAllOrders',
    input: structure({}),
    output: structure({ Orders: listOf(order) }),
    readOnly: true,
    audit: [],
    async run() {
      const all = await Array.fromAsync(scanAll(parts.rows, orderTable, ''), ({ value }) => value);
      all.sort((a, b) => a.opened - b.opened);
      return { Orders: await Array.fromAsync(all, (each) => describe(parts, each)) };
    },
  });

export const listOrderItems = ({ rows }: OrderParts) =>
  operatorOperation({
    name: 'ListOrderItems',
    input: structure({ OrderId: orderId, After: { ...text, pattern: '[0-9a-f/]{19}' } }, ['After']),
    output: structure({ Items: listOf(item), Next: text }, ['Next']),
    readOnly: true,
    audit: ['OrderId'],
    async run({ OrderId, After }) {
      if ((await requireOrder(rows, OrderId)).value.approved === undefined)
        throw accessDenied(`The items of order ${OrderId} are listed only after its approval.`);
      const page = await rows.scan(itemTable, `${OrderId}/`, { limit: PAGE, ...(After && { after: After }) });
      const Next = page[PAGE - 1]?.id;
      return { Items: page.map(({ value }) => describeItem(value)), ...(Next && { Next }) };
    },
  });

const describeTally = ({ content, statements, bytes }: Tally, Sha256: string) => ({
  Content: content,
  Statements: statements,
  Bytes: bytes,
  Sha256,
});

async function describe({ progressOf, archives }: OrderParts, value: Order): Promise<OrderDescription> {
  const { terms, list, noticeDue, noticed, rejection, archive } = value;
  const running = value.state === 'approved' ? progressOf(terms.id) : undefined;
  const IsStored = archive !== undefined && (await archives.has(archiveName(value)));
  return {
    OrderId: terms.id,
    State: value.state,
    AccountId: terms.account,
    Authority: terms.authority,
    Jurisdiction: terms.jurisdiction,
    Basis: terms.basis,
    DocumentHash: terms.documentHash,
    Recipient: terms.recipient,
    Scope: terms.scope,
    Opened: isoTime(value.opened),
    ...(value.approved !== undefined && { List: describeTally(list, list.hash) }),
    Actions: value.actions,
    ...(noticeDue !== undefined && { NoticeDate: isoTime(noticeDue) }),
    ...(noticed !== undefined && { Noticed: isoTime(noticed) }),
    ...(rejection !== undefined && { Rejection: rejection }),
    ...(archive && { Archive: { ...describeTally(archive, archive.sha256), IsStored } }),
    ...(running && { BytesWritten: running.bytes }),
    ...(running?.failure !== undefined && { Failure: running.failure }),
  };
}

function describeItem({ listed, failed }: OrderItem): ItemDescription {
  const statement = listed.withheld ?? failed;
  return {
    Name: itemName(listed),
    Version: listed.version,
    Size: listed.size,
    Result: statement?.kind ?? 'content',
    ...(statement && { Reason: statement.reason }),
  };
}
