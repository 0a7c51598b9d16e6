/**
 * Determines which account a damaged database row belongs to, so that damage in one account does not block
 * the others.
 *
 * The ids of users, roles and access keys do not contain their account, and the content of a damaged row
 * cannot be trusted. These functions therefore find the owner from intact rows that refer to the id.
 */
import type { Rows, Stored } from '../database/rows-contract.ts';
import { scanAll, scanConcerning, scanSkippingDamage } from '../database/scan-all.ts';
import { type AccessKey, accessKeyTable } from './access-keys.ts';
import { nameTable } from './directory/directory.ts';
import { entityTable, idPrefixes } from './directory/entity.ts';

/**
 * Returns whether the account's name index refers to the IAM user or role with this id. Rejects with RowError
 * if an entry of that index is damaged.
 */
export async function ownsEntity(rows: Rows, account: string, id: string): Promise<boolean> {
  for await (const { value } of scanAll(rows, nameTable, `${account}/`)) if (value.id === id) return true;
  return false;
}

/**
 * Returns the account of the user who has this access key. No row lists the keys of a root user, so for those
 * it returns undefined, and the key may be any account's.
 */
export async function findUserKeyAccount(rows: Rows, accessKeyId: string): Promise<string | undefined> {
  for await (const { value } of scanSkippingDamage(rows, entityTable('user'), idPrefixes.user))
    if (value.accessKeys.includes(accessKeyId)) return value.account;
  return undefined;
}

/**
 * Yields the access keys of an account. Rejects with RowError if a key's row is damaged and may belong to
 * this account.
 */
export async function* accessKeysOf(rows: Rows, account: string): AsyncGenerator<Stored<AccessKey>> {
  const mayBeOwn = async (id: string) => ((await findUserKeyAccount(rows, id)) ?? account) === account;
  for await (const key of scanConcerning(rows, accessKeyTable, '', mayBeOwn))
    if (key.value.account === account) yield key;
}
