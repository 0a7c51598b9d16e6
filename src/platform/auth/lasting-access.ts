/**
 * Supports access that lasts after the request that obtained it, such as a volume's connection key. The
 * service stores the request, and later authenticates and authorizes it again.
 *
 * Such access works while the request's credential does, and is otherwise suspended. It is revoked if its
 * holder is gone: a user or role was deleted, or an SSO user was removed.
 */

import type { Call, Caller, SessionClaims } from '@lockholm/base/aws/call';
import { emptyRecord } from '@lockholm/base/aws/call-record';
import type { Region } from '@lockholm/base/ids';
import { StepBudget } from '@lockholm/base/scheduling/step-budget';
import type { Rows } from '../database/rows-contract.ts';
import { accessKeyTable } from './access-keys.ts';
import { userOrRoleTable } from './directory/entity.ts';
import { isSessionLive } from './session.ts';
import { assumersOf } from './session-origin.ts';
import { findKeySigner, findSessionSigner, type SignatureParts } from './signer.ts';

/** The parts of a request that its authorization depends on. It has no secret. */
export interface StoredRequest
  extends Pick<Call, 'caller' | 'sourceIp' | 'userAgent' | 'referer' | 'tlsVersion'> {
  /**
   * The id of the caller's long-term access key. It is absent for the made-up root keys that a `--dev` server
   * accepts, and has no meaning for a session.
   */
  readonly originKey?: string | undefined;
}

export async function toStoredRequest(rows: Rows, call: Call<never>): Promise<StoredRequest> {
  const { caller, sourceIp, userAgent, referer, tlsVersion } = call;
  const { padding: _, ...session } = caller.session ?? {};
  const key = caller.session ? undefined : caller.accessKeyId;
  return {
    caller: { ...caller, ...(caller.session && { session: session as SessionClaims }) },
    originKey: key && caller.type === 'Root' ? (await rows.get(accessKeyTable, key))?.id : key,
    sourceIp,
    userAgent,
    referer,
    tlsVersion,
  };
}

/** Why access stops. Access that is `suspended` can resume or be replaced, and `revoked` access cannot. */
export interface Lapse {
  readonly outcome: 'suspended' | 'revoked';
  readonly reason: string;
  /** Set if the credential will never work again, so that the suspended access can only be replaced. */
  readonly cannotResume?: true;
}

export const suspendedFor = (reason: string): Lapse => ({ outcome: 'suspended', reason });
export const revokedFor = (reason: string): Lapse => ({ outcome: 'revoked', reason });
const credentialEnded = (reason: string): Lapse => ({ ...suspendedFor(reason), cannotResume: true });

/**
 * Returns the caller of a stored request as it is now, or why its credential no longer counts. Rejects if the
 * database cannot be read, which MUST NOT be taken as a lapse.
 */
export async function authenticateAgain(
  { rows, sessionKeys }: Pick<SignatureParts, 'rows' | 'sessionKeys'>,
  { caller, originKey }: StoredRequest,
  now: number,
): Promise<Caller | Lapse> {
  const { session } = caller;
  if (session === undefined) return originKey === undefined ? caller : findKeyOwner(rows, originKey, caller);
  const signer = await findSessionSigner(session.accessKeyId, session, rows);
  if (signer === undefined) return revokedFor('the user or role was deleted, or its sessions were ended');
  for (const id of assumersOf(caller))
    if ((await rows.get(userOrRoleTable, id)) === undefined)
      return revokedFor('a user or role that obtained the session was deleted');
  if (isSessionLive(session, sessionKeys(), now)) return signer.caller;
  return credentialEnded(`the session ${session.expires * 1000 <= now ? 'has expired' : 'was revoked'}`);
}

async function findKeyOwner(
  rows: Rows,
  accessKeyId: string,
  { type, principalId }: Caller,
): Promise<Caller | Lapse> {
  if (type === 'IAMUser' && (await rows.get(userOrRoleTable, principalId)) === undefined)
    return revokedFor('the user was deleted');
  const key = await rows.get(accessKeyTable, accessKeyId);
  // Also compare the owner, because an init file can create a key with the id of a deleted key.
  if (key === undefined || principalId !== (key.value.user ?? key.value.account))
    return credentialEnded('the access key was deleted');
  return (await findKeySigner(key, rows))?.caller ?? suspendedFor('the access key is inactive');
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
