/** `lockholm orders report`: counts legal orders by jurisdiction and outcome, for a transparency report. */

import { parseIsoDate } from '@lockholm/base/clock';
import type { OrderDescription } from '@lockholm/operator/orders/operations/describe-orders';
import { type Command, InvalidArgumentError } from 'commander';
import { addServerOptions } from '../../program/program.ts';
import { printJson, printNotice, printTable } from '../../terminal/output.ts';
import { listOrders } from './list.ts';

const labels = {
  Received: 'orders received',
  Pending: '  not yet answered',
  Rejected: '  rejected',
  Full: '  all content disclosed',
  Partial: '  some content disclosed',
  NoContent: '  answered without content',
  Accounts: 'accounts named',
  Items: 'items disclosed',
  Delayed: 'notices delayed',
  StillDelayed: '  not yet given',
} as const;
type Figure = keyof typeof labels;

export function registerReport(orders: Command): void {
  const command = orders
    .command('report')
    .description('Count the orders by jurisdiction and outcome, for a transparency report')
    .option('--from <day>', 'count only orders opened on or after this date (UTC)', parseDay)
    .option('--to <day>', 'count only orders opened on or before this date (UTC)', parseDay);
  addServerOptions(command).action(async ({ data, json, from, to }) => {
    const all = (await listOrders(data)).Orders.filter(
      ({ Opened }) => Opened >= (from ?? '') && Opened.slice(0, 10) <= (to ?? '9999'),
    );
    if (all.length === 0 && (from ?? to) !== undefined)
      printNotice(`No order was opened from ${from ?? 'the first day'} through ${to ?? 'today'}, in UTC.`);
    const ByJurisdiction = [...Map.groupBy(all, ({ Jurisdiction }) => Jurisdiction)].map(
      ([Jurisdiction, some]) => ({
        Jurisdiction,
        ...countOrders(some),
      }),
    );
    const Total = countOrders(all);
    const row = (figure: Figure) => [
      labels[figure],
      ...[Total, ...ByJurisdiction].map((each) => String(each[figure])),
    ];
    if (json) printJson({ Total, ByJurisdiction });
    else
      printTable(
        ['', 'TOTAL', ...ByJurisdiction.map(({ Jurisdiction }) => Jurisdiction)],
        (Object.keys(labels) as Figure[]).map(row),
      );
    if (all.some(({ NoticeDate, Noticed }) => NoticeDate && !Noticed))
      printNotice(
        'The counts include orders that are kept from their tenants. Ask counsel before you publish them.',
      );
  });
}

function parseDay(text: string): string {
  if (text.includes('T') || parseIsoDate(text) === undefined)
    throw new InvalidArgumentError('Write a day as 2027-03-01.');
  return text;
}

function outcomeOf({ State, Archive }: OrderDescription): Figure {
  if (Archive === undefined) return State === 'rejected' ? 'Rejected' : 'Pending';
  if (Archive.Content === 0) return 'NoContent';
  return Archive.Statements === 0 ? 'Full' : 'Partial';
}

function countOrders(orders: readonly OrderDescription[]): Record<Figure, number> {
  const delayed = orders.filter(({ NoticeDate, Actions }) => NoticeDate && Actions.length > 0);
  const counts = {
    Received: orders.length,
    Pending: 0,
    Rejected: 0,
    Full: 0,
    Partial: 0,
    NoContent: 0,
    Accounts: new Set(orders.map(({ AccountId }) => AccountId)).size,
    Items: orders.reduce((sum, { Archive }) => sum + (Archive?.Content ?? 0), 0),
    Delayed: delayed.length,
    StillDelayed: delayed.filter(({ Noticed }) => !Noticed).length,
  };
  for (const order of orders) counts[outcomeOf(order)] += 1;
  return counts;
}
