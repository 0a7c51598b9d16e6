/**
 * Refuses a change at commit time if the caller's credential was revoked after the call was authenticated.
 *
 * A client can make that interval as long as it likes, for example by delaying the body of an upload. Each
 * commit therefore rereads the database rows that the credential depends on, and requires them to be
 * unchanged. The database checks that condition in the commit's transaction. A revocation thus stops every
 * later commit, even one that is waiting for the disk or whose node has a stale cache: the commit conflicts,
 * and its retry is refused here.
 *
 * Expiry is not checked again, so that a long upload can outlast its session or its presigned URL.
 */

import type { Caller, SessionClaims } from '@lockholm/base/aws/call';
import { accessDenied } from '@lockholm/base/errors';
import type { Rows, RowsChange } from '../database/rows-contract.ts';
import { joinChanges } from '../database/table.ts';
import { accessKeyTable } from './access-keys.ts';
import { type Account, accountTable } from './accounts.ts';
import { consoleKeyTable } from './console-sessions.ts';
import { wasDeleted } from './deleted-access-keys.ts';
import { userOrRoleTable } from './directory/entity.ts';
import { findPersonRow, isEndedByRemoval, personTable } from './people.ts';
import type { SessionKeys } from './session.ts';
import { expired, unrecognized } from './signature-errors.ts';
import { hasSessionEnded } from './signer.ts';
import { derivesFromRecoveryKey, getTheft, hasBegunSecuring, isSecured } from './theft.ts';

export interface RevocationParts {
  readonly rows: Rows;
  readonly sessionKeys: () => SessionKeys;
  /** With `--dev`, a root access key need not exist in the database. */
  readonly isDev: boolean;
}

/**
 * Returns the conditions that the caller's commit MUST include. Rejects with ServiceError if the caller may
 * not commit. `owners` are the other accounts whose resources the call uses.
 */
export async function checkCredential(
  parts: RevocationParts,
  caller: Caller,
  owners: readonly string[],
): Promise<RowsChange> {
  const { rows } = parts;
  const { session, consoleKeyRow } = caller;
  if (caller.type === 'Operator') return {};
  const unchanged = await (session ? checkSession(parts, session) : checkAccessKey(parts, caller));
  // Skip the account of an anonymous caller. It does not exist, so it is never cached, and each commit would
  // cost a database query.
  for (const id of caller.type === 'Anonymous' ? owners : [caller.account, ...owners]) {
    const account = (await rows.get(accountTable, id))?.value;
    if (account?.sessionsSince !== undefined && (await isReservedForOwner(rows, caller, account)))
      throw accessDenied(
        `Account ${id} accepts changes only from its new access keys, until its owner has finished: lockholm account secure`,
      );
  }
  return consoleKeyRow === undefined
    ? unchanged
    : joinChanges(unchanged, await checkConsoleKey(rows, consoleKeyRow));
}

async function checkAccessKey({ rows, isDev }: RevocationParts, caller: Caller): Promise<RowsChange> {
  const { type, accessKeyId, principalId } = caller;
  if (accessKeyId === undefined || (type !== 'Root' && type !== 'IAMUser')) return {};
  const key = await rows.get(accessKeyTable, accessKeyId);
  if (key === undefined && isDev && type === 'Root' && !(await wasDeleted(rows, accessKeyId))) return {};
  // Also compare the owner, because an init file can create a key with the id of a deleted key.
  if (key?.value.status !== 'Active' || (key.value.user ?? key.value.account) !== principalId)
    throw unrecognized();
  return accessKeyTable.expect(key);
}

async function checkSession(
  { rows, sessionKeys }: RevocationParts,
  claims: SessionClaims,
): Promise<RowsChange> {
  if (!sessionKeys().some(({ id }) => id === claims.key)) throw expired(true);
  const account = await rows.get(accountTable, claims.account);
  if (hasSessionEnded(claims, account?.value)) throw unrecognized();
  const person = await findPersonRow(rows, claims);
  if (isEndedByRemoval(claims, person?.value)) throw unrecognized();
  const unchanged = joinChanges(
    account === undefined ? {} : accountTable.expect(account),
    person === undefined ? {} : personTable.expect(person),
  );
  // A session of the root user has no user or role to check.
  if (claims.source === '') return unchanged;
  const source = await rows.get(userOrRoleTable, claims.source);
  if (source === undefined) throw unrecognized();
  return joinChanges(unchanged, userOrRoleTable.expect(source));
}

async function checkConsoleKey(rows: Rows, rowId: string): Promise<RowsChange> {
  const key = await rows.get(consoleKeyTable, rowId);
  if (key === undefined) throw unrecognized();
  return consoleKeyTable.expect(key);
}

/**
 * Returns whether the caller is locked out while the owner secures the account after a server theft. During
 * that time, only credentials that derive from the owner's recovery key (a root access key issued after the
 * theft) may make changes. Otherwise an attacker who can still assume a role could hide that permission while
 * the owner reviews the account (docs/internals/design.md#recovery-after-a-theft).
 */
async function isReservedForOwner(rows: Rows, caller: Caller, account: Account) {
  const theft = await getTheft(rows);
  if (theft === undefined || isSecured(theft, account)) return false;
  if (!hasBegunSecuring(theft, account)) return false;
  return !(await derivesFromRecoveryKey(rows, theft, account.id, caller));
}
