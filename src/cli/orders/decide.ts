/** The commands that decide on an order. Without `--request`, the server refuses the first two and logs the attempt. */

import type { Command } from 'commander';
import type { ExactInput, OperatorName } from '../../platform/service/operator/api.ts';
import { type RequestOptions, withRequestOptions, writeRequest } from '../custodians/request.ts';
import { parseOrderArgument } from '../id-arguments.ts';
import { callOperator } from '../operator-client.ts';
import { print, printJson } from '../output.ts';
import { addServerOptions } from '../program.ts';
import type { ServerOptions } from './show.ts';

type Options = ServerOptions & RequestOptions;

async function request<Name extends OperatorName, const Given>(
  operation: Name,
  input: ExactInput<Name, Given>,
  options: Options,
): Promise<void> {
  if (!(await writeRequest<Name, Given>(options.data, operation, input, options)))
    await callOperator<Name, Given>(options.data, operation, input);
}

export function registerProduce(orders: Command): void {
  const command = orders
    .command('produce')
    .description('ask the custodians to approve an order; lockholm custodians run then writes its archive')
    .argument('<order>', 'its id', parseOrderArgument);
  addServerOptions(withRequestOptions(command)).action((OrderId: string, options: Options) =>
    request('ProduceOrder', { OrderId }, options),
  );
}

export function registerDelay(orders: Command): void {
  const command = orders
    .command('delay')
    .description('ask the custodians to extend the delay of a notice')
    .argument('<order>', 'its id', parseOrderArgument)
    .requiredOption('--notice-on <date>', 'the new day or time, in UTC');
  addServerOptions(withRequestOptions(command)).action(
    (OrderId: string, options: Options & { readonly noticeOn: string }) =>
      request('DelayOrderNotice', { OrderId, NoticeDate: options.noticeOn }, options),
  );
}

export function registerReject(orders: Command): void {
  const command = orders
    .command('reject')
    .description('record why an order is not followed, and stop its production')
    .argument('<order>', 'its id', parseOrderArgument)
    .requiredOption('--reason <text>', 'why');
  addServerOptions(command).action(
    async (OrderId: string, { data, json, reason }: ServerOptions & { readonly reason: string }) => {
      await callOperator(data, 'RejectOrder', { OrderId, Reason: reason });
      if (json) printJson({ OrderId });
      else print(`Order ${OrderId} is rejected.`);
    },
  );
}
