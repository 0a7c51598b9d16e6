/**
 * `lockholm orders delay` and `reject`: postpone the tenant's notice of a legal order, or reject the order.
 */

import type { Command } from 'commander';
import { withRequestOptions, writeRequest } from '../../client/approval-request.ts';
import { parseOrderArgument } from '../../client/id-arguments.ts';
import { callOperator } from '../../client/operator-client.ts';
import { addServerOptions } from '../../program/program.ts';
import { print, printJson } from '../../terminal/output.ts';

export function registerDelay(orders: Command): void {
  const command = orders
    .command('delay')
    .description('Ask the custodians to delay the tenant’s notice further')
    .argument('<order>', 'the order ID', parseOrderArgument)
    .requiredOption('--notice-on <date>', 'the new date or time of the notice, in UTC');
  addServerOptions(withRequestOptions(command)).action(async (OrderId, options) => {
    const input = { OrderId, NoticeDate: options.noticeOn };
    // With `--request`, write an approval request. Without it, make the call anyway, so that the server
    // refuses it and logs the attempt.
    if (!(await writeRequest(options.data, 'DelayOrderNotice', input, options)))
      await callOperator(options.data, 'DelayOrderNotice', input);
  });
}

export function registerReject(orders: Command): void {
  const command = orders
    .command('reject')
    .description('Reject an order, record the reason, and stop producing its archive')
    .argument('<order>', 'the order ID', parseOrderArgument)
    .requiredOption('--reason <text>', 'the reason for rejecting the order');
  addServerOptions(command).action(async (OrderId, { data, json, reason }) => {
    await callOperator(data, 'RejectOrder', { OrderId, Reason: reason });
    if (json) printJson({ OrderId });
    else print(`Order ${OrderId} is rejected.`);
  });
}
