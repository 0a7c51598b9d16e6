import type { Effects } from '../../platform/service/effects.ts';

/**
 * A federated user has a name of the caller’s choice. Conditions on session tags count as met, so tags add
 * nothing.
 */
export const effects = {
  AssumeRole: 'becomes',
  AssumeRoleWithWebIdentity: 'becomes',
  GetFederationToken: 'becomes',

  DecodeAuthorizationMessage: 'none',
  GetAccessKeyInfo: 'none',
  GetCallerIdentity: 'none',
  GetSessionToken: 'none',
  SetSourceIdentity: 'none',
  TagSession: 'none',
} satisfies Effects;
