/** The commands that delay the notice of an order, and reject one. */

import type { Command } from 'commander';
import { withRequestOptions, writeRequest } from '../custodians/request.ts';
import { parseOrderArgument } from '../id-arguments.ts';
import { callOperator } from '../operator-client.ts';
import { print, printJson } from '../output.ts';
import { addServerOptions } from '../program.ts';

export function registerDelay(orders: Command): void {
  const command = orders
    .command('delay')
    .description('ask the custodians to extend the delay of a notice')
    .argument('<order>', 'its id', parseOrderArgument)
    .requiredOption('--notice-on <date>', 'the new day or time, in UTC');
  addServerOptions(withRequestOptions(command)).action(async (OrderId, options) => {
    const input = { OrderId, NoticeDate: options.noticeOn };
    // Without `--request`, the server refuses the call and logs the attempt.
    if (!(await writeRequest(options.data, 'DelayOrderNotice', input, options)))
      await callOperator(options.data, 'DelayOrderNotice', input);
  });
}

export function registerReject(orders: Command): void {
  const command = orders
    .command('reject')
    .description('record why an order is not followed, and stop its production')
    .argument('<order>', 'its id', parseOrderArgument)
    .requiredOption('--reason <text>', 'why');
  addServerOptions(command).action(async (OrderId, { data, json, reason }) => {
    await callOperator(data, 'RejectOrder', { OrderId, Reason: reason });
    if (json) printJson({ OrderId });
    else print(`Order ${OrderId} is rejected.`);
  });
}
