/**
 * The additional checks for an SSO token, beyond those for every web identity token
 * (requests/web-identity.ts). End users read these errors, so each message says who must do what.
 */

import type { SignedInPerson, WebIdentity } from '@lockholm/base/aws/call';
import { ServiceError } from '@lockholm/base/errors';
import type { JWTPayload } from 'jose';
import { invalidToken } from '../errors.ts';

/** Seconds from the issue of a token until all sessions that descend from it have ended. */
export const SIGN_IN_SECONDS = 3600;
const NAME = /^[^\p{C}\p{Zl}\p{Zp}]{1,255}$/u;

/**
 * Returns whether a token names the SSO client as its audience or authorized party. Such a token is either
 * accepted as a person's sign-in or refused.
 */
export const namesClient = ({ aud, azp }: JWTPayload, client: string | null): boolean =>
  client !== null && [aud, azp].flat().includes(client);

/**
 * Throws InvalidIdentityToken unless the token is an ID token that was issued to this client (OpenID Connect
 * Core 1.0, section 3.1.3.7). It also refuses the `typ` Bearer, which marks Keycloak's access tokens, because
 * those are signed like ID tokens.
 */
export function requireIdToken({ aud, azp, typ }: JWTPayload, client: string): void {
  const audiences = [aud].flat();
  const isForClient =
    audiences.includes(client) && (azp === undefined ? audiences.length === 1 : azp === client);
  if (!isForClient || typ === 'Bearer')
    throw invalidToken(`The token is not an ID token for the client ${client}. Sign in with lockholm login.`);
}

/** Whether the provider has verified the email address. Amazon Cognito writes the claim as a string. */
const hasVerifiedEmail = ({ email_verified: isVerified }: JWTPayload): boolean =>
  isVerified === true || isVerified === 'true';

/**
 * Advice for the operator. Entra ID's tokens have no `email_verified`, and often no `email`, and its users
 * cannot change that.
 */
const ENTRA_ADVICE = 'For Entra ID, that is: lockholm admin set sign-in-claim=preferred_username';

/** Returns the name in a verified token. Throws IDPRejectedClaim if it has none that can be trusted. */
export function nameIn(payload: JWTPayload, claim: string): SignedInPerson['name'] {
  const name = payload[claim];
  const rejected = (message: string) => new ServiceError('IDPRejectedClaim', message);
  if (typeof name !== 'string' || !NAME.test(name))
    throw rejected(
      `The ID token has no name in the claim ${claim}. Ask the administrator of the identity provider to add it, ` +
        `or the server's operator to change sign-in-claim.${claim === 'email' ? ` ${ENTRA_ADVICE}` : ''}`,
    );
  if (claim !== 'email' || hasVerifiedEmail(payload)) return name;
  if (payload.email_verified === undefined)
    throw rejected(
      `The ID token has no claim email_verified, so the address ${name} cannot identify you. ` +
        `Ask the server's operator to set sign-in-claim to a claim that users cannot edit. ${ENTRA_ADVICE}`,
    );
  throw rejected(
    `The identity provider has not verified the address ${name}. Verify it there, or ask its administrator to.`,
  );
}

/**
 * Returns the claims of a sign-in as trust policies see them. Users can often set an address that is not
 * theirs, so `email` is left out unless it is verified. Policies ignore ASCII case in `email`, and in the
 * name claim if that is an address, because providers keep the capitals with which a user was created.
 */
export function claimsOfPerson(
  all: WebIdentity['claims'],
  payload: JWTPayload,
  nameClaim: string,
): WebIdentity['claims'] {
  const claims = new Map(all);
  if (!hasVerifiedEmail(payload)) claims.delete('email');
  for (const key of ['email', nameClaim.toLowerCase()]) {
    const values = claims.get(key);
    // A subject is case-sensitive (OpenID Connect Core 1.0, section 2).
    if (key !== 'sub' && values?.every((value) => value.includes('@')))
      claims.set(key, Object.assign([...values], { ignoresAsciiCase: true as const }));
  }
  return claims;
}

/** Returns when the sign-in ends. Times are seconds since the epoch. Throws if it has ended. */
export function endOfSignIn(payload: JWTPayload, now: number): number {
  const { iat = 0, exp = 0 } = payload;
  const ends = Math.min(iat, now) + SIGN_IN_SECONDS;
  if (Math.min(ends, exp) <= now) throw outOfTime(payload, now);
  return ends;
}

/** Returns the refusal of a token that is too old or too new, with both times, since a clock may be off. */
export function outOfTime({ iat = 0, nbf = 0 }: JWTPayload, now: number): ServiceError {
  const times = `The token was issued at ${timeOf(iat)}, and the server's time is ${timeOf(now)}.`;
  return Math.max(iat, nbf) > now
    ? invalidToken(
        `${times} Ask the operator to correct the clock of the server or of the identity provider.`,
      )
    : new ServiceError(
        'ExpiredIdentityToken',
        `${times} Run lockholm login again, or ask the operator to correct the clock if one of these times is wrong.`,
      );
}

/** `toJSON` returns null for a number that is not a valid date, where `toISOString` would throw. */
const timeOf = (seconds: number): string => String(new Date(seconds * 1000).toJSON()).replace('.000Z', 'Z');
