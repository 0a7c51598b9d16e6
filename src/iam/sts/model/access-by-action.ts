import type { Effects } from '@lockholm/platform/service/effects';

/**
 * Declares for the custody report how each STS action can give access to data. GetFederationToken counts as
 * becoming another principal, because the caller chooses the federated user's name. Session tags add nothing,
 * because the report assumes that conditions on them are met.
 */
export const effects = {
  AssumeRole: 'becomes',
  AssumeRoleWithWebIdentity: 'becomes',
  GetFederationToken: 'becomes',

  DecodeAuthorizationMessage: 'metadata',
  GetAccessKeyInfo: 'none',
  GetCallerIdentity: 'none',
  GetSessionToken: 'none',
  SetSourceIdentity: 'none',
  TagSession: 'none',
} satisfies Effects;
