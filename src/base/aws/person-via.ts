import type { Caller, PersonVia } from './call.ts';

/**
 * Returns how the caller derives from its person, or undefined if it has none or that is not known.
 *
 * Session tokens of version 0.5.0 do not record this. Only the first session of a sign-in has `provider`, and
 * only a session from an access key lacks `signInEnds`. Any other may come from a sign-in or from the kept
 * key of a removed person, so it stays unknown, and so do the sessions that it creates.
 */
export function personViaOf({ person, session, webIdentity }: Caller): PersonVia | undefined {
  if (person === undefined) return undefined;
  if (session === undefined) return webIdentity === undefined ? 'access-key' : 'sign-in';
  if (session.personVia !== undefined) return session.personVia;
  if (session.provider !== undefined) return 'sign-in';
  return session.signInEnds === undefined || session.type !== 'AssumedRole' ? 'access-key' : undefined;
}
