/**
 * `lockholm audit operator`: shows a tenant the server's multi-party approval rules, and the operator actions
 * and legal orders that concern the tenant's account.
 */

import * as model from '@lockholm/base/aws/shapes/lockholm';
import { rulesText } from '@lockholm/operator/custodians/descriptions';
import type { Command } from 'commander';
import { ApiClient } from '../../client/api-client.ts';
import { addProfileOptions } from '../../client/api-profile.ts';
import { addServerOptions } from '../../program/program.ts';
import { FOR_PROVIDERS } from '../../terminal/help-layout.ts';
import { printJson, printLines } from '../../terminal/output.ts';

export function registerOperator(audit: Command): void {
  const command = audit
    .command('operator')
    .helpGroup(FOR_PROVIDERS)
    .summary('Show the operator’s approved actions on your account')
    .description(
      'Show the operator’s approved actions on your account. This also shows the custodians’ rules and any legal orders. Run this command as a tenant.',
    );
  addServerOptions(addProfileOptions(command)).action(async (options) => {
    const client = await ApiClient.open(options);
    const Rules = JSON.parse((await client.call(model, 'GetCustodianRules', {})).Rules ?? 'null');
    const Actions = (await allPages((input) => client.call(model, 'ListOperatorActions', input))).flatMap(
      (page) => page.Actions,
    );
    const Orders = (await allPages((input) => client.call(model, 'ListOrders', input))).flatMap(
      (page) => page.Orders,
    );
    if (options.json) return printJson({ Rules, Actions, Orders });
    printLines([
      ...(Rules === null
        ? ['This server has no custodians: its staff need no approvals.']
        : rulesText(Rules)),
      ...Actions.flatMap(actionLines),
      ...(Orders.length === 0
        ? ['', 'You have had no notice of a legal order.']
        : Orders.flatMap(orderLines)),
    ]);
  });
}

async function allPages<Page extends Pick<model.ListOrdersResponse, 'NextToken'>>(
  read: (input: model.ListOrdersRequest) => Promise<Page>,
): Promise<readonly Page[]> {
  const pages = [await read({})];
  // The loop also visits the pages that it appends.
  for (const { NextToken } of pages) if (NextToken !== undefined) pages.push(await read({ NextToken }));
  return pages;
}

const isoTime = (time: number): string => new Date(time).toISOString();

const actionLines = ({ Review, ...action }: model.OperatorAction): readonly string[] => [
  '',
  `${isoTime(action.Time)}  ${action.Operation}  ${action.Id}`,
  ...action.Effects.map((effect) => `  ${effect}`),
  `  Requested by ${action.Requester}: ${action.Reason}`,
  `  Approved by ${action.Approvers.join(', ')}`,
  `  Review: ${action.ReviewStatus}${Review ? `, by ${Review.By.Name}: ${Review.Note}` : ''}`,
];

const orderLines = (order: model.Order): readonly string[] => [
  '',
  `${isoTime(order.Approved)}  Legal order  ${order.Id}`,
  `  From ${order.Authority} (${order.Jurisdiction}), under ${order.Basis}`,
  `  Scope: ${[...order.Scope, ...(order.Ciphertexts > 0 ? [`${order.Ciphertexts} ciphertexts`] : [])].join(', ')}`,
  `  Notice given ${isoTime(order.Noticed)}`,
];
