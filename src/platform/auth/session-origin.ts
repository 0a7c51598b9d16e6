/**
 * Records through which users and roles a session was obtained, in the claim `via`. Deleting one of them
 * leaves the session valid, but revokes its lasting access (lasting-access.ts).
 */

import type { Caller, SessionClaims } from '@lockholm/base/aws/call';

/** Returns the id of the caller's user or role, or for a root user the id of its account. */
export const sourceIdOf = ({ session, principalId }: Caller): string => session?.source || principalId;

/** Returns the claim that records the origin of a session that `caller` creates for `source`. */
export function originClaim(
  caller: Caller,
  { type, source }: Pick<SessionClaims, 'type' | 'source'>,
): Pick<SessionClaims, 'via'> {
  const chain = [...(caller.session?.via ?? []), caller.webIdentity ? caller.arn : sourceIdOf(caller)];
  // Cut out loops, so that the token of a role that renews its own sessions does not grow.
  const via = chain.includes(source) ? chain.slice(0, chain.indexOf(source)) : chain;
  return type === 'AssumedRole' && via.length > 0 ? { via } : {};
}

/** Returns the ids of the users and roles in the claim `via`, without accounts and identity providers. */
export const assumersOf = ({ session }: Caller): readonly string[] =>
  session?.via?.filter((id) => /^A(?:IDA|ROA)/.test(id)) ?? [];
