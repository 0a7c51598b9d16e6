import type { Caller, PersonVia } from './call.ts';

/**
 * Returns how the caller's credentials derive from a person's sign-in: through sessions alone, or through an
 * access key. Returns undefined if the credentials derive from no sign-in, or if the path is not known.
 *
 * Session tokens of version 0.5.0 do not record the path, so it is inferred. Only the first session of a
 * sign-in has `provider`, and only a session from an access key lacks `signInEnds`. Any other session may
 * come from a sign-in or from the remaining access key of a removed person. Its path stays unknown, as does
 * that of the sessions that it creates.
 */
export function personViaOf({ person, session, webIdentity }: Caller): PersonVia | undefined {
  if (person === undefined) return undefined;
  if (session === undefined) return webIdentity === undefined ? 'access-key' : 'sign-in';
  if (session.personVia !== undefined) return session.personVia;
  if (session.provider !== undefined) return 'sign-in';
  return session.signInEnds === undefined || session.type !== 'AssumedRole' ? 'access-key' : undefined;
}
