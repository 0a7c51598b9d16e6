import { listAccounts } from '../../auth/accounts.ts';
import type { Rows } from '../../database/rows-contract.ts';
import type { OperatorCall } from '../operator/operation.ts';
import type { ApprovedAction } from './actions.ts';

/** Gives the accounts a copy of the call's event, if the call succeeds. */
export async function copyEventTo(
  accounts: ApprovedAction['accounts'],
  { record }: OperatorCall,
  rows: Rows,
): Promise<void> {
  record.owners = accounts === 'all' ? (await listAccounts(rows)).map(({ id }) => id) : [...accounts];
}
