/** `lockholm orders show`: prints a legal order and, once it is approved, the items that it covers. */

import { asWord } from '@lockholm/base/text/printable';
import type { ItemDescription, OrderDescription } from '@lockholm/operator/orders/operations/describe-orders';
import type { OperatorOutput } from '@lockholm/platform/service/operator/api';
import type { Command } from 'commander';
import { parseOrderArgument } from '../../client/id-arguments.ts';
import { callOperator } from '../../client/operator-client.ts';
import { addServerOptions, type ServerOptions } from '../../program/program.ts';
import { print, printFacts, printJson, printLines } from '../../terminal/output.ts';
import { percent, readableSize } from '../../terminal/progress.ts';

export function registerShow(orders: Command): void {
  const command = orders
    .command('show')
    .description('Show an order and, once it is approved, its items')
    .argument('<order>', 'the order ID', parseOrderArgument);
  addServerOptions(command).action(showOrder);
}

export const describeOrder = (data: string, OrderId: string) =>
  callOperator(data, 'DescribeOrder', { OrderId });

export async function showOrder(id: string, { data, json }: ServerOptions): Promise<void> {
  const order = await describeOrder(data, id);
  const { List, Archive } = order;
  if (json)
    return printJson({ ...order, ...(List && { Items: await Array.fromAsync(listItems(data, id)) }) });
  printFacts([
    ['Order', order.OrderId],
    ['State', stateText(order)],
    ['Account', order.AccountId],
    ['Authority', `${order.Authority}, under ${order.Jurisdiction} law`],
    ['Basis', order.Basis],
    ['Document', order.DocumentHash],
    ['Recipient', order.Recipient],
    ['Scope', ...order.Scope],
    ['Notice', noticeText(order)],
    ['List', ...(List ? [tallyText(List), List.Sha256] : ['not shown without approval'])],
    ['Approvals', ...order.Actions],
    ['Archive', ...(Archive ? [tallyText(Archive), Archive.Sha256] : [])],
  ]);
  if (List === undefined) return;
  print('');
  for await (const { Result, Size, Name, Version, Reason } of listItems(data, id)) {
    const version = Version === '' || Version.startsWith('null') ? '' : `  version ${Version}`;
    printLines([
      `${Result.padEnd(10)}  ${readableSize(Size).padStart(10)}  ${asWord(Name)}${version}`,
      ...(Reason === undefined ? [] : [`    ${Reason}`]),
    ]);
  }
}

async function* listItems(data: string, OrderId: string): AsyncGenerator<ItemDescription> {
  let page: OperatorOutput<'ListOrderItems'> = { Items: [] };
  do {
    page = await callOperator(data, 'ListOrderItems', { OrderId, After: page.Next });
    yield* page.Items;
  } while (page.Next !== undefined);
}

/**
 * Formats the counts of an order's items. An item whose content cannot be disclosed gets an explanatory
 * statement instead.
 */
export const tallyText = ({ Content, Bytes, Statements }: NonNullable<OrderDescription['List']>): string =>
  `${Content} with content (${readableSize(Bytes)}), ${Statements} with a statement`;

export function stateText({ State, Rejection, Failure, BytesWritten = 0, List, Archive }: OrderDescription) {
  if (Rejection !== undefined) return `rejected: ${Rejection}`;
  if (Failure !== undefined) return `failing: ${Failure}`;
  if (State === 'approved' && List)
    return `approved, ${percent(BytesWritten, List.Bytes)} of ${readableSize(List.Bytes)} written`;
  return Archive?.IsStored === false ? 'produced, archive no longer here' : State;
}

export function noticeText({ State, Actions, Noticed, NoticeDate }: OrderDescription): string {
  if (Noticed !== undefined) return `given ${Noticed}`;
  if (State === 'rejected' && Actions.length === 0) return 'none';
  return NoticeDate === undefined ? 'on approval' : `delayed until ${NoticeDate}`;
}
