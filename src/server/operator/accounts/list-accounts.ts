import { accountId, isoTime, listOf, structure, text } from '../../../base/aws/operator-shapes.ts';
import { listAccounts as allAccounts } from '../../platform/auth/accounts.ts';
import { operatorOperation } from '../../platform/service/operator/operation.ts';
import type { OperatorParts } from '../parts.ts';

/** Lists all accounts in one response, without paging. */
export const listAccounts = ({ rows }: OperatorParts) =>
  operatorOperation({
    name: 'ListAccounts',
    input: structure({}),
    output: structure({ Accounts: listOf(structure({ AccountId: accountId, Name: text, Created: text })) }),
    readOnly: true,
    audit: [],
    async run() {
      const accounts = await allAccounts(rows);
      return {
        Accounts: accounts.map(({ id, name, created }) => ({
          AccountId: id,
          Name: name,
          Created: isoTime(created),
        })),
      };
    },
  });
