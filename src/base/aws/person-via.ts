import type { Caller, PersonVia } from './call.ts';

/**
 * Returns how the caller's credentials derive from a person's sign-in: through sessions alone, or through an
 * access key. Returns undefined if the credentials derive from no sign-in.
 */
export function personViaOf({ person, session, webIdentity }: Caller): PersonVia | undefined {
  if (person === undefined) return undefined;
  if (session === undefined) return webIdentity === undefined ? 'access-key' : 'sign-in';
  return session.personVia;
}
