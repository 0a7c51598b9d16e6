/** Reads the caller from the body of an audit event. */

import type { Body } from '@lockholm/audit-verifier/log/entry';
import type { SignedInPerson } from '@lockholm/base/aws/call';
import type { JsonObject } from '@lockholm/base/text/json';

type WithIdentity = Pick<Body, 'userIdentity'> | undefined;

/**
 * Returns the single sign-on user from whom the caller's credentials derive, if the event names such a user.
 */
export function personIn(body: WithIdentity): SignedInPerson | undefined {
  const { issuer, name, subject } = (body?.userIdentity.person ?? {}) as JsonObject;
  const isComplete = typeof issuer === 'string' && typeof name === 'string' && typeof subject === 'string';
  return isComplete ? { issuer, name, subject } : undefined;
}

export function principalIn(body: WithIdentity): string {
  // An event's body has its personal data, and can be erased.
  if (body === undefined) return '(erased)';
  const { arn, accountId, principalId } = body.userIdentity;
  if (accountId === 'ANONYMOUS_PRINCIPAL') return 'anybody';
  // For a caller from another account, the resource owner's event has an account and an id, but no name.
  return String(arn ?? `${accountId}:${principalId}`);
}
