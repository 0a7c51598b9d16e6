/** Formats the list of what remains to be done after a theft. */

import { printable } from '../../base/text/printable.ts';
import type { TheftReport } from '../../server/custody/model/report.ts';
import { describeFinishedList } from '../../server/custody/theft/words.ts';
import { type Target, withTarget } from '../command-line.ts';
import { paragraph, wrapText } from '../text-layout.ts';

type Item = TheftReport['remaining'][number];

export function theftText({ reported, forEver, remaining }: TheftReport, width: number, target: Target) {
  const state =
    describeFinishedList(remaining) ??
    'It reads new data until these steps are done, in this order. NEW_KEY is a key that you create once the account is secured.';
  return [
    `THEFT OF SEAL AND DATA, reported on ${reported}`,
    ...paragraph(`${forEver} ${state}`, width, '  '),
    ...[...Map.groupBy(remaining, ({ account }) => account)].flatMap(([account, items]) => [
      '',
      account === '' ? '  For the operator:' : `  For the owner of account ${account}:`,
      ...itemLines(items, width, target),
    ]),
    '',
  ];
}

/** Commands are not wrapped, so that they can be copied. Items with the same steps show them once. */
const itemLines = (items: readonly Item[], width: number, target: Target): readonly string[] =>
  items.flatMap(({ name, why, steps }, index) => [
    ...wrapText(`- ${name}: ${why}`, width, '  '),
    ...(String(steps) === String(items[index + 1]?.steps) ? [] : steps).map(
      (step) => `      ${printable(withTarget(step, target))}`,
    ),
  ]);
