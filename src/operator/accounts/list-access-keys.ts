import {
  accessKeyId,
  accountId,
  isoTime,
  listOf,
  oneOf,
  structure,
  text,
} from '@lockholm/base/aws/operator-shapes';
import { assertDefined, parseAccountId } from '@lockholm/base/ids';
import { accessKeyTable } from '@lockholm/platform/auth/access-keys';
import { getAccount } from '@lockholm/platform/auth/accounts';
import { accessKeysOf } from '@lockholm/platform/auth/damaged-owners';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { scanAll } from '@lockholm/platform/database/scan-all';
import { noSuchAccount } from '@lockholm/platform/service/operator/not-found';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import type { OperatorParts } from '../parts.ts';

const listed = structure(
  {
    AccessKeyId: accessKeyId,
    AccountId: accountId,
    Status: oneOf('Active', 'Inactive'),
    Created: text,
    /** Absent until the key is named. */
    Name: text,
  },
  ['Name'],
);

const output = structure({ AccessKeys: listOf(listed) });

/**
 * Lists access keys by account, then by age. Secrets cannot be listed, because only the engine can decrypt
 * them.
 */
export const listAccessKeys = ({ rows }: OperatorParts) =>
  operatorOperation({
    name: 'ListAccessKeys',
    // Without an account, the keys of all accounts are listed.
    input: structure({ AccountId: accountId }, ['AccountId']),
    output,
    readOnly: true,
    audit: ['AccountId'],
    async run({ AccountId }) {
      if (AccountId !== undefined) await requireAccount(rows, AccountId);
      const keys = await Array.fromAsync(
        AccountId === undefined ? scanAll(rows, accessKeyTable, '') : accessKeysOf(rows, AccountId),
      );
      keys.sort(
        (a, b) => a.value.account.localeCompare(b.value.account) || a.value.created - b.value.created,
      );
      return {
        AccessKeys: keys.map(({ id, value }) => ({
          AccessKeyId: id,
          AccountId: value.account,
          Status: value.status,
          Created: isoTime(value.created),
          ...(value.name !== undefined && { Name: value.name }),
        })),
      };
    },
  });

async function requireAccount(rows: Rows, id: string): Promise<void> {
  const account = await getAccount(rows, assertDefined(parseAccountId(id), 'account id'));
  if (account === undefined) throw noSuchAccount(id);
}
