import type { ApprovedAction } from '@lockholm/audit-verifier/approvals/actions';
import { parseAccountId } from '@lockholm/base/ids';
import { accountTable, listAccountIds } from '../../auth/accounts.ts';
import type { Rows, RowsChange } from '../../database/rows-contract.ts';
import { joinChanges } from '../../database/table.ts';
import type { OperatorCall } from '../operator/operation.ts';

/**
 * Adds the audit event of an operator's call to the audit logs of these accounts, if the call succeeds. For
 * `all`, returns conditions that make the commit conflict if an account was created meanwhile, because that
 * account would get no copy.
 */
export async function copyEventTo(
  accounts: ApprovedAction['accounts'],
  { record }: OperatorCall,
  rows: Rows,
): Promise<RowsChange> {
  const owners = accounts === 'all' ? await listAccountIds(rows) : [...accounts];
  record.owners = owners.flatMap((id) => parseAccountId(id) ?? []);
  if (accounts !== 'all') return {};
  // Require that no account exists before, between or after the known ids, which are sorted.
  return joinChanges(
    [...owners, undefined].map((before, i) =>
      accountTable.expectEmpty({ prefix: '', after: owners[i - 1], before }),
    ),
  );
}
