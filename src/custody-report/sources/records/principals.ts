/**
 * Looks up the users and roles that stored policies and grants name by their unique IDs. The lookups cover
 * all accounts, even for a tenant, because the API shows an account the ARNs in its own policies and grants.
 */

import { type AccountId, accountInArn, parseAccountId } from '@lockholm/base/ids';
import { Directory } from '@lockholm/platform/auth/directory/directory';
import { principalArn, toPrincipalArns } from '@lockholm/platform/auth/directory/principal-ids';
import type { Rows } from '@lockholm/platform/database/rows-contract';

/** Both lookups reject with RowError if the row of a principal is damaged. */
export interface Principals {
  /** Returns the account of a user or role, given its unique ID. Returns undefined if it was deleted. */
  ownerOf(id: string): Promise<AccountId | undefined>;
  /** Returns a stored policy with ARNs in place of unique IDs. */
  showPolicy(stored: string): Promise<string>;
}

/** Returns the lookups for a view of the server. The operator's `rows` have all accounts. */
export const principalLookups = ({
  rows,
  principals,
}: {
  readonly rows: Rows;
  readonly principals?: Principals;
}): Principals =>
  principals ?? {
    ownerOf: async (id) => parseAccountId(accountInArn(await principalArn(new Directory(rows), id))),
    showPolicy: (stored) => toPrincipalArns(new Directory(rows), stored),
  };
