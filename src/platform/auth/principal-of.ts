/** Converts an authenticated caller to the principal that policy statements are matched against. */

import type { Caller } from '@lockholm/base/aws/call';
import { anonymousCaller } from '@lockholm/policy/caller';
import { type PolicyPrincipal, principalName } from '@lockholm/policy/principal';
import { entityArn } from './directory/entity.ts';

/**
 * The service principal for calls through external key store (XKS) proxies. A key policy selects a particular
 * proxy with `aws:SourceArn`.
 */
export const XKS_PRINCIPAL = 'xks.amazonaws.com';

/**
 * Returns the caller's ARN. For a role's session this is the role's full ARN (IAM user guide,
 * "aws:PrincipalArn").
 */
export const principalArnOf = ({ type, account, arn, rolePath = '/' }: Caller): string =>
  type === 'AssumedRole'
    ? entityArn('role', { account, path: rolePath, name: arn.split('/')[1] ?? '' })
    : arn;

/** Converts a caller to the principal that statements are matched against, by ARN or unique id. */
export function principalOf(caller: Caller): PolicyPrincipal {
  const { type, account, arn, principalId, session } = caller;
  const name = (text: string): string => principalName('AWS', text);
  // The id of the user or role that the session belongs to.
  const source = session?.source ?? '';
  // A web identity is matched by its identity provider, which trust policies name. The provider's users have
  // no account, so no other policy can give them access.
  if (type === 'WebIdentityUser')
    return { account: undefined, isRoot: false, names: [principalName('Federated', arn)], source: [] };
  if (type === 'AWSService' || type === 'XksProxy')
    return { account: undefined, isRoot: false, names: [principalName('Service', principalId)], source: [] };
  if (type === 'Anonymous') return anonymousCaller.principal;
  if (type === 'Root') return { account, isRoot: true, names: [name(arn)], source: [] };
  if (type === 'IAMUser')
    return { account, isRoot: false, names: [name(arn), name(principalId)], source: [] };
  const sourceNames = type === 'AssumedRole' ? [name(principalArnOf(caller)), name(source)] : [name(source)];
  return { account, isRoot: false, names: [name(arn), name(principalId)], source: sourceNames };
}
