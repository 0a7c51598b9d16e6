/**
 * Stops a thief's changes at their commit, once the owner has begun to secure the account:
 * docs/internals/decisions/theft.md.
 *
 * Authentication is not enough, for two reasons. A call can wait for its turn or for a row until the account
 * is secured. And a thief whom a role still admits could hide that right while the owner lists the rights.
 */

import type { Caller } from '../../../base/aws/call.ts';
import { accessDenied } from '../../../base/errors.ts';
import type { Rows } from '../database/rows-contract.ts';
import { accessKeyTable } from './access-keys.ts';
import { type Account, accountTable } from './accounts.ts';
import { unrecognized } from './signature-errors.ts';
import { accessEnded, getTheft, isRecoveryKey, stolenBefore } from './theft.ts';

/** Rejects with ServiceError if the caller may not commit. `owners` are other accounts that it acts in. */
export async function refuseShutOut(rows: Rows, caller: Caller, owners: readonly string[]): Promise<void> {
  if (caller.type === 'Operator') return;
  // Accounts are cached, but looking up one that does not exist would cost a statement for each commit.
  for (const id of caller.type === 'Anonymous' ? owners : [caller.account, ...owners]) {
    const account = (await rows.get(accountTable, id))?.value;
    if (account?.sessionsSince === undefined) continue;
    if (id === caller.account && (await hasEnded(rows, caller, account.sessionsSince))) throw unrecognized();
    if (await isReservedForOwner(rows, caller, account))
      throw accessDenied(
        `Account ${id} accepts changes only from its new access keys, until its owner has finished: lockholm account secure`,
      );
  }
}

async function hasEnded(rows: Rows, { type, session, accessKeyId }: Caller, sessionsSince: number) {
  if (session !== undefined) return session.issued * 1000 < sessionsSince;
  if (accessKeyId === undefined || (type !== 'Root' && type !== 'IAMUser')) return false;
  return (await rows.get(accessKeyTable, accessKeyId))?.value.status !== 'Active';
}

/** Whether the owner is checking the rights, and the caller does not descend from its recovery key. */
async function isReservedForOwner(rows: Rows, { operatorCredential }: Caller, account: Account) {
  const theft = await getTheft(rows);
  if (theft === undefined || Number.isFinite(accessEnded(theft, account))) return false;
  if ((account.sessionsSince ?? 0) < stolenBefore(theft)) return false;
  const origin = operatorCredential && (await rows.get(accessKeyTable, operatorCredential));
  return !(origin && origin.value.account === account.id && isRecoveryKey(theft, origin));
}
