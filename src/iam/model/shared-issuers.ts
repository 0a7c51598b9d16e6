/**
 * Refuses trust policies that would let every user of a shared identity provider assume a role.
 *
 * GitHub Actions, for example, issues tokens to all of its customers, for any audience. A role that trusts it
 * must therefore name a repository (IAM user guide, "Identity-provider controls for shared OIDC providers").
 */

import { providerName } from '@lockholm/base/aws/issuers';
import type { AccountId } from '@lockholm/base/ids';
import { malformedPolicy } from '@lockholm/platform/auth/directory/errors';
import { requiresMatch } from '@lockholm/policy/claims';
import type { Condition, Statement } from '@lockholm/policy/document';
import { admitsEverybody, adviceOnOpenSignIn } from '@lockholm/policy/sso-trust';
import type { Iam } from '../dependencies.ts';

const GITHUB = 'token.actions.githubusercontent.com';
const KEYS = [`${GITHUB}:sub`, `${GITHUB}:job_workflow_ref`];

/** Throws MalformedPolicyDocument if a statement of a new trust policy allows every repository on GitHub. */
export function requireLimitedTrust({ effect, principal, conditions }: Statement): void {
  const github = principal?.values.find(
    ({ kind, name }) => kind === 'Federated' && name.toLowerCase().endsWith(`:oidc-provider/${GITHUB}`),
  );
  if (effect === 'Deny' || github === undefined || conditions.some(isLimit)) return;
  throw malformedPolicy(
    `Trust policy with trusted principal ${github.name} must evaluate, using StringEquals, StringLike or ` +
      `StringEqualsIgnoreCase, ${KEYS.join(' or ')} which is not scoped to all.`,
  );
}

/**
 * Whether a condition is a limit in AWS's sense, which refuses only a pattern that consists of wildcards. So
 * `repo:*` is accepted, and the custody report calls the role public.
 */
const isLimit = (condition: Condition): boolean =>
  KEYS.includes(condition.key.toLowerCase()) &&
  requiresMatch(condition, GITHUB, (pattern) => /[^*?]/.test(pattern));

/**
 * Rejects with MalformedPolicyDocument if a new trust policy allows all users of the server's SSO provider,
 * and the account has that provider. Providers such as Google issue a token to anyone.
 */
export async function requireLimitedSignIn(
  { directory, live }: Iam,
  account: AccountId,
  statements: readonly Statement[],
): Promise<void> {
  const { signIn, signInClaim: nameClaim } = live.current;
  if (signIn === null) return;
  const claims = { provider: providerName(signIn), nameClaim };
  const isOpen = statements.some((statement) => admitsEverybody(statement, claims));
  if (isOpen && (await directory.find(account, 'oidc-provider', claims.provider)) !== undefined)
    throw malformedPolicy(adviceOnOpenSignIn(claims));
}
