/** Tells the operator's own accounts from those of other tenants. */

import { FIRST_ACCOUNT } from '@lockholm/base/ids';
import { accountAliases } from '@lockholm/custody-rules/names';
import { accountTable, COMPANY } from '@lockholm/platform/auth/accounts';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { scanAllPastDamage } from '@lockholm/platform/database/scan-all';
import type { Settings } from '@lockholm/settings/settings';

/**
 * Whether the account is the operator's own: one that is declared with `--self-hosted`, the company's account
 * from `lockholm init`, or the first account unless `--self-hosted no` has declared it to be a customer's.
 */
export function isOperatorAccountNamed(
  facts: Settings['facts'],
  id: string,
  name: string | undefined,
): boolean {
  if (id === FIRST_ACCOUNT) return !facts.some(({ fact }) => fact === 'hosted');
  const aliases = accountAliases(id, name);
  return (
    name === COMPANY ||
    facts.some(({ fact, about }) => fact === 'selfhosted' && aliases.includes(about.account ?? ''))
  );
}

/** Like `isOperatorAccountNamed`, but reads the account's name. */
export const isOperatorAccount = async (rows: Rows, facts: Settings['facts'], id: string): Promise<boolean> =>
  isOperatorAccountNamed(facts, id, (await rows.get(accountTable, id))?.value.name);

/** Whether the server has an account that is not the operator's own. One whose row is damaged counts. */
export async function hasTenants(rows: Rows, facts: Settings['facts']): Promise<boolean> {
  for await (const { id, value } of scanAllPastDamage(rows, accountTable, ''))
    if (value === undefined || !isOperatorAccountNamed(facts, id, value.name)) return true;
  return false;
}
