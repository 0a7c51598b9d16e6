/**
 * Supports access that lasts after the request that obtained it, such as a volume's connection key. The
 * service stores the request, and later authenticates and authorizes it again.
 *
 * The expiry of a session does not end such access. But from then on, the access depends on the credential
 * and the permissions with which the session was obtained (session-origin.ts).
 */

import type { Call, Caller, SessionClaims } from '@lockholm/base/aws/call';
import { emptyRecord } from '@lockholm/base/aws/call-record';
import type { Region } from '@lockholm/base/ids';
import { StepBudget } from '@lockholm/base/scheduling/step-budget';
import { retryConflicts } from '../database/conflict.ts';
import type { Rows } from '../database/rows-contract.ts';
import { settingTable } from '../database/table.ts';
import { accessKeyTable } from './access-keys.ts';
import { userOrRoleTable } from './directory/entity.ts';
import type { CallerPermissions } from './permissions.ts';
import { isEntityId, mayAssumeAgain, originKeyOf } from './session-origin.ts';
import { findKeySigner, findSessionSigner } from './signer.ts';

/** The parts of a request that its authorization depends on. It has no secret. */
export interface StoredRequest
  extends Pick<Call, 'caller' | 'sourceIp' | 'userAgent' | 'referer' | 'tlsVersion'> {
  /** The result of `originKeyOf`. */
  readonly originKey?: string | undefined;
}

export async function toStoredRequest(rows: Rows, call: Call<never>): Promise<StoredRequest> {
  const { caller, sourceIp, userAgent, referer, tlsVersion } = call;
  const { padding: _, ...session } = caller.session ?? {};
  return {
    caller: { ...caller, ...(caller.session && { session: session as SessionClaims }) },
    originKey: await originKeyOf(rows, caller),
    sourceIp,
    userAgent,
    referer,
    tlsVersion,
  };
}

/** Why access stops. Access that is `suspended` can return, and access that is `revoked` cannot. */
export interface Lapse {
  readonly outcome: 'suspended' | 'revoked';
  readonly reason: string;
}

export const suspendedFor = (reason: string): Lapse => ({ outcome: 'suspended', reason });
export const revokedFor = (reason: string): Lapse => ({ outcome: 'revoked', reason });

export const hasSessionExpired = ({ caller }: StoredRequest, now: number): boolean =>
  caller.session !== undefined && caller.session.expires * 1000 <= now;

/**
 * Returns the caller of a stored request as it is now, or why its credential no longer counts. Rejects if the
 * database cannot be read, which MUST NOT be taken as a lapse.
 */
export async function authenticateAgain(
  rows: Rows,
  permissions: CallerPermissions,
  request: StoredRequest,
  now: number,
): Promise<Caller | Lapse> {
  const { caller, originKey } = request;
  const { session } = caller;
  if (session === undefined)
    return originKey === undefined ? caller : findKeyOwner(rows, originKey, caller.principalId);
  const signer = await findSessionSigner(session.accessKeyId, session, rows);
  if (signer === undefined) return revokedFor('the user or role was deleted, or its sessions were ended');
  for (const id of (session.via ?? []).filter(isEntityId))
    if ((await rows.get(userOrRoleTable, id)) === undefined)
      return revokedFor('a user or role that obtained the session was deleted');
  if (hasSessionExpired(request, now)) {
    const originId = session.via?.[0] ?? (session.source || session.account);
    const owner = originKey === undefined ? undefined : await findKeyOwner(rows, originKey, originId);
    // Only suspend: the access key may have been rotated, and the client can continue with a new session.
    if (owner !== undefined && 'outcome' in owner)
      return suspendedFor(
        'the session has expired, and the access key that obtained it is deleted or inactive',
      );
    if (!(await mayAssumeAgain(rows, permissions, session)))
      return suspendedFor('the session has expired, and its role can no longer be assumed in the same way');
  }
  const revocation = await rows.get(revocationTable, REVOCATION_ROW);
  const isRevoked = session.key < (revocation?.value.firstValidKey ?? 0);
  // Only suspend, so that a client with a new session can replace its access without an interruption.
  return isRevoked ? suspendedFor('the operator has revoked all sessions') : signer.caller;
}

async function findKeyOwner(rows: Rows, accessKeyId: string, ownerId: string): Promise<Caller | Lapse> {
  const key = await rows.get(accessKeyTable, accessKeyId);
  // Also compare the owner, because an init file can create a key with the id of a deleted key.
  if (key === undefined || ownerId !== (key.value.user ?? key.value.account))
    return revokedFor('the access key was deleted');
  if (key.value.status !== 'Active') return suspendedFor('the access key is inactive');
  return (await findKeySigner(key, rows))?.caller ?? revokedFor('the user was deleted');
}

/**
 * Returns a call with the context of a stored request, for the authorizer. Its `time` is the present, so that
 * a permission with an end date takes effect.
 */
export function repeatedCall(
  request: StoredRequest,
  facts: Pick<Call, 'caller' | 'service' | 'operation' | 'time'> & { readonly region: Region },
): Call<unknown> {
  const commit = () => Promise.reject(new TypeError('a call that does not run cannot commit'));
  return {
    ...request,
    ...facts,
    requestId: '',
    eventId: '',
    account: facts.caller.account,
    record: emptyRecord(),
    budget: new StepBudget('signed'),
    commit,
    commitStep: commit,
  };
}

/**
 * Records the operator's last revocation of all sessions. The list of session keys cannot show it, because
 * routine rotations drop session keys too.
 */
const revocationTable = settingTable.as<{ readonly firstValidKey: number }>();
const REVOCATION_ROW = 'sessions-revoked';

/** Stops the lasting access of all sessions under earlier session keys than `firstValidKey`. */
export const recordSessionRevocation = (rows: Rows, firstValidKey: number): Promise<void> =>
  retryConflicts(async () => {
    const stored = await rows.get(revocationTable, REVOCATION_ROW);
    if (firstValidKey > (stored?.value.firstValidKey ?? 0))
      await rows.commit(revocationTable.upsert(REVOCATION_ROW, stored, { firstValidKey }));
  });
