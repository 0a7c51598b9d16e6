/** `lockholm orders list`: lists the legal orders that the operator has recorded. */

import type { Command } from 'commander';
import { callOperator } from '../../client/operator-client.ts';
import { addServerOptions } from '../../program/program.ts';
import { print, printJson, printTable } from '../../terminal/output.ts';
import { noticeText } from './show.ts';

export const listOrders = (data: string) => callOperator(data, 'ListAllOrders', {});

export function registerList(orders: Command): void {
  const command = orders.command('list').description('List all orders, oldest first');
  addServerOptions(command).action(async ({ data, json }) => {
    const { Orders } = await listOrders(data);
    if (json) return printJson({ Orders });
    if (Orders.length === 0) return print('No order is on record.');
    printTable(
      ['ORDER', 'OPENED', 'ACCOUNT', 'STATE', 'NOTICE', 'AUTHORITY'],
      Orders.map((each) => [
        each.OrderId,
        each.Opened.slice(0, 10),
        each.AccountId,
        each.State,
        noticeText(each),
        each.Authority,
      ]),
    );
  });
}
