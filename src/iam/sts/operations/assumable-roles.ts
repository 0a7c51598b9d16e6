import type { Call, SignedInPerson } from '@lockholm/base/aws/call';
import { ServiceError } from '@lockholm/base/errors';
import type { Authorizer } from '@lockholm/platform/auth/authorizer';
import { entityArn } from '@lockholm/platform/auth/directory/entity';
import type { Sts } from '../dependencies.ts';
import { openRoleRefusal } from '../model/people.ts';
import { isExcludedByIssuer, webIdentityTargets } from './assume-role-with-web-identity.ts';

/**
 * Returns the roles in the call's account that the caller's SSO token could assume, sorted by name. It
 * applies the same checks as AssumeRoleWithWebIdentity. Rejects with BudgetExceeded if they take too much CPU
 * time.
 */
export async function findAssumableRoles(
  { directory, live, authorizer }: Pick<Sts, 'directory' | 'live'> & { readonly authorizer: Authorizer },
  call: Call<never>,
  person: SignedInPerson,
): Promise<{ readonly arn: string; readonly name: string }[]> {
  // Copy the audit record, so that the policy statements behind these trial decisions stay out of the call's
  // event.
  const trial = { ...call, record: { ...call.record, allowedBy: [] } };
  const roles = [];
  for await (const role of directory.list(call.account, 'role')) {
    await call.budget.nextItem();
    const { name, trust } = role.value;
    const arn = entityArn('role', role.value);
    if (isExcludedByIssuer(arn, call.caller)) continue;
    try {
      for (const target of webIdentityTargets({ RoleArn: arn }, call.caller, role))
        await authorizer.authorize(trial, target);
      if (openRoleRefusal(trust, person, live.current.signInClaim) === undefined) roles.push({ arn, name });
    } catch (error) {
      if (!(error instanceof ServiceError && error.code === 'AccessDeniedException')) throw error;
    }
  }
  return roles;
}
