import { accountId, isoTime, listOf, structure, text } from '@lockholm/base/aws/operator-shapes';
import { accountTable } from '@lockholm/platform/auth/accounts';
import { scanAllPastDamage } from '@lockholm/platform/database/scan-all';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import type { OperatorParts } from '../parts.ts';

/** Lists all accounts in one response, without paging. */
export const listAccounts = ({ rows }: OperatorParts) =>
  operatorOperation({
    name: 'ListAccounts',
    input: structure({}),
    /** `SuspendedSince` is present while the operator keeps the account suspended. */
    output: structure({
      Accounts: listOf(
        structure({ AccountId: accountId, Name: text, Created: text, SuspendedSince: text }, [
          'SuspendedSince',
        ]),
      ),
    }),
    readOnly: true,
    audit: [],
    async run() {
      const accounts = await Array.fromAsync(scanAllPastDamage(rows, accountTable, ''));
      return {
        Accounts: accounts.map(({ id, value }) => ({
          AccountId: id,
          Name: value?.name ?? '(damaged)',
          Created: isoTime(value?.created ?? 0),
          ...(value?.suspendedSince !== undefined && { SuspendedSince: isoTime(value.suspendedSince) }),
        })),
      };
    },
  });
