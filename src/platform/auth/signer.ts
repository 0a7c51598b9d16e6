/**
 * Finds the owner of an access key or session, and checks that the credential is still valid, before its
 * signature is verified. All signature versions MUST use these checks.
 */

import type { Caller, SessionClaims } from '@lockholm/base/aws/call';
import type { Clock } from '@lockholm/base/clock';
import type { Engine } from '@lockholm/keys/engine/protocol/messages';
import type { Rows, Stored } from '../database/rows-contract.ts';
import { type AccessKey, callerOf } from './access-keys.ts';
import { type Account, accountTable } from './accounts.ts';
import { userOrRoleTable, userTable } from './directory/entity.ts';
import { findPersonRow, isEndedByRemoval } from './people.ts';
import { type SessionKeys, sessionCaller } from './session.ts';

/**
 * The owner of a credential. The MACs identify the versions of the database rows that were read, so that a
 * cache can detect changes.
 */
export interface Signer {
  readonly caller: Caller;
  /** The MAC of the row of the user or role; absent for a root user. */
  readonly userMac?: string;
  /** For a session, the MAC of its account's row. */
  readonly accountMac?: string | undefined;
  /** For a session that derives from a single sign-on (SSO) user, that user's row. */
  readonly personRow?: Pick<Stored<object>, 'id' | 'mac'> | undefined;
}

/** Returns the owner of an access key, or undefined if the key is inactive or its user was deleted. */
export const findKeySigner = async (key: Stored<AccessKey>, rows: Rows): Promise<Signer | undefined> =>
  key.value.status === 'Active' ? findOwner(key, rows) : undefined;

/**
 * Returns the owner of an inactive key that derives from a removed SSO user, and undefined for any other key.
 * The request MUST still be refused.
 */
export async function findRemovedKeySigner(key: Stored<AccessKey>, rows: Rows): Promise<Signer | undefined> {
  const person = key.value.status === 'Active' ? undefined : await findPersonRow(rows, key.value);
  return person?.value.removed === undefined ? undefined : findOwner(key, rows);
}

async function findOwner({ id, value }: Stored<AccessKey>, rows: Rows): Promise<Signer | undefined> {
  if (value.user === undefined) return { caller: callerOf(id, value) };
  const user = await rows.get(userTable, value.user);
  return user && { caller: callerOf(id, value, user.value), userMac: user.mac };
}

/**
 * Returns the owner of a session. Returns undefined if the claims belong to another access key, their role or
 * user was deleted, their account has ended its sessions, or their SSO user was removed.
 *
 * If `wanted` is `removed`, it finds only the sessions of removed SSO users. Their requests MUST still be
 * refused.
 */
export async function findSessionSigner(
  accessKeyId: string,
  claims: SessionClaims,
  rows: Rows,
  wanted: 'valid' | 'removed' = 'valid',
): Promise<Signer | undefined> {
  if (claims.accessKeyId !== accessKeyId) return undefined;
  const account = await rows.get(accountTable, claims.account);
  if (hasSessionEnded(claims, account?.value)) return undefined;
  const personRow = await findPersonRow(rows, claims);
  if (isEndedByRemoval(claims, personRow?.value) !== (wanted === 'removed')) return undefined;
  const read = { accountMac: account?.mac, personRow };
  // An empty `source` means a session of the account's root user.
  if (claims.source === '') return { caller: sessionCaller(claims, undefined), ...read };
  const source = await rows.get(userOrRoleTable, claims.source);
  if (source?.value.account !== claims.account) return undefined;
  return { caller: sessionCaller(claims, source.value), userMac: source.mac, ...read };
}

/** Whether the account has ended its sessions since this one was issued. */
export const hasSessionEnded = ({ issued }: SessionClaims, account: Account | undefined): boolean =>
  issued * 1000 < (account?.sessionsSince ?? 0);

/** The parts that the verifiers of both signature versions use. */
export interface SignatureParts {
  readonly rows: Rows;
  readonly engine: Engine;
  readonly clock: Clock;
  /**
   * Returns the server's current keys for deriving session secrets. It is called for every request of a
   * session, so that a revocation also ends cached sessions.
   */
  readonly sessionKeys: () => SessionKeys;
}
