/**
 * The ListPeople operation, which lists the people who have signed in through SSO. The account that manages
 * SSO sees all of them. Another account sees only those who created one of its long-term credentials.
 */

import type * as model from '@lockholm/base/aws/shapes/lockholm';
import type { AccountId } from '@lockholm/base/ids';
import { type PersonRow, personId, personTable } from '@lockholm/platform/auth/people';
import { type DamagedRow, isDamaged } from '@lockholm/platform/database/damage';
import type { Rows, Stored } from '@lockholm/platform/database/rows-contract';
import { getPastDamage } from '@lockholm/platform/database/scan-all';
import { noResource } from '@lockholm/platform/service/resolvers';
import { operation } from '../operation.ts';
import { findLongTermKeys } from './long-term-keys.ts';

const PAGE = 500;

/**
 * Returns one page of people. A damaged row only sets `IsIncomplete`, so that it cannot block the offboarding
 * of others.
 */
export const listPeople = operation('ListPeople', {
  on: noResource,
  accepts: 'all',
  readOnly: true,
  audit: [],
  async run({ NextToken: after }, { account }, _, { rows, live }) {
    const { signIn: Issuer, signInClient: ClientId, signInClaim: NameClaim, signInAccount } = live.current;
    const page =
      account === signInAccount
        ? await rows.scanPastDamage(personTable, '', { limit: PAGE, ...(after !== undefined && { after }) })
        : await creatorsIn(rows, account, after);
    const last = page[PAGE - 1];
    return {
      People: page.flatMap((row) => (isDamaged(row) ? [] : summaryOf(row.id, row.value))),
      ...(page.some(isDamaged) && { IsIncomplete: true }),
      ...(last && { NextToken: last.id }),
      ...(Issuer !== null && ClientId !== null && { SignIn: { Issuer, ClientId, NameClaim } }),
    };
  },
});

/**
 * Returns a page of the people who created the account's long-term credentials, directly or through other
 * credentials.
 */
async function creatorsIn(rows: Rows, account: AccountId, after = '') {
  const { keys } = await findLongTermKeys(rows, account, (key) => key.account === account);
  const ids = [...new Set(keys.flatMap(({ person }) => (person ? personId(person) : [])))]
    .filter((id) => id > after)
    .sort();
  const page: (Stored<PersonRow> | DamagedRow)[] = [];
  for (const id of ids) {
    const row = await getPastDamage(rows, personTable, id);
    if (row !== undefined && page.push(row) === PAGE) break;
  }
  return page;
}

export const summaryOf = (Id: string, row: PersonRow): model.PersonSummary => ({
  Id,
  Issuer: row.issuer,
  Subject: row.subject,
  Name: row.name,
  ...(row.formerNames && { FormerNames: row.formerNames }),
  FirstSignIn: row.firstSignIn,
  LastSignIn: row.lastSignIn,
  ...(row.removed !== undefined && { Removed: row.removed }),
});
