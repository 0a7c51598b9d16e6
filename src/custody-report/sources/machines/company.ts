/**
 * Finds the accounts, besides the first, whose access keys `lockholm init` puts in the recovery folder, its
 * copy of the secrets that a restore needs. The custody report counts that folder as a way to act in those
 * accounts.
 */

import { accessKeyTable } from '@lockholm/platform/auth/access-keys';
import { accountTable, COMPANY } from '@lockholm/platform/auth/accounts';
import { isDamaged } from '@lockholm/platform/database/damage';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { scanAllPastDamage } from '@lockholm/platform/database/scan-all';

/**
 * Returns the ids of those accounts. The API process cannot read the folder, and settings change, so the
 * accounts are found by name: only the operator chooses those names, and they never change. An account whose
 * row is damaged is included.
 */
export async function findCompanyAccounts(rows: Rows): Promise<readonly string[]> {
  const ids = new Set<string>();
  for await (const row of scanAllPastDamage(rows, accountTable, ''))
    if (isDamaged(row) || row.value.name === COMPANY) ids.add(row.id);
  // Skip damaged access keys here, because a damaged root access key fails the report anyway.
  for await (const { value } of scanAllPastDamage(rows, accessKeyTable, ''))
    if (value?.name === COMPANY) ids.add(value.account);
  return [...ids];
}
