import type { Call } from '@lockholm/base/aws/call';
import { accessDenied } from '@lockholm/base/errors';
import type { AccountId } from '@lockholm/base/ids';

/**
 * Throws AccessDeniedException unless the caller is the account's root, one of its users, or a person who has
 * signed in to it with SSO.
 *
 * The custody report attributes a machine to the account of the caller that added or declared it, so that
 * caller must not be an external principal. Any other role session may be one: it may come from another
 * account, from a workload's token, or from a person of the operator's company in a tenant's account.
 */
export function requireOwnCaller({ caller }: Pick<Call, 'caller'>, signInAccount: AccountId): void {
  const { type, account, session } = caller;
  if (type === 'Root' || type === 'IAMUser') return;
  // Only the first session of a chain has `provider`. A later one may have passed through another account.
  const isSignedIn = session?.personVia === 'sign-in' && session.provider !== undefined;
  if (isSignedIn && account === signInAccount) return;
  throw accessDenied(
    'This session may belong to an external principal, so it cannot add or declare an HSM machine. ' +
      'Use the access key of an IAM user, or in the account that people sign in to, a profile from lockholm login.',
  );
}
