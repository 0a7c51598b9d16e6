/** Formats the custody report's list of steps that remain after the seal and the data were stolen. */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { FIRST_ACCOUNT } from '@lockholm/base/ids';
import { printable, unpadded } from '@lockholm/base/text/printable';
import { paragraph, wrapText } from '@lockholm/base/text/text-layout';
import { describeFinishedList } from '@lockholm/custody-report/present/terminal';
import type { TheftReport } from '@lockholm/custody-report/report-format';
import { USE_RECOVERY_CREDENTIALS } from '../../client/api-profile.ts';
import { type Target, withTarget } from '../../client/command-line.ts';
import { isTenant } from '../../client/custody-connection.ts';
import { quoteForShell } from '../../terminal/output.ts';

type Item = TheftReport['remaining'][number];

export function theftText({ reported, permanently, remaining }: TheftReport, width: number, target: Target) {
  const state =
    describeFinishedList(remaining) ??
    'It reads new data until these steps are done, in this order. NEW_KEY is a key that you create once the account is secured.';
  return [
    `THEFT OF SEAL AND DATA, reported on ${reported}`,
    ...paragraph(`${permanently} ${state}`, width, '  '),
    ...[...Map.groupBy(remaining, ({ account }) => account)].flatMap(([account, items]) => [
      '',
      ...groupLines(account, items, width, target),
    ]),
    '',
  ];
}

/**
 * Formats the steps of one account. The operator sees every account's steps, but has credentials only for the
 * first account, so commands for the other accounts get a placeholder profile.
 */
function groupLines(
  account: string,
  items: readonly Item[],
  width: number,
  target: Target,
): readonly string[] {
  const { data } = target;
  const heading = account === '' ? '  For the operator' : `  For the owner of account ${account}`;
  if (data === undefined || isTenant({ ...target, data }))
    return [`${heading}:`, ...itemLines(items, width, target)];
  if (account === '') return [`${heading}:`, ...itemLines(items.map(withDataFolder(data)), width, target)];
  if (account !== FIRST_ACCOUNT)
    return [`${heading}, whose profile is PROFILE:`, ...itemLines(items, width, { profile: 'PROFILE' })];
  const hasCredentials = process.env.AWS_SHARED_CREDENTIALS_FILE || existsSync(join(data, 'credentials'));
  const credentials = [
    '  - Its root access key is not in the data folder. If lockholm init moved it, first run:',
    `      ${USE_RECOVERY_CREDENTIALS}`,
  ];
  return [`${heading}:`, ...(hasCredentials ? [] : credentials), ...itemLines(items, width, target)];
}

const withDataFolder =
  (data: string) =>
  (item: Item): Item => ({
    ...item,
    steps: item.steps.map((step) => step.replaceAll('DATA_FOLDER', () => quoteForShell(data))),
  });

/**
 * Formats the items with their commands, which are not wrapped, so that they can be copied. Consecutive items
 * with the same commands show them once.
 */
const itemLines = (items: readonly Item[], width: number, target: Target): readonly string[] =>
  items.flatMap(({ name, why, steps }, index) => [
    ...wrapText(unpadded(`- ${name}: ${why}`), width, '  '),
    ...(String(steps) === String(items[index + 1]?.steps) ? [] : steps).map(
      (step) => `      ${printable(withTarget(step, target))}`,
    ),
  ]);
