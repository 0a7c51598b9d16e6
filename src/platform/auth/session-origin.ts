/**
 * Records how a session was obtained, and checks later whether it could be obtained again.
 *
 * A session is valid until it expires, whatever happens to the caller that created it. But some access
 * outlives the session that requested it (lasting-access.ts). Such access must end when the user behind the
 * session is removed, although the role still has its permissions.
 */

import type { Caller, SessionClaims } from '@lockholm/base/aws/call';
import { parseAccountId, parseIamArn } from '@lockholm/base/ids';
import { bounds, type CallerSet } from '@lockholm/policy/bounds';
import type { Policies } from '@lockholm/policy/decide';
import type { Rows } from '../database/rows-contract.ts';
import { accessKeyTable } from './access-keys.ts';
import { entityCallers, permissionsOf, rootCallers, tokenBearers, userOrRoleArn } from './caller-sets.ts';
import { Directory } from './directory/directory.ts';
import type { Role } from './directory/entity.ts';
import { userOrRoleTable } from './directory/entity.ts';
import { type CallerPermissions, compileStored } from './permissions.ts';

/**
 * Returns the id of the long-term access key that the caller uses, or with which its chain of sessions began.
 * Returns undefined for a web identity, and for the made-up root keys that a `--dev` server accepts.
 */
export async function originKeyOf(rows: Rows, caller: Caller): Promise<string | undefined> {
  const { type, session, accessKeyId } = caller;
  if (session !== undefined) return session.originKey;
  if (type !== 'Root' || accessKeyId === undefined) return accessKeyId;
  return (await rows.get(accessKeyTable, accessKeyId))?.id;
}

/** Returns the id of the caller's user or role, or for a root user the id of its account. */
export const sourceIdOf = ({ session, principalId }: Caller): string => session?.source || principalId;

/** Returns the claims that record the origin of a session that `caller` creates for `source`. */
export async function originClaims(
  rows: Rows,
  caller: Caller,
  { type, source }: Pick<SessionClaims, 'type' | 'source'>,
): Promise<Pick<SessionClaims, 'originKey' | 'via'>> {
  const originKey = await originKeyOf(rows, caller);
  const chain = [...(caller.session?.via ?? []), caller.webIdentity ? caller.arn : sourceIdOf(caller)];
  // Cut out loops, so that the token of a role that renews its own sessions does not grow.
  const via = chain.includes(source) ? chain.slice(0, chain.indexOf(source)) : chain;
  return { ...(originKey && { originKey }), ...(type === 'AssumedRole' && via.length > 0 && { via }) };
}

/** Whether an entry of the claim `via` is a user or role, and not an account or an identity provider. */
export const isEntityId = (id: string): boolean => /^A(?:IDA|ROA)/.test(id);

/** Whether the origin of a session is unknown, because 0.9.0 issued it or the first session of its chain. */
export const lacksOrigin = ({ originKey, via = [] }: SessionClaims): boolean =>
  originKey === undefined && via.every(isEntityId);

/**
 * Returns whether each principal in a session's chain may still assume the next role. The requests that
 * assumed those roles are not known, so a step fails only if the policies allow no request at all.
 */
export async function mayAssumeAgain(
  rows: Rows,
  permissions: CallerPermissions,
  session: SessionClaims,
): Promise<boolean> {
  const { via = [], source } = session;
  for (const [index, id] of via.entries()) {
    const role = (await rows.get(userOrRoleTable, via[index + 1] ?? source))?.value as Role | undefined;
    const from = await findAssumer(rows, permissions, id, session);
    if (role === undefined || from === undefined) return false;
    const { callers, action, identity, boundary } = from;
    const { allowed } = bounds(
      { callers, action, resource: userOrRoleArn(role) },
      { resourceAccount: role.account, policyIsRequired: true },
      { identity, boundary, resource: compileStored(role.trust, 'trust') },
    );
    if (allowed === 'never') return false;
  }
  return true;
}

/** A principal that has assumed a role, with the action that it used. */
interface Assumer extends Pick<Policies, 'identity' | 'boundary'> {
  readonly callers: CallerSet;
  readonly action: string;
}

/** Returns the principal for an entry of the claim `via`, or undefined if it was deleted. */
async function findAssumer(
  rows: Rows,
  permissions: CallerPermissions,
  id: string,
  session: SessionClaims,
): Promise<Assumer | undefined> {
  const action = 'sts:AssumeRole';
  const account = parseAccountId(id);
  if (account !== undefined) return { action, callers: rootCallers(account) };
  if (!isEntityId(id)) return findTokenBearer(rows, id, session);
  const entity = (await rows.get(userOrRoleTable, id))?.value;
  return entity && { ...(await permissionsOf(entity, permissions)), action, callers: entityCallers(entity) };
}

async function findTokenBearer(
  rows: Rows,
  providerArn: string,
  { audience, subject }: SessionClaims,
): Promise<Assumer | undefined> {
  const { account } = parseIamArn(providerArn) ?? {};
  const name = providerArn.slice(providerArn.indexOf('/') + 1);
  const provider = account && (await new Directory(rows).find(account, 'oidc-provider', name));
  if (provider === undefined) return undefined;
  const bearers = tokenBearers(provider.value);
  // Only the first session of a chain retains these claims of the token.
  const known = new Map([
    [`${name.toLowerCase()}:aud`, audience],
    [`${name.toLowerCase()}:sub`, subject],
  ]);
  const keys: CallerSet['keys'] = (key) => {
    const value = known.get(key);
    return value === undefined ? bearers.keys(key) : [value];
  };
  return { action: 'sts:AssumeRoleWithWebIdentity', callers: { ...bearers, keys } };
}
